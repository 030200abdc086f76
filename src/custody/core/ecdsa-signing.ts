/**
 * An ECDSA signature by a custody key, led by the client: two rounds with 2 * threshold - 1 shares. A seat here is the
 * number of one share; a custodian may hold several.
 */
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { CURVES } from "../../base/crypto/ecdsa/curve.js";
import type { PublicEngine } from "../../base/crypto/ecdsa/engine.js";
import { TooFewMembers } from "../../base/crypto/ecdsa/errors.js";
import { sign } from "../../base/crypto/ecdsa/owner.js";
import { DEMOTION_MS, Peers } from "../../base/crypto/ecdsa/peers.js";
import type { TermKey } from "../../base/crypto/ecdsa/term-keys.js";
import type { Fault } from "../../base/crypto/ecdsa/types.js";
import { CryptoError } from "../../base/crypto/errors.js";
import { GatherError } from "../../committee/core/gather.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { type EcdsaInput, MAXIMUM_SHOWN_BYTES, digestOf, ecdsaKey, encodeEcdsaInput } from "./ecdsa-requests.js";
import { type KeyPlan, curveOf } from "./plan.js";
import { OPERATION } from "./policy.js";
import type { KeyRecord } from "./record.js";
import type { Selection } from "./selection.js";
import { type ShareHolder, asTooFew, holdersToAsk, shareHolders } from "./share-holders.js";

export interface EcdsaSignature {
  /** r | s, 64 bytes, with the low s. */
  readonly signature: Uint8Array;
  /** The public key recovery id, 0 to 3 (SEC 1, section 4.1.6). */
  readonly recovery: number;
}

/** State that the client caches between signatures with the same key version. */
export class KnownSigners {
  /** The signers' encryption keys, by seat. Caching them saves one of three rounds. */
  readonly termKeys = new Map<number, TermKey>();
  /** Seats that have failed, and until when they are asked last. */
  readonly demoted = new Map<number, number>();
}

export interface EcdsaRounds {
  readonly engine: PublicEngine;
  readonly signatures: DeviceSignatures;
  readonly known: KnownSigners;
  /** Milliseconds of a monotonic clock. */
  now(): number;
  /**
   * Sends a threshold ECDSA request (docs/protocol/issuer.md, section 1). Answers are not signed: the channel has to
   * authenticate the share's custodian.
   */
  ask(holder: ShareHolder, request: Uint8Array): Promise<Uint8Array>;
  /** Called for each excluded share with the reason. */
  leftOut?(holder: ShareHolder, error: unknown): void;
  readonly selection?: Selection;
  readonly signal?: AbortSignal;
}

/**
 * Encodes what custodians are asked to sign: the message if the policy requires them to inspect it, otherwise only its
 * digest.
 * @throws SwarmkeepError `custody-kind`, `custody-digest`
 */
export function ecdsaSubject(plan: KeyPlan, input: EcdsaInput): Uint8Array {
  const curve = CURVES[curveOf(plan)];
  const digest = digestOf(input);
  if (digest.length !== 32 || curve.reduce(digest) === 0n) {
    const problem = digest.length === 32 ? "is zero" : `has ${digest.length} bytes`;
    throw new SwarmkeepError(`the digest to sign ${problem}`, {
      kind: "usage",
      code: "custody-digest",
      advice: "Give the 32 bytes of a hash such as SHA-256 or Keccak-256.",
    });
  }
  const isShown =
    "message" in input &&
    input.message.length <= MAXIMUM_SHOWN_BYTES &&
    !plan.policy.operations.includes(OPERATION.any);
  return encodeEcdsaInput(isShown ? input : { digest });
}

/**
 * Signs and verifies the signature. A custodian that does not answer or cheats costs another attempt, with a new nonce.
 * @throws SwarmkeepError from `ecdsaSubject`; `custody-too-few`, or the refusal that custodians agree on; the signal's
 *   abort reason
 */
export async function signEcdsaWithShares(
  record: KeyRecord,
  input: EcdsaInput,
  rounds: EcdsaRounds,
  subject = ecdsaSubject(record.plan, input),
): Promise<EcdsaSignature> {
  const { engine, known, now } = rounds;
  const key = ecdsaKey(record, rounds.signatures);
  const holders = shareHolders(record);
  const holderOf = (seat: number): ShareHolder => holders[seat - 1] as ShareHolder;
  const isDemoted = (seat: number): number => Number((known.demoted.get(seat) ?? 0) > now());
  const seats = holdersToAsk(record, rounds.selection).members.map(({ seat }) => seat);
  const peers = new Peers({
    engine,
    term: key.term,
    ask: (seat, request) => rounds.ask(holderOf(seat), request),
    now,
    order: seats.toSorted((one, other) => isDemoted(one) - isDemoted(other)),
    termKeys: known.termKeys,
    onFault(fault) {
      known.demoted.set(fault.seat, now() + DEMOTION_MS);
      rounds.leftOut?.(holderOf(fault.seat), errorOf(fault));
    },
  });
  try {
    const { signature, recovery } = await sign(peers, { key, subject, ...input }, rounds.signal);
    return { signature, recovery };
  } catch (error) {
    if (!(error instanceof TooFewMembers)) throw error;
    const failures = error.faults.map((fault) => ({ member: holderOf(fault.seat), error: errorOf(fault) }));
    throw asTooFew(record, new GatherError(holders.length - failures.length, key.term.t, failures));
  }
}

function errorOf({ seat, isProven, reason, cause }: Fault): unknown {
  return isProven ? new CryptoError("proof", `seat ${seat} cheated: ${reason}`, [seat]) : (cause ?? new Error(reason));
}
