/** The folder `chain` in a validator's data folder: the keys and settings of its ledger node. */
import { createHash, randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";

import { ed25519 } from "@noble/curves/ed25519.js";
import { secp256k1 } from "@noble/curves/secp256k1.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import * as v from "../base/encoding/schema.js";
import { formatEndpoint, parseEndpoint } from "../base/net/endpoint.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../base/net/tls-identity.js";
import { makeFolder, readLimited, writeAtomically, writeIfAbsent } from "../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { type ChainNode, type Change, type Roster, CHANGE, NODE_ADDRESS, allNodes, readChainData } from "./roster.js";

export const DEFAULT_RPC_PORT = 8545;
const KEYS_FILE = "keys.json";
const SETTINGS_FILE = "node.json";
const APPROVAL_FILE = "approval.json";

const SETTINGS = v.looseObject({
  /** `host:port` with the first of three ports to listen on. */
  listen: NODE_ADDRESS,
  endpoint: NODE_ADDRESS,
  /** The loopback port of JSON-RPC. */
  rpcPort: v.integer(65_535, 1),
});
export type NodeSettings = v.InferOutput<typeof SETTINGS>;

const KEYS = v.object({
  ...v.each(["vote", "comet", "geth"], v.bytes(32)),
  ...v.each(["tls", "certificate"], v.text("base64", /./)),
});

/** The keys are not sealed, because both engines read theirs from plain files. A backup encrypts them. */
export interface NodeFolder {
  file(...names: readonly string[]): string;
  readonly settings: NodeSettings;
  readonly secrets: Readonly<Record<"vote" | "comet" | "geth", Uint8Array>>;
  readonly tls: Pick<TlsIdentity, "key" | "certificate">;
  readonly identity: Omit<ChainNode, "name">;
}

export interface NodeOptions {
  readonly chainListen?: string | undefined;
  readonly chainEndpoint?: string | undefined;
  readonly chainRpcPort?: string | undefined;
}

const pathIn = (data: string, ...names: readonly string[]): string => join(resolve(data), "chain", ...names);

export function hasNode(data: string): boolean {
  return existsSync(pathIn(data, SETTINGS_FILE));
}

/**
 * Returns the settings from the options and from an earlier run; undefined for a validator without a node.
 * @param validatorEndpoint has the host by which others reach a node that listens on all addresses
 * @param formerEndpoint the validator's endpoint of the earlier run. A node that had its host moves with it
 * @throws SwarmkeepError `bad-endpoint`, `bad-chain-data`
 */
export async function nodeSettingsOf(
  data: string,
  options: NodeOptions,
  validatorEndpoint: string,
  formerEndpoint = validatorEndpoint,
): Promise<NodeSettings | undefined> {
  const { chainListen, chainEndpoint, chainRpcPort } = options;
  const before = hasNode(data) ? await readNodeFile(SETTINGS, pathIn(data, SETTINGS_FILE)) : undefined;
  if ((before ?? chainListen ?? chainEndpoint ?? chainRpcPort) === undefined) return undefined;
  const listen = chainListen ?? before?.listen;
  const publicAddress = (text: string): string => {
    const { host, port } = parseEndpoint(text);
    return host === "0.0.0.0" || host === "::" ? formatEndpoint({ ...parseEndpoint(validatorEndpoint), port }) : text;
  };
  const moved = (text: string): string => {
    const { host, port } = parseEndpoint(text);
    const isShared = host === parseEndpoint(formerEndpoint).host && text !== listen;
    return isShared ? formatEndpoint({ ...parseEndpoint(validatorEndpoint), port }) : text;
  };
  const endpoint =
    chainEndpoint ?? (before !== undefined && listen === before.listen ? moved(before.endpoint) : listen);
  const rpcPort = chainRpcPort ?? before?.rpcPort ?? DEFAULT_RPC_PORT;
  const settings = { ...before, listen, endpoint: endpoint && publicAddress(endpoint), rpcPort };
  return readChainData(SETTINGS, JSON.stringify(settings), "the options of the ledger node");
}

/** Writes the settings, and creates the keys unless they exist. */
export async function initialiseNode(data: string, settings: NodeSettings): Promise<NodeFolder> {
  await makeFolder(pathIn(data));
  const tls = await generateTlsKey();
  const keys = {
    vote: bytesToHex(randomBytes(32)),
    comet: bytesToHex(randomBytes(32)),
    geth: bytesToHex(secp256k1.utils.randomSecretKey()),
    tls: Buffer.from(tls).toString("base64"),
    certificate: Buffer.from((await tlsIdentity(tls)).certificate).toString("base64"),
  };
  await writeIfAbsent(pathIn(data, KEYS_FILE), `${JSON.stringify(keys)}\n`);
  await writeAtomically(pathIn(data, SETTINGS_FILE), `${JSON.stringify(settings, undefined, 2)}\n`);
  return openNodeFolder(data);
}

/** @throws SwarmkeepError `no-chain-node`, `folder-damaged`, `bad-chain-data`, and those of files */
export async function openNodeFolder(data: string): Promise<NodeFolder> {
  if (!hasNode(data)) {
    throw new SwarmkeepError(`there is no ledger node in ${data}`, {
      kind: "usage",
      code: "no-chain-node",
      advice: "Run `swarmkeep validator init --chain-listen HOST:PORT` first, or select its folder with --data.",
    });
  }
  const settings = await readNodeFile(SETTINGS, pathIn(data, SETTINGS_FILE));
  const { secrets, key, certificate } = await readKeys(pathIn(data, KEYS_FILE));
  return {
    file: (...names) => pathIn(data, ...names),
    settings,
    secrets,
    tls: { key, certificate: Buffer.from(certificate, "base64") },
    identity: {
      endpoint: settings.endpoint,
      voteKey: bytesToHex(ed25519.getPublicKey(secrets.vote)),
      cometId: createHash("sha256").update(ed25519.getPublicKey(secrets.comet)).digest("hex").slice(0, 40),
      gethId: bytesToHex(secp256k1.getPublicKey(secrets.geth, false).subarray(1)),
      certificate,
    },
  };
}

export function isOwn({ identity }: NodeFolder, { voteKey, certificate }: ChainNode): boolean {
  return voteKey === identity.voteKey && certificate === identity.certificate;
}

/** Returns the place of the folder's node among the voting nodes of a roster, or -1. */
export function seatOf(folder: NodeFolder, { nodes }: Roster): number {
  return nodes.findIndex((node) => isOwn(folder, node));
}

/** Returns the other nodes of a roster, including its readers. */
export function peersOf(folder: NodeFolder, roster: Roster): ChainNode[] {
  return allNodes(roster).filter(({ certificate }) => certificate !== folder.identity.certificate);
}

/** Returns the change that this node's operator has approved last, with that one approval. */
export async function readOwnApproval(folder: NodeFolder): Promise<Change | undefined> {
  const path = folder.file(APPROVAL_FILE);
  return existsSync(path) ? readNodeFile(CHANGE, path) : undefined;
}

export function writeOwnApproval(folder: NodeFolder, change: Change): Promise<void> {
  return writeAtomically(folder.file(APPROVAL_FILE), JSON.stringify(change));
}

async function readKeys(path: string) {
  const damaged = v.damagedFile(path);
  const { tls, certificate, ...secrets } = v.readJson(KEYS, await readLimited(path), damaged);
  try {
    return { secrets, key: (await tlsIdentity(Buffer.from(tls, "base64"))).key, certificate };
  } catch {
    throw damaged("tls must be a private key");
  }
}

async function readNodeFile<T>(schema: v.Schema<T>, path: string): Promise<T> {
  return readChainData(schema, await readLimited(path), path);
}
