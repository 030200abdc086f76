/**
 * A custodian's part in the run of a plan, as a state machine without input and output: each step takes all custodians'
 * messages of the previous step, and returns the state to store before the response is sent (docs/protocol/custody.md,
 * section 2).
 *
 *     join    a key for one run, under which dealers seal shares
 *     commit  the hash of this custodian's dealings
 *     deal    the dealings
 *     judge   the digest of the record that follows from all of them, or the proof of a bad share
 *     store   the same digest, once the new shares are on disk
 *
 * A repeated request gets the same response. A different request for a completed step is refused, so a custodian never
 * signs two messages for one step.
 */
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, extendedTuple, list, nullable, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { type Randomness, concatBytes, equalBytes } from "../../base/crypto/bytes.js";
import type { Secrets } from "../../base/crypto/ecdsa/secrets.js";
import { CryptoError } from "../../base/crypto/errors.js";
import { commit, encodeScalar, g1, randomScalar } from "../../base/crypto/group.js";
import { packG1, unpackG1 } from "../../base/crypto/points.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import {
  type Share,
  checkDealings,
  dealingsHash,
  decodeVerdict,
  encodeVerdict,
  makeDealings,
  outcomeOf,
  receiveShares,
} from "./dealings.js";
import {
  type MessageSigner,
  STEP,
  STEPS,
  type Step,
  firstTranscript,
  nextTranscript,
  openMessages,
  signMessage,
} from "./message.js";
import { type KeyPlan, decodePlan, encodePlan, isEcdsa, planId } from "./plan.js";
import { type KeyRecord, decodeRecord, encodeRecord, recordDigest } from "./record.js";

/** A custodian's shares of one version of a key. */
export interface HeldKey {
  readonly record: KeyRecord;
  /** The shares, by seat number. */
  readonly shares: ReadonlyMap<number, Share>;
  /** When it was stored, in seconds since 1970. */
  readonly stored?: number;
  /** Every custodian's signed confirmation that it stored this version, once they have arrived here. */
  readonly receipts?: readonly Uint8Array[];
}

/** A custodian's state between two steps of a run. Holds secrets until the shares are stored. */
export interface RunState {
  readonly plan: KeyPlan;
  /** Seconds since 1970. */
  readonly started: number;
  /** The private key that decrypts the shares dealt to this custodian, 32 bytes. */
  readonly secret: Uint8Array;
  /** This custodian's own dealings, which its commitment binds. */
  readonly dealings: Uint8Array;
  /** Every custodian's commitment, 32 bytes each; empty before the step `commit`. */
  readonly hashes: readonly Uint8Array[];
  /** The transcript as it was before each completed step. */
  readonly transcripts: readonly Uint8Array[];
  /**
   * This custodian's response to each completed step, for repeated requests. All but the last are cleared after
   * `store`.
   */
  readonly answers: readonly Uint8Array[];
  /** The new record and shares, from the step `judge` until they are stored. */
  readonly result: HeldKey | undefined;
  /** The previous version's plan, if this custodian has no share of it. Clients do not send it in the step `store`. */
  readonly before?: KeyPlan;
}

export interface RunTools {
  /** Position of this custodian in the plan. */
  readonly position: number;
  readonly signer: MessageSigner;
  readonly signatures: DeviceSignatures;
  readonly random: Randomness;
  /** The version whose shares are replaced; undefined for a new key. */
  readonly held: HeldKey | undefined;
  /** For the step `judge` of an imported key: the customer's dealing. */
  readonly imported?: Uint8Array;
  /** For an ECDSA key: arithmetic on its curve. */
  readonly ecdsa?: Secrets | undefined;
}

/** The result of a step: store `keep`, then `state`, and only then send the response. */
export interface RunProgress {
  readonly state: RunState;
  readonly answer: Uint8Array;
  /** The new shares, which the caller has to store permanently. Set only by the step `store`. */
  readonly keep?: HeldKey;
}

const NOTHING = new Uint8Array();

/** Starts a run with the step `join`. */
export function joinRun(plan: KeyPlan, started: number, tools: RunTools): RunProgress {
  const secret = randomScalar(g1, tools.random);
  const transcript = firstTranscript(plan);
  const answer = answerOf(plan, STEP.join, transcript, packG1(commit(g1, secret)), tools);
  const state: RunState = {
    plan,
    started,
    secret: encodeScalar(secret),
    dealings: NOTHING,
    hashes: [],
    transcripts: [transcript],
    answers: [answer],
    result: undefined,
    ...(tools.held?.shares.size === 0 && { before: tools.held.record.plan }),
  };
  return { state, answer };
}

/**
 * Takes a step after `join`.
 * @param messages the messages of all custodians in the step before, in the order of the plan
 * @throws SwarmkeepError `custody-step`, and errors from `openMessages` and `checkDealings`, which name the custodian
 *   at fault
 */
export function takeStep(state: RunState, step: Step, messages: readonly Uint8Array[], tools: RunTools): RunProgress {
  const { plan, transcripts, answers } = state;
  const before = transcripts[step - 1];
  if (step === STEP.join || before === undefined) throw wrongStep(state, step);
  const bodies = openMessages(plan, (step - 1) as Step, before, messages, tools.signatures);
  const transcript = nextTranscript(before, bodies);
  const known = transcripts[step];
  if (known !== undefined) {
    const answer = answers[step];
    if (answer === undefined || answer.length === 0 || !equalBytes(known, transcript)) throw wrongStep(state, step);
    return { state, answer };
  }
  const { body, changes, keep } = work(state, step, bodies, tools);
  const answer = answerOf(plan, step, transcript, body, tools);
  const next = { ...state, ...changes, transcripts: [...transcripts, transcript] };
  if (keep === undefined) return { state: { ...next, answers: [...answers, answer] }, answer };
  // Erase the run's secret: anyone who relayed the dealings could decrypt the shares with it.
  const over = { secret: new Uint8Array(32), dealings: NOTHING, hashes: [], result: undefined };
  return { state: { ...next, ...over, answers: [...answers.map(() => NOTHING), answer] }, answer, keep };
}

interface Work {
  readonly body: Uint8Array;
  readonly changes: Partial<RunState>;
  readonly keep?: HeldKey;
}

function work(state: RunState, step: Step, bodies: readonly Uint8Array[], tools: RunTools): Work {
  const { plan } = state;
  const { position, held, random, imported, ecdsa } = tools;
  const dealt = { plan, previous: held?.record, ...(imported && { imported }) };
  switch (step) {
    case STEP.commit: {
      checkReceivingKeys(plan, bodies);
      const dealings = makeDealings(dealt, position, bodies, held?.shares ?? new Map(), random, ecdsa);
      const pin = (plan.custodians[position] as { pin: Uint8Array }).pin;
      return { body: dealingsHash(pin, dealings), changes: { dealings } };
    }
    case STEP.deal:
      return { body: state.dealings, changes: { hashes: bodies } };
    case STEP.judge: {
      const dealings = checkDealings(dealt, bodies, state.hashes);
      const record = outcomeOf(dealt, dealings);
      const shares = receiveShares(dealt, position, dealings, state.secret, random, ecdsa);
      if ("kind" in shares) return { body: encodeVerdict(shares), changes: {} };
      const body = encodeVerdict({ kind: "good", record: recordDigest(record) });
      return { body, changes: { result: { record, shares } } };
    }
    default: {
      const { result } = state;
      if (result === undefined) throw wrongStep(state, step);
      const digest = recordDigest(result.record);
      expectAgreement(plan, bodies, digest);
      return { body: digest, changes: {}, keep: result };
    }
  }
}

function answerOf(
  plan: KeyPlan,
  step: Step,
  transcript: Uint8Array,
  body: Uint8Array,
  { signer }: RunTools,
): Uint8Array {
  return signMessage({ plan: planId(plan), step, transcript, body }, signer);
}

/**
 * Checks the public keys to which each custodian's shares are to be encrypted.
 * @throws SwarmkeepError `custody-receiving-key` naming the custodian whose key is not a valid point
 */
export function checkReceivingKeys(plan: KeyPlan, keys: readonly Uint8Array[]): void {
  for (const [i, { endpoint }] of plan.custodians.entries()) {
    try {
      unpackG1(keys[i] as Uint8Array);
    } catch (cause) {
      if (!(cause instanceof CryptoError)) throw cause;
      throw new SwarmkeepError(`custodian ${endpoint} joined with an invalid key`, {
        kind: "refused",
        code: "custody-receiving-key",
        advice: "Start again without this custodian: its signed message proves that it is dishonest.",
        details: { custodian: endpoint },
        cause,
      });
    }
  }
}

/**
 * Checks that all custodians computed the same record.
 * @throws SwarmkeepError `custody-disagreement` naming the first that has not
 */
export function expectAgreement(plan: KeyPlan, verdicts: readonly Uint8Array[], digest: Uint8Array): void {
  for (const [i, { endpoint }] of plan.custodians.entries()) {
    const verdict = decodeVerdict(verdicts[i] as Uint8Array);
    if (verdict.kind === "good" && equalBytes(verdict.record, digest)) continue;
    throw new SwarmkeepError(`custodian ${endpoint} computed a different key from the same dealings`, {
      kind: "refused",
      code: "custody-disagreement",
      advice: "Start again; if it happens again, start without this custodian.",
      details: { custodian: endpoint },
    });
  }
}

function wrongStep({ transcripts, plan }: RunState, step: Step): SwarmkeepError {
  const done = transcripts.length > step;
  const name = STEPS[step] ?? String(step);
  return new SwarmkeepError(
    `the step ${name} of this run ${done ? "is over, or was taken with other messages" : "comes later"}`,
    {
      kind: "refused",
      code: "custody-step",
      advice: "Start the key generation or rotation again.",
      details: { step: name, version: plan.version },
    },
  );
}

const STATE_LIMITS = { maximumLength: 1 << 20, maximumDepth: 3 };

const readHeld = extendedTuple(
  {
    record: bytes(1, 32_768),
    seats: list(uint(MAXIMUM_COMMITTEE), 1, MAXIMUM_COMMITTEE),
    shares: bytes(64, MAXIMUM_COMMITTEE * 96),
  },
  { stored: uint(), receipts: list(bytes(1, 1_024), 0, MAXIMUM_COMMITTEE) },
);

/** Encodes the shares of one version with their record for a sealed file. The caller wipes the bytes. */
export function encodeHeld({ record, shares, stored, receipts = [] }: HeldKey): Uint8Array {
  const secrets = concatBytes(
    ...[...shares.values()].flatMap(({ g1: bls, ed25519, ecdsa = NOTHING }) => [bls, ed25519, ecdsa]),
  );
  const completion = stored === undefined ? [] : [stored, [...receipts]];
  const encoded = encodeCbor([encodeRecord(record), [...shares.keys()], secrets, ...completion]);
  secrets.fill(0);
  return encoded;
}

/** Decodes a CBOR-encoded `HeldKey`. @throws Refusal `malformed` */
export function decodeHeld(encoded: Uint8Array): HeldKey {
  const {
    record: encodedRecord,
    seats,
    shares,
    ...completion
  } = readHeld(decodeCbor(encoded, "shares", STATE_LIMITS), "shares");
  const record = decodeRecord(encodedRecord);
  const size = isEcdsa(record.plan.kind) ? 96 : 64;
  const isAscending = seats.every((seat, i) => i === 0 || seat > (seats[i - 1] as number));
  if (!isAscending || shares.length !== seats.length * size) {
    throw malformed("shares", `takes ascending seats and ${size} bytes for each`);
  }
  const at = (i: number): Share => ({
    g1: shares.slice(i * size, i * size + 32),
    ed25519: shares.slice(i * size + 32, i * size + 64),
    ...(size > 64 && { ecdsa: shares.slice(i * size + 64, (i + 1) * size) }),
  });
  return { ...completion, record, shares: new Map(seats.map((seat, i) => [seat, at(i)])) };
}

const readState = extendedTuple(
  {
    plan: bytes(1, 16_384),
    started: uint(),
    secret: bytes(32),
    dealings: bytes(0, 1 << 17),
    hashes: list(bytes(32), 0, MAXIMUM_COMMITTEE),
    transcripts: list(bytes(32), 1, STEPS.length),
    answers: list(bytes(0, 1 << 17), 1, STEPS.length),
    result: nullable(bytes(1, 1 << 16)),
  },
  { before: bytes(1, 16_384) },
);

/** Encodes a run for its sealed file. The caller wipes the bytes. */
export function encodeRun(state: RunState): Uint8Array {
  const { plan, started, secret, dealings, hashes, transcripts, answers, result, before } = state;
  const held = result === undefined ? null : encodeHeld(result);
  const fields = [encodePlan(plan), started, secret, dealings, [...hashes], [...transcripts], [...answers], held];
  return encodeCbor(before === undefined ? fields : [...fields, encodePlan(before)]);
}

/** Decodes a CBOR-encoded `RunState`. @throws Refusal `malformed` */
export function decodeRun(encoded: Uint8Array): RunState {
  const { plan, result, before, ...rest } = readState(decodeCbor(encoded, "run", STATE_LIMITS), "run");
  const held = result === null ? undefined : decodeHeld(result);
  return { ...rest, plan: decodePlan(plan), result: held, ...(before && { before: decodePlan(before) }) };
}
