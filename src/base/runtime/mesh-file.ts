/**
 * `mesh.json`: location and root CA of a mesh. The file is public, and needed by every program that reads the ledger.
 * Its authenticity depends on the root certificate: compare the fingerprint over another channel.
 */
import { createHash } from "node:crypto";

import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";
import { getAddress } from "ethers";

import { toHex0x } from "../encoding/hex.js";
import { parseSinglePem, pem } from "../encoding/pem.js";
import { Refusal } from "../encoding/refusal.js";
import { parseJsonObject } from "../statements/json.js";
import { decodeText, wholeNumber } from "../statements/text.js";
import { PUBLIC_FILE, readLimited, writeAtomically } from "./atomic-file.js";
import { SwarmkeepError } from "./errors.js";

const FORMAT = 1;
const MAXIMUM_BYTES = 65_536;
const MAXIMUM_ENDPOINTS = 16;
const MAXIMUM_CHAIN_ID = 10n ** 19n - 1n;

/** Contracts that are deployed beside those of a mesh. */
export const COMPANIONS = ["keyDirectory", "attestationLog"] as const;
export type CompanionName = (typeof COMPANIONS)[number];

export interface CompanionAddresses {
  /** Directory of custody keys; undefined if the mesh has none. */
  readonly keyDirectory?: string;
  /** Log of attestation records; undefined if the mesh has none. */
  readonly attestationLog?: string;
}

/** Returns only the addresses, without fields for contracts that the mesh lacks. */
export function companionsOf(mesh: CompanionAddresses): CompanionAddresses {
  return Object.fromEntries(COMPANIONS.flatMap((name) => (mesh[name] === undefined ? [] : [[name, mesh[name]]])));
}

export interface MeshFile extends CompanionAddresses {
  /** 32 bytes. */
  readonly meshId: Uint8Array;
  readonly chainId: bigint;
  /** Address of the TrustAnchor contract, checksummed (EIP-55). */
  readonly anchor: string;
  /** First block that can have events of the mesh. */
  readonly deployedBlock: number;
  /** `http(s)://` or `ws(s)://`, in order of preference. */
  readonly rpc: readonly string[];
  /** Whether the single endpoint is the reader's own node; otherwise two or more have to agree. */
  readonly ownNode: boolean;
  /** X.509, DER. */
  readonly rootCertificate: Uint8Array;
  /** SHA-256 of `rootCertificate`. */
  readonly rootFingerprint: Uint8Array;
  /** Contract of anonymous credentials; undefined unless the operator has enabled them. */
  readonly anonymousCredentials?: string;
}

/** @throws SwarmkeepError `mesh-file-damaged`, and those of files. */
export async function readMeshFile(path: string): Promise<MeshFile> {
  return parseMeshFile(decodeText(await readLimited(path, MAXIMUM_BYTES)), path);
}

export async function writeMeshFile(path: string, mesh: MeshFile): Promise<void> {
  await writeAtomically(path, formatMeshFile(mesh), PUBLIC_FILE);
}

export function formatMeshFile(mesh: MeshFile): string {
  const { meshId, chainId, anchor, deployedBlock, rpc, ownNode, rootCertificate, rootFingerprint } = mesh;
  const fields = {
    format: FORMAT,
    meshId: toHex0x(meshId),
    chainId: chainId.toString(),
    anchor,
    deployedBlock,
    rpc,
    ownNode,
    rootCertificate: pem("CERTIFICATE", rootCertificate),
    rootFingerprint: bytesToHex(rootFingerprint),
    ...companionsOf(mesh),
    anonymousCredentials: mesh.anonymousCredentials,
  };
  return `${JSON.stringify(fields, undefined, 2)}\n`;
}

/** @throws SwarmkeepError `mesh-file-damaged` with the place or the field */
export function parseMeshFile(text: string, path: string): MeshFile {
  const { fields, lineOf } = parseJsonObject(text, (problem) => damaged(path, problem));
  const fail = (field: string, wanted: string): never => {
    const found = JSON.stringify(fields[field])?.slice(0, 80) ?? "nothing";
    throw damaged(path, `${lineOf(field)}its field ${field} must be ${wanted}, not ${found}`, field);
  };
  const matching = (field: string, pattern: RegExp, wanted: string): string => {
    const value = fields[field];
    return typeof value === "string" && pattern.test(value.trim()) ? value.trim() : fail(field, wanted);
  };
  const counted = (field: string, least: bigint, greatest: bigint, wanted: string): bigint => {
    const value = wholeNumber(fields[field]);
    return value !== undefined && value >= least && value <= greatest ? value : fail(field, wanted);
  };
  const bytesOf = (field: string, wanted: string): Uint8Array =>
    hexToBytes(matching(field, /^(0x)?[0-9a-fA-F]{64}$/, wanted).replace(/^0x/, ""));
  counted("format", BigInt(FORMAT), BigInt(FORMAT), String(FORMAT));
  const rpc = fields["rpc"];
  const ownNode = fields["ownNode"];
  if (!Array.isArray(rpc) || rpc.length === 0 || rpc.length > MAXIMUM_ENDPOINTS || !rpc.every(isEndpoint)) {
    fail("rpc", `1 to ${MAXIMUM_ENDPOINTS} http, https, ws or wss addresses`);
  }
  if (typeof ownNode !== "boolean") fail("ownNode", "true or false");
  const rootCertificate = certificateOf(fields["rootCertificate"], (wanted) => fail("rootCertificate", wanted));
  const rootFingerprint = fingerprintOf(rootCertificate);
  if (bytesToHex(bytesOf("rootFingerprint", "64 hexadecimal digits")) !== bytesToHex(rootFingerprint)) {
    fail("rootFingerprint", `the SHA-256 of the root certificate beside it, ${bytesToHex(rootFingerprint)}`);
  }
  const address = (field: string): string =>
    addressOf(matching(field, /^0x[0-9a-fA-F]{40}$/, "an address")) ?? fail(field, "a valid checksum");
  return {
    meshId: bytesOf("meshId", "0x and 64 hexadecimal digits"),
    chainId: counted("chainId", 1n, MAXIMUM_CHAIN_ID, "a decimal number"),
    anchor: address("anchor"),
    deployedBlock: Number(counted("deployedBlock", 0n, BigInt(Number.MAX_SAFE_INTEGER), "a block number")),
    rpc: rpc as string[],
    ownNode: ownNode as boolean,
    rootCertificate,
    rootFingerprint,
    ...Object.fromEntries(COMPANIONS.filter((name) => fields[name] !== undefined).map((name) => [name, address(name)])),
    ...(fields["anonymousCredentials"] !== undefined && { anonymousCredentials: address("anonymousCredentials") }),
  };
}

function certificateOf(value: unknown, fail: (wanted: string) => never): Uint8Array {
  if (typeof value !== "string") return fail("a certificate in PEM");
  try {
    return parseSinglePem(value, "CERTIFICATE");
  } catch (error) {
    if (error instanceof Refusal) return fail(`a certificate in PEM (${error.message})`);
    throw error;
  }
}

/** SHA-256 of a certificate's DER. */
export function fingerprintOf(certificate: Uint8Array): Uint8Array {
  return new Uint8Array(createHash("sha256").update(certificate).digest());
}

function addressOf(text: string): string | undefined {
  try {
    return getAddress(text);
  } catch {
    return undefined;
  }
}

function isEndpoint(value: unknown): boolean {
  if (typeof value !== "string" || !URL.canParse(value)) return false;
  return ["http:", "https:", "ws:", "wss:"].includes(new URL(value).protocol);
}

function damaged(path: string, problem: string, field?: string): SwarmkeepError {
  return new SwarmkeepError(`${path} is not a valid mesh file: ${problem}`, {
    kind: "environment",
    code: "mesh-file-damaged",
    advice: "Correct it in a text editor, or get the file again from the operator of the mesh.",
    details: field === undefined ? { path } : { path, field },
  });
}
