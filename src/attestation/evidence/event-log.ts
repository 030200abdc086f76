/**
 * Reads and replays the log in which UEFI firmware lists its measurements: "TCG PC Client Platform Firmware Profile",
 * section "Event Logging". A replay shows only that register and digest of each event are genuine; `boot/events.ts`
 * explains how far an event's type and data can be trusted.
 */
import { createHash } from "node:crypto";

import { ByteReader } from "./byte-reader.js";
import { BANKS, BANK_BYTES, type Bank, REGISTERS } from "./tpm/banks.js";

export const MAXIMUM_EVENT_LOG = 1 << 18;
export const MAXIMUM_EVENTS = 4_096;
const MAXIMUM_ALGORITHMS = 8;
const FIELD = "evidence.eventLog";
const NO_ACTION = 0x0000_0003;
const EFI_HCRTM_EVENT = 0x8000_0010;
/** A hardware root of trust (H-CRTM) starts PCR 0 at this locality, before TPM2_Startup. */
const HCRTM_LOCALITY = 4;
const SHA1 = 0x0004;
const SIGNATURE = "Spec ID Event03\0";
const STARTUP_LOCALITY = "StartupLocality\0";

/** An event that extends a register. */
export interface LogEvent {
  /** Position in the log, from 0, as `tpm2_eventlog` counts. */
  readonly number: number;
  readonly register: number;
  readonly type: number;
  readonly digest: Uint8Array;
  readonly data: Uint8Array;
}

export interface EventLog {
  /** Length of the digests of each algorithm, by TPM_ALG_ID; undefined for the older format, which has SHA-1 alone. */
  readonly algorithms: ReadonlyMap<number, number> | undefined;
  /** Empty if the log does not have the bank. */
  readonly events: readonly LogEvent[];
  /** Locality at which the TPM was started, if an event states it. */
  readonly locality: number | undefined;
  /** Bytes up to the end of the last event. Copies of the firmware's memory continue with 0x00 or 0xff. */
  readonly length: number;
}

type Entry = Omit<LogEvent, "number" | "digest"> & { readonly digest: Uint8Array | undefined };

const startsWith = (data: Uint8Array, text: string): boolean =>
  String.fromCharCode(...data.subarray(0, text.length)) === text;

/** Reads TCG_PCR_EVENT2, or without `algorithms` TCG_PCClientPCREvent. */
function readEntry(reader: ByteReader, algorithms: EventLog["algorithms"], bank: Bank, number: number): Entry {
  const register = reader.u32("the register");
  const type = reader.u32("the type");
  const count = algorithms === undefined ? 1 : reader.u32("the number of digests");
  if (count > MAXIMUM_ALGORITHMS) throw reader.problem(`event ${number} has ${count} digests, above the limit`);
  let digest: Uint8Array | undefined;
  for (let at = 0; at < count; at++) {
    const algorithm = algorithms === undefined ? SHA1 : reader.u16("an algorithm");
    const length = algorithms === undefined ? BANK_BYTES.sha1 : algorithms.get(algorithm);
    if (length === undefined) throw reader.problem(`event ${number} has a digest that the first event does not list`);
    const value = reader.bytes(length, "a digest");
    if (BANKS.get(algorithm) === bank) digest = value;
  }
  return { register, type, digest, data: reader.bytes(reader.u32("the length of an event"), "an event") };
}

/** Reads the algorithms from the first event, which has the older format in every log. */
function algorithmsOf(log: Uint8Array): EventLog["algorithms"] {
  const { type, data } = readEntry(new ByteReader(log, FIELD, "little-endian"), undefined, "sha1", 0);
  if (type !== NO_ACTION || !startsWith(data, SIGNATURE)) return undefined;
  const header = new ByteReader(data, `${FIELD}[0]`, "little-endian");
  header.bytes(SIGNATURE.length + 8, "the version");
  const count = header.u32("the number of algorithms");
  if (count > MAXIMUM_ALGORITHMS) throw header.problem(`lists ${count} algorithms, above the limit`);
  return new Map(
    Array.from({ length: count }, () => [header.u16("an algorithm"), header.u16("the length of a digest")]),
  );
}

/** Returns the banks of which a log has digests. @throws Refusal `malformed` */
export function banksOfLog(log: Uint8Array): readonly Bank[] {
  return [...(algorithmsOf(log)?.keys() ?? [SHA1])].flatMap((algorithm) => BANKS.get(algorithm) ?? []);
}

/**
 * Parses a firmware event log.
 * @param bank that of the digests to keep
 * @throws Refusal `malformed`
 */
export function parseEventLog(log: Uint8Array, bank: Bank): EventLog {
  const reader = new ByteReader(log, FIELD, "little-endian");
  if (log.length > MAXIMUM_EVENT_LOG)
    throw reader.problem(`has ${log.length} bytes, above the limit of ${MAXIMUM_EVENT_LOG}`);
  const algorithms = algorithmsOf(log);
  const hasBank = banksOfLog(log).includes(bank);
  const filler = log.at(-1) === 0xff ? 0xff : 0;
  const last = log.findLastIndex((byte) => byte !== filler);
  const events: LogEvent[] = [];
  let locality: number | undefined;
  let isStarted = false;
  for (let number = 0; reader.position <= last; number++) {
    if (number > MAXIMUM_EVENTS) throw reader.problem(`has more than ${MAXIMUM_EVENTS} events`);
    const { register, type, digest, data } = readEntry(reader, number === 0 ? undefined : algorithms, bank, number);
    if (type === NO_ACTION) {
      if (!isStarted && startsWith(data, STARTUP_LOCALITY) && data.length === 17) locality ??= data[16];
      continue;
    }
    if (register >= REGISTERS) throw reader.problem(`event ${number} is for PCR ${register}`);
    if (!hasBank) continue;
    if (digest === undefined) throw reader.problem(`event ${number} has no digest of ${bank}`);
    isStarted ||= register === 0;
    events.push({ number, register, type, digest, data });
  }
  return { algorithms, events, locality, length: reader.position };
}

/** Returns a register's value after one more digest. */
export function extended(bank: Bank, value: Uint8Array, digest: Uint8Array): Uint8Array {
  return createHash(bank).update(value).update(digest).digest();
}

/** Returns the values of the registers that have events. PCR 0 starts with the locality in its last byte. */
export function registersOf(
  { events, locality }: Pick<EventLog, "events" | "locality">,
  bank: Bank,
): ReadonlyMap<number, Uint8Array> {
  const zero = new Uint8Array(BANK_BYTES[bank]);
  const registers = new Map<number, Uint8Array>();
  const hasHcrtm = events.find(({ register }) => register === 0)?.type === EFI_HCRTM_EVENT;
  const start = locality ?? (hasHcrtm ? HCRTM_LOCALITY : undefined);
  if (start !== undefined) registers.set(0, zero.with(zero.length - 1, start));
  for (const { register, digest } of events) {
    registers.set(register, extended(bank, registers.get(register) ?? zero, digest));
  }
  return registers;
}

/** Parses a TPM event log and computes the PCR values that its events produce. @throws Refusal `malformed` */
export function replayEventLog(
  log: Uint8Array,
  bank: Bank,
): EventLog & { readonly registers: ReadonlyMap<number, Uint8Array> } {
  const parsed = parseEventLog(log, bank);
  return { ...parsed, registers: registersOf(parsed, bank) };
}
