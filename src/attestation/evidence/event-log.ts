/**
 * Replays the log in which UEFI firmware lists its measurements: "TCG PC Client Platform Firmware Profile", section "Event
 * Logging". The registers follow from the log, so that a quote shows that the log is complete.
 */
import { createHash } from "node:crypto";

import { hexToBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { ByteReader } from "./byte-reader.js";
import { EvidenceError } from "./errors.js";
import type { Hash } from "./keys.js";

export const MAXIMUM_EVENT_LOG = 1 << 18;
/** Registers below this number are extended by firmware alone; the operating system extends others later. */
export const FIRMWARE_REGISTERS = 8;

/** Number of registers of a TPM for personal computers. */
export const REGISTERS = 24;
/** The register whose first measurement is the variable SecureBoot. */
export const SECURE_BOOT_REGISTER = 7;
const MAXIMUM_EVENTS = 4_096;
const MAXIMUM_ALGORITHMS = 8;
const NO_ACTION = 0x0000_0003;
/** Hash algorithms by their number, TPM_ALG_ID. */
export const HASHES: ReadonlyMap<number, Hash> = new Map([
  [0x000b, "sha256"],
  [0x000c, "sha384"],
  [0x000d, "sha512"],
]);
const SIGNATURE = "Spec ID Event03\0";
const STARTUP_LOCALITY = "StartupLocality\0";
/** UEFI_VARIABLE_DATA of the variable SecureBoot, before its value: GUID of global variables, lengths, name. */
const SECURE_BOOT = Buffer.concat([
  hexToBytes("61dfe48bca93d211aa0d00e098032b8c"),
  hexToBytes("0a000000000000000100000000000000"),
  Buffer.from("SecureBoot", "utf16le"),
]);

export interface ReplayedLog {
  /** Values of the registers in the log, by number. */
  readonly registers: ReadonlyMap<number, Uint8Array>;
  /** Value of the variable SecureBoot, 1 byte; undefined if the log does not start PCR 7 with it. */
  readonly secureBoot: Uint8Array | undefined;
}

/** Reads the first event, which lists the algorithms, and returns the length of each one's digests. */
function readHeader(reader: ByteReader): ReadonlyMap<number, number> {
  reader.u32("the register");
  if (reader.u32("the type") !== NO_ACTION) throw reader.problem("does not start with its specification");
  reader.bytes(20, "the digest");
  const length = reader.u32("the length of the specification");
  const header = new ByteReader(reader.bytes(length, "the specification"), "evidence.eventLog[0]", "little-endian");
  if (Buffer.from(header.bytes(16, "the signature")).toString("latin1") !== SIGNATURE) {
    throw new EvidenceError("evidence-unsupported", "evidence.eventLog", "is not in the format of TPM 2.0");
  }
  header.bytes(8, "the version");
  const count = header.u32("the number of algorithms");
  if (count > MAXIMUM_ALGORITHMS) throw header.problem(`lists ${count} algorithms, above the limit`);
  return new Map(
    Array.from({ length: count }, () => [header.u16("an algorithm"), header.u16("the length of a digest")]),
  );
}

/** Returns the value of SecureBoot if the event measured that variable. */
function secureBootIn(data: Uint8Array, digest: Uint8Array, bank: Hash): Uint8Array | undefined {
  const isVariable = equalBytes(data.subarray(0, SECURE_BOOT.length), SECURE_BOOT);
  const isMeasured = equalBytes(createHash(bank).update(data).digest(), digest);
  return isVariable && isMeasured && data.length === SECURE_BOOT.length + 1 ? data.subarray(-1) : undefined;
}

/**
 * @param bank the hash algorithm of the registers
 * @throws Refusal `malformed`; EvidenceError `evidence-unsupported` or `evidence-forged`
 */
export function replayEventLog(log: Uint8Array, bank: Hash): ReplayedLog {
  const reader = new ByteReader(log, "evidence.eventLog", "little-endian");
  const lengths = readHeader(reader);
  if (![...lengths.keys()].some((algorithm) => HASHES.get(algorithm) === bank)) {
    throw new EvidenceError("evidence-unsupported", "evidence.eventLog", `has no digests of ${bank}, as the quote has`);
  }
  const registers = new Map<number, Uint8Array>();
  const zero = new Uint8Array(createHash(bank).digest().length);
  let secureBoot: ReplayedLog["secureBoot"];
  for (let event = 1; !reader.done; event++) {
    if (event > MAXIMUM_EVENTS) throw reader.problem(`has more than ${MAXIMUM_EVENTS} events`);
    const register = reader.u32("the register");
    const type = reader.u32("the type");
    const count = reader.u32("the number of digests");
    if (count > MAXIMUM_ALGORITHMS) throw reader.problem(`event ${event} has ${count} digests, above the limit`);
    let digest: Uint8Array | undefined;
    for (let at = 0; at < count; at++) {
      const algorithm = reader.u16("an algorithm");
      const length = lengths.get(algorithm);
      if (length === undefined) throw reader.problem(`event ${event} has a digest that the first event does not list`);
      const value = reader.bytes(length, "a digest");
      if (HASHES.get(algorithm) === bank) digest = value;
    }
    const data = reader.bytes(reader.u32("the length of an event"), "an event");
    if (type === NO_ACTION) {
      // The locality at which the TPM was started is the first value of PCR 0.
      const isLocality = Buffer.from(data.subarray(0, 16)).toString("latin1") === STARTUP_LOCALITY;
      if (isLocality && data.length === 17 && !registers.has(0)) {
        registers.set(
          0,
          Uint8Array.from(zero, (_, at) => (at === zero.length - 1 ? (data[16] as number) : 0)),
        );
      }
      continue;
    }
    if (register >= REGISTERS) throw reader.problem(`event ${event} is for PCR ${register}`);
    if (digest === undefined) throw reader.problem(`event ${event} has no digest of ${bank}`);
    // Only the first measurement is certainly by firmware: the operating system may extend the register later.
    if (register === SECURE_BOOT_REGISTER && !registers.has(register)) secureBoot = secureBootIn(data, digest, bank);
    const before = registers.get(register) ?? zero;
    registers.set(register, createHash(bank).update(before).update(digest).digest());
  }
  return { registers, secureBoot };
}
