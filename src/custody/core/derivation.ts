/**
 * Keys and message authentication codes derived with a `prf` key (docs/protocol/custody.md, section 4). Custodians
 * see only blinded inputs and cannot tell the two uses apart, so the client separates them by a tag. A seat here is the
 * number of one share; a custodian may hold several.
 */
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { type Randomness, concatBytes } from "../../base/crypto/bytes.js";
import { edwards } from "../../base/crypto/edwards.js";
import { CryptoError } from "../../base/crypto/errors.js";
import {
  type BlindedInput,
  type PartialEvaluation,
  belongTo,
  blindInput,
  combineEvaluations,
  expectElement,
  verifyEvaluation,
} from "./threshold-oprf.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { TAG } from "../../base/statements/tags.js";
import { expectKind } from "./plan.js";
import { type KeyRecord, verificationKeyOf } from "./record.js";
import { type ShareHolder, wrongPart } from "./share-holders.js";
import { type PartRounds, ShareParts } from "./share-parts.js";

/** Allowed and default lengths of a derived key or MAC, in bytes. */
export const DERIVED_BYTES = { minimum: 16, standard: 32, maximum: 64 } as const;

/** Returns the function's output for an input, 64 bytes. */
export type Evaluate = (input: Uint8Array) => Promise<Uint8Array>;

/** Derives a key from a context of any length. The key differs for each context and each length of the key. */
export async function deriveKey(
  evaluate: Evaluate,
  context: Uint8Array,
  length: number = DERIVED_BYTES.standard,
): Promise<Uint8Array> {
  return derived(TAG.custodyDerivation, evaluate, context, length);
}

/** The message authentication code of a message of any length. */
export async function authenticationCode(
  evaluate: Evaluate,
  message: Uint8Array,
  length: number = DERIVED_BYTES.standard,
): Promise<Uint8Array> {
  return derived(TAG.custodyMac, evaluate, message, length);
}

/**
 * Derives `length` bytes from `content`, for the use that `tag` names.
 * @throws SwarmkeepError `derived-length`
 */
async function derived(tag: string, evaluate: Evaluate, content: Uint8Array, length: number): Promise<Uint8Array> {
  const { minimum, maximum } = DERIVED_BYTES;
  if (!Number.isInteger(length) || length < minimum || length > maximum) {
    throw new SwarmkeepError(`a derived value has ${minimum} to ${maximum} bytes, not ${length}`, {
      kind: "usage",
      code: "derived-length",
      advice: "Derive several keys with different contexts if you need more.",
      details: { length },
    });
  }
  const input = concatBytes(utf8ToBytes(tag), Uint8Array.of(length), edwards().hash(content));
  return (await evaluate(input)).slice(0, length);
}

/**
 * Checks that a blinded input is a valid ristretto255 element.
 * @throws SwarmkeepError `custody-point` unless a share can evaluate the blinded input
 */
export function expectBlinded(element: Uint8Array): void {
  try {
    expectElement(element);
  } catch (cause) {
    if (!(cause instanceof CryptoError)) throw cause;
    throw new SwarmkeepError(`the request is invalid: ${cause.message}`, {
      kind: "refused",
      code: "custody-point",
      advice: "Blind the input as RFC 9497 describes it, with the ciphersuite ristretto255-SHA512.",
      cause,
    });
  }
}

export interface EvaluationRounds extends Omit<PartRounds<PartialEvaluation>, "begin"> {
  readonly random: Randomness;
  /** Round one: a custodian admits the evaluation of a blinded input, and returns its session. */
  begin(holder: ShareHolder, element: Uint8Array, signal: AbortSignal): Promise<Uint8Array>;
}

/**
 * Evaluates the pseudo-random function of RFC 9497 with `threshold` shares. The combined output cannot be checked, so
 * each part is verified first. If one is wrong, the operation is repeated without its custodian.
 * @throws SwarmkeepError `custody-kind`, `custody-too-few`, `custody-record`; the signal's abort reason
 */
export async function evaluateWithShares(
  record: KeyRecord,
  input: Uint8Array,
  { random, ...rounds }: EvaluationRounds,
): Promise<Uint8Array> {
  expectKind(record.plan, "prf");
  const blinded = blindInput(input, random);
  return outputOf(record, blinded, await collectEvaluations(record, blinded.element, rounds));
}

/** The verified parts of `threshold` shares for a blinded input, by seat. */
export function collectEvaluations(
  record: KeyRecord,
  element: Uint8Array,
  { begin, perform, ...rounds }: Omit<EvaluationRounds, "random">,
): Promise<ReadonlyMap<number, PartialEvaluation>> {
  return new ShareParts<PartialEvaluation>(record, {
    ...rounds,
    begin: (holder, signal) => begin(holder, element, signal),
    async perform(holder, session) {
      const part = await perform(holder, session);
      if (verifyEvaluation(verificationKeyOf(record, holder.seat), { element }, part)) return part;
      throw wrongPart(holder);
    },
  }).collect();
}

/**
 * Combines verified parts into the function's output, and erases the blinding factor.
 * @throws SwarmkeepError `custody-record`
 */
export function outputOf(
  record: KeyRecord,
  blinded: BlindedInput,
  parts: ReadonlyMap<number, PartialEvaluation>,
): Uint8Array {
  const keys = new Map([...parts.keys()].map((seat) => [seat, verificationKeyOf(record, seat)]));
  if (!belongTo(record.keys.ed25519, keys)) throw forgedRecord();
  const output = combineEvaluations(blinded, parts);
  blinded.blind.fill(0);
  return output;
}

function forgedRecord(): SwarmkeepError {
  return new SwarmkeepError("the shares in the key's record do not belong to its public key", {
    kind: "refused",
    code: "custody-record",
    advice:
      "Do not use what was derived with this record. Get it again from the client that owns the key (`swarmkeep keys show --out`).",
  });
}
