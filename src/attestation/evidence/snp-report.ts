/**
 * The format of AMD's reports, and of the certificates that a host adds: "SEV Secure Nested Paging Firmware ABI Specification"
 * (56860), table "ATTESTATION_REPORT", and "Guest-Hypervisor Communication Block Standardization" (56421), section 4.1.8.1.
 */
import type { KeyObject } from "node:crypto";

import { concatBytes } from "../../base/crypto/bytes.js";
import { DER } from "../../base/encoding/der.js";
import { malformed } from "../../base/encoding/refusal.js";
import { ByteReader } from "./byte-reader.js";
import { EvidenceError } from "./errors.js";
import { isSignedBy } from "./keys.js";

export const REPORT_LENGTH = 1_184;
const SIGNED_LENGTH = 0x2a0;
/** r and s have 72 bytes each, little-endian, of which P-384 uses 48. */
const SCALAR = { stored: 72, used: 48 } as const;
const ECDSA_P384 = 1;
const SIGNING_KEYS = ["VCEK", "VLEK"] as const;
/** Flags of the guest policy, which the host chooses: MIGRATE_MA lets an agent export the memory, DEBUG lets the host read it. */
const READABLE = (1 << 18) | (1 << 19);
const FIELD = "evidence.report";

/** Position of each component in the 8 bytes of a TCB version. */
const BEFORE_TURIN = { bootloader: 0, tee: 1, snp: 6, microcode: 7 } as const;
export const TCB_LAYOUTS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  Milan: BEFORE_TURIN,
  Genoa: BEFORE_TURIN,
  Turin: { fmc: 0, bootloader: 1, tee: 2, snp: 3, microcode: 7 },
};

export interface SnpReport {
  readonly signer: (typeof SIGNING_KEYS)[number];
  /**
   * The processor generation that the report states, as a key of `TCB_LAYOUTS`; undefined before report version 3. It
   * is only a hint: the AMD root certificate at which the chain ends proves the generation.
   */
  readonly generation: string | undefined;
  readonly reportData: Uint8Array;
  /** The chip identifier; undefined if the host masks it. */
  readonly chip: Uint8Array | undefined;
  readonly vmpl: number;
  readonly isDebug: boolean;
  readonly measurements: ReadonlyMap<string, Uint8Array>;
  /** Returns REPORTED_TCB, from which the key is derived. @param generation a key of `TCB_LAYOUTS` */
  versions(generation: string): Map<string, number>;
  /**
   * Verifies the report's signature.
   * @throws Refusal `malformed` if the padding of the signature is not zero
   */
  isSignedBy(key: KeyObject): boolean;
}

/** Siena and Bergamo count as Genoa (57230, section 1.5). */
function generationOf(family: number, model: number): string | undefined {
  if (family === 0x19) return model < 0x10 ? "Milan" : [0x1, 0xa].includes(model >> 4) ? "Genoa" : undefined;
  return family === 0x1a && model < 0x20 ? "Turin" : undefined;
}

/** Returns the signature as r | s, big-endian. */
function signatureIn(report: Uint8Array): Uint8Array {
  const stored = report.subarray(SIGNED_LENGTH);
  const isPadding = (at: number): boolean => at >= 2 * SCALAR.stored || at % SCALAR.stored >= SCALAR.used;
  if (stored.some((byte, at) => byte !== 0 && isPadding(at))) throw malformed(FIELD, "has data after its signature");
  const scalar = (at: number): Uint8Array => stored.subarray(at, at + SCALAR.used).toReversed();
  return concatBytes(scalar(0), scalar(SCALAR.stored));
}

/** Reads a report without verifying it. Versions 3 to 5 only fill reserved fields. @throws Refusal `malformed`; EvidenceError */
export function parseSnpReport(report: Uint8Array): SnpReport {
  if (report.length !== REPORT_LENGTH) throw malformed(FIELD, `has ${report.length} bytes instead of ${REPORT_LENGTH}`);
  const view = new DataView(report.buffer, report.byteOffset, report.length);
  const version = view.getUint32(0, true);
  if (version < 2 || version > 5) {
    throw new EvidenceError("evidence-unsupported", FIELD, `has version ${version} instead of 2 to 5`);
  }
  if (view.getUint32(0x34, true) !== ECDSA_P384) throw malformed(FIELD, "is not signed with ECDSA on P-384");
  const signer = SIGNING_KEYS[(view.getUint32(0x48, true) >> 2) & 7];
  if (signer === undefined) throw new EvidenceError("evidence-forged", FIELD, "is not signed by the firmware");
  const chip = report.subarray(0x1a0, 0x1e0);
  return {
    signer,
    generation: version < 3 ? undefined : generationOf(view.getUint8(0x188), view.getUint8(0x189)),
    reportData: report.subarray(0x50, 0x90),
    chip: chip.some((byte) => byte !== 0) ? chip : undefined,
    vmpl: view.getUint32(0x30, true),
    isDebug: (view.getUint32(0x08, true) & READABLE) !== 0,
    measurements: new Map([
      ["launch", report.subarray(0x90, 0xc0)],
      ["hostData", report.subarray(0xc0, 0xe0)],
      ["idKey", report.subarray(0xe0, 0x110)],
      ["guestPolicy", report.subarray(0x08, 0x10).toReversed()],
      // Policies can restrict the privilege level (VMPL), since level 0 may load software at higher levels that the
      // launch measurement does not cover.
      ["vmpl", report.subarray(0x30, 0x31)],
    ]),
    versions: (generation) =>
      new Map(Object.entries(TCB_LAYOUTS[generation] ?? {}).map(([name, at]) => [name, view.getUint8(0x180 + at)])),
    isSignedBy: (key) =>
      isSignedBy(key, { hash: "sha384", form: "raw" }, report.subarray(0, SIGNED_LENGTH), signatureIn(report)),
  };
}

/** Returns whether a file begins with a report: with small numbers of four bytes as its version and algorithm. */
export function isSnpReport(file: Uint8Array): boolean {
  const isSmall = (at: number): boolean => file[at] !== 0 && file.subarray(at + 1, at + 4).every((byte) => byte === 0);
  return file.length >= REPORT_LENGTH && isSmall(0) && isSmall(0x34);
}

const ENTRY_LENGTH = 24;
const MAXIMUM_ENTRIES = 16;

/**
 * Returns the contents of a host's table of certificates: `auxblob` of configfs-tsm, or the end of an extended report. Hosts differ
 * in the byte order of the GUIDs, and have none for AMD's authority for VLEKs, so entries are told apart by their content: those
 * that are neither DER nor PEM are left out.
 * @throws Refusal `malformed`
 */
export function parseCertificateTable(table: Uint8Array): readonly Uint8Array[] {
  const reader = new ByteReader(table, "table of certificates", "little-endian");
  const contents: Uint8Array[] = [];
  for (let entries = 0; entries <= MAXIMUM_ENTRIES; entries++) {
    const guid = reader.bytes(16, "a GUID");
    const [offset, length] = [reader.u32("an offset"), reader.u32("a length")];
    if (offset === 0 && length === 0 && guid.every((byte) => byte === 0)) return contents;
    if (offset < reader.position + ENTRY_LENGTH || offset + length > table.length) {
      throw reader.problem(`has ${length} bytes at ${offset}, outside of its data`);
    }
    const content = table.subarray(offset, offset + length);
    if (content[0] === DER.sequence || content[0] === "-".charCodeAt(0)) contents.push(content);
  }
  throw reader.problem(`has more than ${MAXIMUM_ENTRIES} entries`);
}
