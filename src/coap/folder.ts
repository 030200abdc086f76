/**
 * The data folder of a CoAP gateway, which a registrar creates.
 *
 * ```
 * gateway.json              its name, the mesh id, the root certificate, and the group keys at its delivery
 * bundle.cbor               the last trust bundle
 * issuer-chain.cbor         the last accepted chain of the P-256 issuer
 * seal.json                 derivation of the sealing key
 * keys/<base>.sealed        channel keys of one batch: 6-byte index | 32-byte key, repeated
 * certificates/<index>.der  the newest certificate that a device got through this gateway
 * ```
 */
import { readdir } from "node:fs/promises";

import { bytesToHex } from "@noble/hashes/utils.js";

import * as v from "../base/encoding/schema.js";
import { MAXIMUM_X509_LENGTH } from "../base/encoding/x509/x509.js";
import { DELIVERED_TRUST, formatDeliveredTrust } from "../ca/client/provisioning/delivered-trust-json.js";
import { KEY_LENGTH } from "./dtls/engine.js";
import { readIfPresent, readLimited, sweepTemporaries, writeAtomically } from "../base/runtime/atomic-file.js";
import { type DataFolder, hasDataFolder, openDataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { type KdfCost, openSealer } from "../base/runtime/sealed-file.js";

export const GATEWAY_ROLE = "coap-gateway";
const FILE = { facts: "gateway.json", seal: "seal.json", keys: "keys", certificates: "certificates" } as const;
const INDEX_LENGTH = 6;
const RECORD_LENGTH = INDEX_LENGTH + KEY_LENGTH;
const PURPOSE = "channel keys of a gateway";

const FACTS = v.object({
  name: v.text("a name", /^\S+$/),
  meshId: v.bytes(32),
  /** DER. */
  rootCertificate: v.bytes(),
  laterRoot: v.optional(v.bytes(32)),
  ...DELIVERED_TRUST,
});
export type GatewayFacts = v.InferOutput<typeof FACTS>;

/** The newest certificate of each device, DER. */
export interface CertificateStore {
  find(index: number): Promise<Uint8Array | undefined>;
  keep(index: number, certificate: Uint8Array): Promise<void>;
}

export interface GatewayFolder extends GatewayFacts {
  readonly folder: DataFolder;
  /** Channel keys by device index. */
  readonly keys: ReadonlyMap<number, Uint8Array>;
  readonly certificates: CertificateStore;
  /** Erases the keys in memory, and releases the folder. */
  close(): Promise<void>;
}

export interface BatchKeys {
  /** First index of the batch. */
  readonly base: number;
  readonly keys: ReadonlyMap<number, Uint8Array>;
}

/**
 * Creates the folder unless it exists, and replaces its keys of one batch.
 * @throws SwarmkeepError `other-gateway`, `wrong-passphrase`, and those of data folders
 */
export async function writeGatewayKeys(
  path: string,
  passphrase: string,
  facts: GatewayFacts,
  { base, keys }: BatchKeys,
  cost?: KdfCost,
): Promise<void> {
  const folder = await openDataFolder(path, GATEWAY_ROLE);
  const list = Buffer.alloc(keys.size * RECORD_LENGTH);
  try {
    const { name, meshId, rootCertificate } = facts;
    const before = await readFacts(folder);
    if (before !== undefined && (before.name !== name || bytesToHex(before.meshId) !== bytesToHex(meshId))) {
      throw new SwarmkeepError(`${folder.path} belongs to ${before.name} of mesh ${bytesToHex(before.meshId)}`, {
        kind: "usage",
        code: "other-gateway",
        advice: "Give each gateway a folder of its own.",
      });
    }
    for (const [i, [index, key]] of [...keys].entries()) {
      list.set(key, list.writeUIntBE(index, i * RECORD_LENGTH, INDEX_LENGTH));
    }
    await folder.folder(FILE.keys);
    const sealer = await openSealer(folder.file(FILE.seal), passphrase, cost);
    const sealed = sealer.seal(PURPOSE, list);
    sealer.wipe();
    // Keep the newest group keys, in whichever order the batches are added.
    const isOlder = (facts.groupKeys?.generation ?? 0) < (before?.groupKeys?.generation ?? 0);
    const { laterRoot, ...delivered } = isOlder && before !== undefined ? before : facts;
    const fields = {
      name,
      meshId: bytesToHex(meshId),
      rootCertificate: bytesToHex(rootCertificate),
      laterRoot: laterRoot && bytesToHex(laterRoot),
      ...formatDeliveredTrust(delivered),
    };
    await writeAtomically(folder.file(FILE.facts), `${JSON.stringify(fields, undefined, 2)}\n`);
    await writeAtomically(folder.file(FILE.keys, `${base}.sealed`), sealed);
  } finally {
    list.fill(0);
    await folder.close();
  }
}

/** @throws SwarmkeepError `no-gateway`, `settings-damaged`, `wrong-passphrase`, and those of data folders */
export async function openGatewayFolder(path: string, passphrase: string): Promise<GatewayFolder> {
  if (!(await hasDataFolder(path))) throw noGateway(path);
  const folder = await openDataFolder(path, GATEWAY_ROLE);
  try {
    const facts = await readFacts(folder);
    if (facts === undefined) throw noGateway(path);
    const keys = await readKeys(folder, passphrase);
    await sweepTemporaries(await folder.folder(FILE.certificates));
    const fileOf = (index: number): string => folder.file(FILE.certificates, `${index}.der`);
    return {
      ...facts,
      folder,
      keys,
      certificates: {
        find: (index) => readIfPresent(fileOf(index), MAXIMUM_X509_LENGTH),
        keep: (index, certificate) => writeAtomically(fileOf(index), certificate),
      },
      close() {
        for (const key of keys.values()) key.fill(0);
        keys.clear();
        return folder.close();
      },
    };
  } catch (error) {
    await folder.close();
    throw error;
  }
}

async function readKeys(folder: DataFolder, passphrase: string): Promise<Map<number, Uint8Array>> {
  // Fail if the file is missing, since `openSealer` would create it.
  await readLimited(folder.file(FILE.seal));
  const sealer = await openSealer(folder.file(FILE.seal), passphrase);
  try {
    const keys = new Map<number, Uint8Array>();
    for (const name of (await readdir(await folder.folder(FILE.keys))).filter((one) => one.endsWith(".sealed"))) {
      const { buffer, byteOffset, length } = await sealer.read(folder.file(FILE.keys, name), PURPOSE);
      const list = Buffer.from(buffer, byteOffset, length);
      for (let at = 0; at < length; at += RECORD_LENGTH) {
        keys.set(list.readUIntBE(at, INDEX_LENGTH), list.subarray(at + INDEX_LENGTH, at + RECORD_LENGTH));
      }
    }
    return keys;
  } finally {
    sealer.wipe();
  }
}

async function readFacts(folder: DataFolder): Promise<GatewayFacts | undefined> {
  const path = folder.file(FILE.facts);
  const content = await readIfPresent(path, 65_536);
  if (content === undefined) return undefined;
  const damaged = (problem: string): SwarmkeepError =>
    new SwarmkeepError(`${path} is damaged: ${problem}`, {
      kind: "environment",
      code: "settings-damaged",
      advice: "Copy the file from the registrar again.",
    });
  return v.readEdited(FACTS, content, v.quoting(damaged));
}

function noGateway(path: string): SwarmkeepError {
  return new SwarmkeepError(`there is no CoAP gateway in ${path}`, {
    kind: "usage",
    code: "no-gateway",
    advice: "Give the folder that the registrar's `swarmkeep fleet coap` wrote with --data.",
  });
}
