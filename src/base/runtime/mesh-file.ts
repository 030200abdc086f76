/**
 * `mesh.json`: location and root CA of a mesh. The file is public, and needed by every program that reads the ledger.
 * Its authenticity depends on the root certificate: compare the fingerprint over another channel.
 */
import { createHash } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";
import { getAddress } from "ethers";

import { readHex, toHex0x } from "../encoding/hex.js";
import { parseSinglePem, pem } from "../encoding/pem.js";
import { Refusal } from "../encoding/refusal.js";
import * as v from "../encoding/schema.js";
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
  /** Whether the first endpoint is the reader's own node, which suffices while no other is usable. */
  readonly ownNode: boolean;
  /** The number of endpoints that have to agree, whatever `ownNode` says; by default over a third, and at least two. */
  readonly rpcQuorum?: number;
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
    rpcQuorum: mesh.rpcQuorum,
    rootCertificate: pem("CERTIFICATE", rootCertificate),
    rootFingerprint: bytesToHex(rootFingerprint),
    ...companionsOf(mesh),
    anonymousCredentials: mesh.anonymousCredentials,
    confirmedAnchors: mesh.confirmedAnchors,
    unmovedAnchor: mesh.unmovedAnchor,
  };
  return `${JSON.stringify(fields, undefined, 2)}\n`;
}

const digest = (wanted: string): v.Schema<Uint8Array> =>
  v.converted(wanted, (value) => readHex(typeof value === "string" ? value.trim() : value, 32));
const ADDRESS = v.pipe(
  v.text("an address", /^\s*0x[0-9a-fA-F]{40}\s*$/),
  v.check((text) => addressOf(text.trim()) !== undefined, "a valid checksum"),
  v.transform((text) => getAddress(text.trim())),
);
const FIELDS = v.object({
  format: v.integer(FORMAT, FORMAT, String(FORMAT)),
  rpc: v.custom<string[]>(
    (list) => Array.isArray(list) && list.length > 0 && list.length <= MAXIMUM_ENDPOINTS && list.every(isEndpoint),
    `1 to ${MAXIMUM_ENDPOINTS} http, https, ws or wss addresses`,
  ),
  ownNode: v.boolean(),
  rootCertificate: v.pipe(
    v.string("a certificate in PEM"),
    v.check(
      (text) => pemProblem(text) === undefined,
      ({ input }) => `a certificate in PEM (${pemProblem(input)})`,
    ),
    v.transform((text) => parseSinglePem(text, "CERTIFICATE")),
  ),
  rootFingerprint: digest("64 hexadecimal digits"),
  meshId: digest("0x and 64 hexadecimal digits"),
  chainId: v.bigint("a decimal number", MAXIMUM_CHAIN_ID, 1),
  anchor: ADDRESS,
  deployedBlock: v.integer(Number.MAX_SAFE_INTEGER, 0, "a block number"),
  rpcQuorum: v.exactOptional(v.integer(Number.MAX_SAFE_INTEGER, 0, "at least 2")),
  ...v.each([...COMPANIONS, "anonymousCredentials", "unmovedAnchor"], v.exactOptional(ADDRESS)),
  confirmedAnchors: v.exactOptional(v.converted(`a list of up to ${MAXIMUM_CONFIRMED} addresses`, anchorsOf)),
});
const MESH_FILE = v.pipe(
  FIELDS,
  v.forward(
    v.check(
      (file) => bytesToHex(file.rootFingerprint) === bytesToHex(fingerprintOf(file.rootCertificate)),
      ({ input }) =>
        `the SHA-256 of the root certificate beside it, ${bytesToHex(fingerprintOf(input.rootCertificate))}`,
    ),
    ["rootFingerprint"],
  ),
  v.forward(
    v.check(
      ({ rpc, rpcQuorum }) => rpcQuorum === undefined || (rpcQuorum >= 2 && rpcQuorum <= rpc.length),
      ({ input }) => `at least 2, and at most the ${input.rpc.length} of rpc`,
    ),
    ["rpcQuorum"],
  ),
);

/** @throws SwarmkeepError `mesh-file-damaged` with the place or the field */
export function parseMeshFile(text: string, path: string): MeshFile {
  const { format: _format, ...file } = v.readEdited(MESH_FILE, text, (problem, wrong) => {
    if (wrong === undefined) return damaged(path, problem);
    const { line, name, wanted, found } = wrong;
    // The address of an RPC provider often contains an API key.
    const shown = name === "rpc" ? "" : `, not ${found}`;
    return damaged(path, `${line}its field ${name} must be ${wanted}${shown}`, name);
  });
  return file;
}

function pemProblem(text: string): string | undefined {
  try {
    parseSinglePem(text, "CERTIFICATE");
    return undefined;
  } catch (error) {
    if (error instanceof Refusal) return error.message;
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
