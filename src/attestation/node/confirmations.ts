/**
 * Finds candidates that have passed attestation, but still need a `confirmCandidates` transaction before the draw
 * treats them as attested (docs/protocol/attestation.md, section 8).
 */
import { WORD_BITS } from "../../ca/core/drl.js";
import { confirmCall } from "../ledger/attestation-holds.js";
import type { Projection } from "../../ledger/projection.js";
import type { DeadlineTable } from "../core/attestation-deadlines.js";
import { deviceOfOperator } from "../../base/statements/device-operator.js";
import { isAttestedValidator } from "../ledger/attested-validators.js";

/** Maximum number of candidates per transaction, which keeps it within 3 million gas. */
const CONFIRMED_AT_ONCE = 64;

/** Returns the data of a call that confirms candidates of one word; undefined if none is due. @param time seconds since 1970 */
export function dueConfirmation(projection: Projection, table: DeadlineTable, time: number): string | undefined {
  const { attestation, rotation } = projection;
  if (rotation.followsAttestationsFrom === undefined || attestation.requirementAt() === undefined) return undefined;
  const devices = projection.members().flatMap(({ account, operator, state }) => {
    const device = deviceOfOperator(operator);
    if (device === undefined || state !== "active" || attestation.isConfirmed(account, device)) return [];
    return isAttestedValidator(projection, table, account, time) ? [device] : [];
  });
  const wordOf = (index: number): number => Math.floor(index / WORD_BITS);
  const word = table.words.find((one) => devices.some((index) => wordOf(index) === one.word));
  if (word === undefined) return undefined;
  const bits = devices.filter((index) => wordOf(index) === word.word).map((index) => index % WORD_BITS);
  return confirmCall(table, word, bits.slice(0, CONFIRMED_AT_ONCE));
}
