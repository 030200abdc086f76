/**
 * Adds what systemd has measured since the firmware's log ended, so that replaying the log gives the quoted PCR values.
 * Verifiers replay these events like all others.
 */
import { concatBytes, equalBytes, toBytes } from "../../../base/crypto/bytes.js";
import { readHex } from "../../../base/encoding/hex.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import * as v from "../../../base/encoding/schema.js";
import { type EventLog, extended, replayEventLog } from "../event-log.js";
import { BANKS, BANK_BYTES, type Bank } from "../tpm/banks.js";
import { type QuotedBoot, bootClaims } from "./claims.js";
import { OS_SEPARATOR, digestOf } from "./events.js";

const EV_ACTION = 0x0000_0005;
const MAXIMUM_RECORDS = 1_024;
/** Starts each record of a JSON text sequence (RFC 7464). */
const RECORD_SEPARATOR = "\x1e";
const RECORD = v.object({
  pcr: v.number(),
  digests: v.array(v.object({ hashAlg: v.string(), digest: v.string() })),
  content: v.optional(v.object({ string: v.optional(v.string()) })),
});

interface LaterEvent {
  readonly register: number;
  readonly digest: Uint8Array;
  readonly text: string;
}

/** Reads /run/log/systemd/tpm2-measure.log. Skips records about NV indexes, and one that is being written. */
function systemdEvents(log: Uint8Array, bank: Bank): LaterEvent[] {
  return Buffer.from(log)
    .toString()
    .split(RECORD_SEPARATOR, MAXIMUM_RECORDS)
    .flatMap((record) => {
      const event = v.tryJson(RECORD, record);
      const digest = readHex(event?.digests.find(({ hashAlg }) => hashAlg === bank)?.digest, BANK_BYTES[bank]);
      return event && digest ? [{ register: event.pcr, digest, text: event.content?.string ?? "" }] : [];
    });
}

/**
 * Returns the prefix of `events` that extends a PCR from `start` to `quoted`, if there is one. Only a prefix may match,
 * because systemd may have measured more since the quote.
 */
function leadingTo(
  quoted: Uint8Array,
  start: Uint8Array,
  events: readonly LaterEvent[],
  bank: Bank,
): LaterEvent[] | undefined {
  let value = start;
  const last = events.findIndex(({ digest }) => equalBytes((value = extended(bank, value, digest)), quoted));
  return last < 0 ? undefined : events.slice(0, last + 1);
}

const littleEndian = (value: number, length: number): Uint8Array => toBytes(value, length).toReversed();

function encodeEvent({ register, digest, text }: LaterEvent, { algorithms }: EventLog, bank: Bank): Uint8Array {
  const [algorithm = 0] = [...BANKS].find(([, name]) => name === bank) ?? [];
  const list = algorithms === undefined ? [] : [littleEndian(1, 4), littleEndian(algorithm, 2)];
  const data = Buffer.from(text);
  return concatBytes(
    littleEndian(register, 4),
    littleEndian(EV_ACTION, 4),
    ...list,
    digest,
    littleEndian(data.length, 4),
    data,
  );
}

export interface LogToSend extends Pick<QuotedBoot, "bank" | "registers"> {
  /** The firmware's log. */
  readonly log: Uint8Array;
  /** systemd's measurement log, which only root can read. systemd's separator event is recognised even without it. */
  readonly systemdLog?: Uint8Array | undefined;
}

function completed({ log, bank, registers, systemdLog = new Uint8Array() }: LogToSend): Uint8Array {
  const replayed = replayEventLog(log, bank);
  const recorded = systemdEvents(systemdLog, bank);
  const later = [...registers].flatMap(([register, quoted]) => {
    const start = replayed.registers.get(register) ?? new Uint8Array(BANK_BYTES[bank]);
    const own = recorded.filter((event) => event.register === register);
    const separator = [{ register, digest: digestOf(bank, OS_SEPARATOR), text: OS_SEPARATOR }];
    return leadingTo(quoted, start, own, bank) ?? leadingTo(quoted, start, separator, bank) ?? [];
  });
  const added = replayed.events.length === 0 ? [] : later.map((event) => encodeEvent(event, replayed, bank));
  return concatBytes(log.subarray(0, replayed.length), ...added);
}

/** Returns the firmware's log with systemd's later events appended; null if members could not parse it. */
export function eventLogToSend(options: LogToSend): Uint8Array | null {
  try {
    const eventLog = completed(options);
    bootClaims({ ...options, eventLog });
    return eventLog;
  } catch (error) {
    if (error instanceof Refusal) return null;
    throw error;
  }
}
