/** Uploads the keys of a batch's factory certificates to the validators (docs/protocol/est.md, section 2). */
import { keccak_256 } from "@noble/hashes/sha3.js";

import { encodeCbor } from "../base/encoding/cbor.js";
import { type FileObject, objectsOfFile } from "../base/encoding/files/certificate-file.js";
import { type Outline, outlineOf } from "../base/encoding/files/outline.js";
import type { Account } from "../ledger/account.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { JOIN_METHOD } from "../base/statements/cose.js";
import { quotedText } from "../base/statements/text.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import type { Validators } from "../ca/client/swarm-signature.js";
import { hashOfKey } from "../ca/core/enrolment-codes.js";
import { CERTIFIES, encodeFactoryKeys, encodeFactoryPage } from "../ca/core/names/factory-keys.js";
import { PAGES_AT_ONCE, PAGE_DEVICES, pageOf } from "../ca/core/names/device-page.js";
import { CA_PATH } from "../ca/core/paths.js";
import { type BatchFolder, decodeRecord } from "./batch-folder.js";
import { deliverPatiently } from "./deliveries.js";
import { expectUnlisted, readKeyObject, revokedIn, subjectLabel } from "./inventory/key-cell.js";
import { ListProblem } from "./inventory/list-source.js";
import { signByAccount } from "./registrar.js";
import { listedKeyHash } from "./tls-only-keys.js";

/** Returns the hash of a device's factory key, by its index. */
export type FactoryKeyOf = (index: number) => Uint8Array | undefined;

/** Returns the listed keys, except keys derived from a pre-shared key, which have no factory certificate. */
export async function keysOfManifest(batch: BatchFolder): Promise<FactoryKeyOf> {
  const records = await batch.records();
  return (index) => {
    const record = decodeRecord(records, index - batch.facts.base);
    return record.joinMethod === JOIN_METHOD.preSharedKey ? undefined : listedKeyHash(record);
  };
}

/**
 * Assigns certificates to devices by the serialNumber of their subject, or else its commonName. Those of CAs and
 * expired ones count only for a device that has no other.
 * @param devices indexes by serial number
 * @throws SwarmkeepError `bad-factory-certificate`; Refusal `malformed`
 */
export function keysOfCertificates(
  content: Uint8Array | string,
  devices: ReadonlyMap<string, number>,
  now = Date.now() / 1000,
): FactoryKeyOf {
  const keys = new Map<number, Uint8Array>();
  const owners = new Map<string, number>();
  const objects = objectsOfFile(content);
  const revoked = revokedIn(objects);
  /** Returns the reason if it cannot. */
  const assign = (object: FileObject, position: number): SwarmkeepError | undefined => {
    try {
      const { key, subject, form } = readKeyObject(object);
      if (form === "certificate" && revoked.size > 0) expectUnlisted(outlineOf(object), revoked);
      const serial = subject === undefined ? "" : subjectLabel(subject, "serial") || subjectLabel(subject, "name");
      const [index, name] = [devices.get(serial), hashOfKey(key).join()];
      if (index === undefined)
        throw new ListProblem(`has the serial number ${quotedText(serial)}, which the batch lacks`);
      if (owners.get(name) !== index && (keys.has(index) || owners.has(name)))
        throw new ListProblem("repeats the serial number or the key of an earlier one");
      keys.set(index, hashOfKey(key));
      owners.set(name, index);
      return undefined;
    } catch (error) {
      if (!(error instanceof ListProblem)) throw error;
      return badCertificate(
        `${object.isPacked ? object.name : `block ${position + 1}`} ${error.message}`,
        error.advice,
      );
    }
  };
  const spare: [Outline, number][] = [];
  for (const [position, object] of objects.entries()) {
    if (object.kind === "CRL") continue;
    const outline = object.kind === "certificate" ? outlineOf(object) : undefined;
    if (outline !== undefined && (outline.isAuthority || outline.notAfter < now)) {
      spare.push([outline, position]);
      continue;
    }
    const problem = assign(object, position);
    if (problem !== undefined) throw problem;
  }
  spare.sort(([a], [b]) => b.notAfter - a.notAfter);
  const [problem] = spare.map(([object, position]) => assign(object, position));
  if (keys.size === 0) throw problem ?? badCertificate("the file has no certificate");
  return (index) => keys.get(index);
}

function badCertificate(problem: string, advice?: string): SwarmkeepError {
  return new SwarmkeepError(`the factory certificates cannot be used: ${problem}`, {
    kind: "usage",
    code: "bad-factory-certificate",
    advice: advice ?? "Give one certificate for each device. Its subject needs the serial number of the inventory.",
  });
}

/** Finds the error that another fleet has already registered a key, for which a retry would not help. */
function takenKeyIn(failure: unknown): unknown {
  const { cause } = failure as Error;
  const errors: unknown[] = cause instanceof AggregateError ? cause.errors : [];
  return errors.find((one) => one instanceof SwarmkeepError && one.code === "factory-key-taken");
}

export interface FactoryKeyOptions {
  readonly batch: BatchFolder;
  readonly fleetId: number;
  readonly keyOf: FactoryKeyOf;
  /** Lets a factory certificate enrol a different key. The contacted validator could then substitute its own key. */
  readonly anyKey?: boolean;
  /** Whether clients must name the fleet in the EST label to use these keys. */
  readonly needsLabel?: boolean;
}

/**
 * Uploads the hashes of a batch's factory keys, in signed pages that replace all earlier ones for that batch.
 * @returns the number of keys
 * @throws SwarmkeepError `too-few-validators`, `factory-key-taken`
 */
export async function giveFactoryKeys(
  ledger: MeshLedger,
  validators: Validators,
  wallet: Account,
  { batch, fleetId, keyOf, anyKey = false, needsLabel = false }: FactoryKeyOptions,
): Promise<number> {
  const { base, count, deviceClass, scope } = batch.facts;
  const [end, issued] = [base + count, Math.floor(Date.now() / 1000)];
  const certifies = anyKey ? CERTIFIES.anyKey : CERTIFIES.sameKey;
  const waiting: Uint8Array[] = [];
  let listed = 0;
  for (let first = base; first < end; first += PAGE_DEVICES) {
    const keys = Array.from({ length: Math.min(PAGE_DEVICES, end - first) }, (_, i) => keyOf(first + i));
    listed += keys.filter(Boolean).length;
    const keyHashes = keys.map((key) => key ?? null);
    const content = { page: pageOf(first), deviceClass, scope, certifies, needsLabel, keyHashes };
    const values = { fleetId, ruleHash: keccak_256(encodeFactoryKeys(content)), issued };
    const signature = await signByAccount(ledger, wallet, "fleets", "HostNameRule", values);
    waiting.push(encodeFactoryPage({ ...content, fleetId, issued, signature }));
    if (waiting.length < PAGES_AT_ONCE && first + PAGE_DEVICES < end) continue;
    const body = encodeCbor(waiting.splice(0));
    await deliverPatiently(ledger, validators, CA_PATH.factoryKeys, body, "factory keys").catch((error: unknown) => {
      throw takenKeyIn(error) ?? error;
    });
  }
  return listed;
}
