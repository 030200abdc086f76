/**
 * Verifies a custodian's audit log: it must be complete, and must extend every position that the custodian signed
 * earlier. A position is the log's length and latest hash, and the head is the current position with the custodian's
 * signature.
 */
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { when } from "../../base/statements/time.js";
import {
  type AuditEntry,
  type AuditHead,
  type AuditPosition,
  KEPT_ENTRIES,
  decodeEntry,
  firstHash,
  hashOfEntry,
  isSignedHead,
} from "./audit.js";

/** An audit log as a custodian returned it, unverified. */
export interface ShownLog {
  readonly head: AuditHead;
  /** Number of the first entry. */
  readonly first: number;
  readonly entries: readonly Uint8Array[];
}

/** A position that the custodian has signed earlier. */
export interface KnownPosition extends AuditPosition {
  /** Human-readable origin of this position, for findings. */
  readonly source: string;
}

/**
 * `unsigned`: the head has no valid signature. `gap`: entries are missing or were changed. `truncated`: the log ends
 * before a known position. `fork`: it has other entries up to a known position. `order`: an entry is dated before the
 * previous one.
 */
export type LogProblem = "unsigned" | "gap" | "truncated" | "fork" | "order";

export interface Finding<Kind extends string> {
  readonly problem: Kind;
  readonly detail: string;
}

export interface CheckedLog {
  readonly entries: readonly AuditEntry[];
  readonly findings: readonly Finding<LogProblem>[];
}

/** Timestamps may go backwards by this many seconds without being reported. */
const CLOCK_SECONDS = 60;

/**
 * Checks a log's signature and hash chain, and compares it with the known positions.
 * @param custodian the custodian's TLS pin
 * @throws Refusal `malformed` for an entry that cannot be read
 */
export function checkLog(
  { head, first, entries: encoded }: ShownLog,
  known: readonly KnownPosition[],
  { keyId, custodian, signatures }: { keyId: Uint8Array; custodian: Uint8Array; signatures: DeviceSignatures },
): CheckedLog {
  const findings: Finding<LogProblem>[] = [];
  const find = (problem: LogProblem, detail: string): void => void findings.push({ problem, detail });
  if (!isSignedHead(head, keyId, custodian, signatures))
    find("unsigned", "the log is not signed with the custodian's key");

  const chained = encoded.map(decodeEntry);
  const hashes = encoded.map(hashOfEntry);
  /** Returns the log's hash after the given entry, or undefined if that is outside the returned range. */
  const hashAt = (sequence: number): Uint8Array | undefined =>
    sequence === 0 ? firstHash(keyId) : sequence === first - 1 ? chained[0]?.previous : hashes[sequence - first];

  if (first > 1 && encoded.length < KEPT_ENTRIES) find("gap", `entries 1 to ${first - 1} are missing`);
  for (const [i, { previous, entry }] of chained.entries()) {
    const before = i > 0 ? hashes[i - 1] : first === 1 ? firstHash(keyId) : previous;
    if (before === undefined || !equalBytes(previous, before)) {
      find("gap", `entry ${first + i} of ${when(entry.time)} does not follow the previous one`);
    }
    const last = chained[i - 1]?.entry.time ?? 0;
    if (entry.time < last - CLOCK_SECONDS) {
      find("order", `entry ${first + i} is dated ${when(entry.time)}, and the previous one ${when(last)}`);
    }
  }
  const end = first + encoded.length - 1;
  const newest = hashAt(end);
  if (end !== head.sequence) find("gap", `entries ${end + 1} to ${head.sequence} are missing`);
  else if (newest === undefined || !equalBytes(newest, head.hash)) {
    find("gap", `the last entry is not the one that the custodian has signed`);
  }

  for (const { sequence, hash, source } of known) {
    const shown = hashAt(sequence);
    if (sequence > head.sequence) {
      find("truncated", `the log ends with entry ${head.sequence}, and had ${sequence} (${source})`);
    } else if (shown !== undefined && !equalBytes(shown, hash)) {
      find("fork", `entries up to ${sequence} were replaced: the custodian has signed others (${source})`);
    }
  }
  return { entries: chained.map(({ entry }) => entry), findings };
}
