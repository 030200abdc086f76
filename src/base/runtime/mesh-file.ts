/**
 * `mesh.json`: location and root CA of a mesh. The file is public, and needed by every program that reads the ledger.
 * Its authenticity depends on the root certificate: compare the fingerprint over another channel.
 */
import { createHash } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";
import { getAddress } from "ethers";

import { readHex, toHex0x } from "../encoding/hex.js";
import { JsonFields } from "../encoding/json-fields.js";
import { parseSinglePem, pem } from "../encoding/pem.js";
import { Refusal } from "../encoding/refusal.js";
import { parseJsonObject } from "../statements/json.js";
import { decodeText } from "../statements/text.js";
import { PUBLIC_FILE, readLimited, writeAtomically } from "./atomic-file.js";
import { SwarmkeepError } from "./errors.js";

const FORMAT = 1;
const MAXIMUM_BYTES = 65_536;
const MAXIMUM_ENDPOINTS = 16;
const MAXIMUM_CONFIRMED = 16;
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
  /** Later anchors that are trusted like `anchor`, for nodes that have dropped the root CA's signature of a move. */
  readonly confirmedAnchors?: readonly string[];
  /** An anchor from which the mesh has not moved to contracts of release 2 or 3. */
  readonly unmovedAnchor?: string;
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
    confirmedAnchors: mesh.confirmedAnchors,
    unmovedAnchor: mesh.unmovedAnchor,
  };
  return `${JSON.stringify(fields, undefined, 2)}\n`;
}

/** @throws SwarmkeepError `mesh-file-damaged` with the place or the field */
export function parseMeshFile(text: string, path: string): MeshFile {
  const fields = new JsonFields(
    parseJsonObject(text, (problem) => damaged(path, problem)),
    ({ name, wanted, found = "nothing", line }) =>
      damaged(path, `${line}its field ${name} must be ${wanted}, not ${found.slice(0, 80)}`, name),
  );
  const digest = (name: string, wanted: string): Uint8Array =>
    fields.read(name, wanted, (value) => readHex(typeof value === "string" ? value.trim() : value, 32));
  fields.bigint("format", String(FORMAT), FORMAT, FORMAT);
  const rpc = fields.read("rpc", `1 to ${MAXIMUM_ENDPOINTS} http, https, ws or wss addresses`, (list) =>
    Array.isArray(list) && list.length > 0 && list.length <= MAXIMUM_ENDPOINTS && list.every(isEndpoint)
      ? (list as string[])
      : undefined,
  );
  const ownNode = fields.oneOf("ownNode", [true, false]);
  const rootCertificate = certificateOf(fields, "rootCertificate");
  const rootFingerprint = fingerprintOf(rootCertificate);
  if (bytesToHex(digest("rootFingerprint", "64 hexadecimal digits")) !== bytesToHex(rootFingerprint)) {
    throw fields.invalid(
      "rootFingerprint",
      `the SHA-256 of the root certificate beside it, ${bytesToHex(rootFingerprint)}`,
    );
  }
  const address = (name: string): string => {
    const written = fields.text(name, "an address", /^\s*0x[0-9a-fA-F]{40}\s*$/).trim();
    return fields.read(name, "a valid checksum", () => addressOf(written));
  };
  return {
    meshId: digest("meshId", "0x and 64 hexadecimal digits"),
    chainId: fields.bigint("chainId", "a decimal number", MAXIMUM_CHAIN_ID, 1),
    anchor: address("anchor"),
    deployedBlock: Number(fields.bigint("deployedBlock", "a block number", Number.MAX_SAFE_INTEGER)),
    rpc,
    ownNode,
    rootCertificate,
    rootFingerprint,
    ...Object.fromEntries(
      COMPANIONS.filter((name) => fields.value(name) !== undefined).map((name) => [name, address(name)]),
    ),
    ...(fields.value("anonymousCredentials") !== undefined && {
      anonymousCredentials: address("anonymousCredentials"),
    }),
    ...(fields.value("confirmedAnchors") !== undefined && {
      confirmedAnchors: fields.read("confirmedAnchors", `a list of up to ${MAXIMUM_CONFIRMED} addresses`, anchorsOf),
    }),
    ...(fields.value("unmovedAnchor") !== undefined && { unmovedAnchor: address("unmovedAnchor") }),
  };
}

function certificateOf(fields: JsonFields, name: string): Uint8Array {
  const value = fields.text(name, "a certificate in PEM", () => true);
  try {
    return parseSinglePem(value, "CERTIFICATE");
  } catch (error) {
    if (error instanceof Refusal) throw fields.invalid(name, `a certificate in PEM (${error.message})`);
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

function anchorsOf(list: unknown): readonly string[] | undefined {
  if (!Array.isArray(list) || list.length > MAXIMUM_CONFIRMED) return undefined;
  const anchors = list.map((one) => (typeof one === "string" ? addressOf(one) : undefined));
  return anchors.every((one) => one !== undefined) ? anchors : undefined;
}

function isEndpoint(value: unknown): boolean {
  if (typeof value !== "string" || !URL.canParse(value)) return false;
  return ["http:", "https:", "ws:", "wss:"].includes(new URL(value).protocol);
}

function damaged(path: string, problem: string, field?: string): SwarmkeepError {
  return new SwarmkeepError(`${path} is not a valid mesh file: ${problem}`, {
    kind: "environment",
    code: "mesh-file-damaged",
    advice: "Correct it in a text editor, or get the file again from the founder.",
    details: field === undefined ? { path } : { path, field },
  });
}
