/**
 * Compares devices' attestation deadlines with their holds on the ledger, and builds the call that corrects the holds
 * (docs/protocol/attestation.md, section 7).
 */
import { bytesToNumberBE, chunks } from "../../base/crypto/bytes.js";
import { type DeadlineTable, type DeadlineWord, passedIn } from "../core/attestation-deadlines.js";
import { INTERFACES } from "../../ledger/contracts.js";
import { LedgerError } from "../../ledger/errors.js";

/** Maximum number of words per transaction, which keeps it within 3 million gas. */
export const ENFORCED_AT_ONCE = 32;

/** The ledger state that decides which holds have to change: the current holds, and each fleet's policy term. */
export interface HoldState {
  /** Returns a bitmask of the devices on hold among the 256 devices of a word. */
  held(word: number): bigint;
  /**
   * Returns the fleet's policy term, which identifies the uninterrupted time in which it has had an appraisal policy; 0
   * if it has none. Deadlines from another term do not apply.
   */
  termOf(fleetId: number): number;
}

/** A word of 256 devices in which some have to be held or released, according to their deadlines. */
export interface DueWord {
  readonly word: DeadlineWord;
  /** Bitmasks of the devices to hold and to release. */
  readonly toHold: bigint;
  readonly toRelease: bigint;
}

/**
 * Returns the words that `enforce` would change. Those with releases come first: a good machine waits for its release, whereas a
 * failed one gets no certificates even without a hold.
 * @param time seconds since 1970
 */
export function dueWords(table: DeadlineTable, state: HoldState, time: number): readonly DueWord[] {
  const due = table.words.flatMap((word): DueWord[] => {
    const wanted = state.termOf(word.fleetId) === word.term ? passedIn(word, time) : 0n;
    const held = state.held(word.word);
    return wanted === held ? [] : [{ word, toHold: wanted & ~held, toRelease: held & ~wanted }];
  });
  return due.toSorted((a, b) => Number(b.toRelease !== 0n) - Number(a.toRelease !== 0n));
}

function proofStruct(table: DeadlineTable, word: DeadlineWord) {
  const proof = table.proofOf(word);
  return { ...proof, deadlines: chunks(proof.deadlines, 32).map((element) => bytesToNumberBE(element)) };
}

/** Returns the data of a call of `enforce`. */
export function enforceCall(table: DeadlineTable, due: readonly Pick<DueWord, "word">[]): string {
  return INTERFACES.attestations.encodeFunctionData("enforce", [due.map(({ word }) => proofStruct(table, word))]);
}

/** Returns the data of a call of `confirmCandidates`. @param bits positions of devices in the word */
export function confirmCall(table: DeadlineTable, word: DeadlineWord, bits: readonly number[]): string {
  return INTERFACES.attestations.encodeFunctionData("confirmCandidates", [proofStruct(table, word), bits]);
}

/** Whether the ledger refused one of these calls with one of these errors of the contract. */
export function isRefusedWith(error: unknown, ...names: readonly ("NothingToEnforce" | "WrongDeadlines")[]): boolean {
  return error instanceof LedgerError && names.some((name) => name === error.details["error"]);
}
