/**
 * Messages of custodians in the run of a plan (docs/protocol/custody.md, section 2). Each is signed with the
 * sender's TLS key and names the plan, the step and the transcript of everything the sender has seen so far. If a relay
 * changes a message, or shows different ones to two custodians, the next step fails. Two different messages of one
 * sender for one step prove that it is dishonest.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { subjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import { bytes, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { concatBytes, equalBytes, toBytes } from "../../base/crypto/bytes.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { TAG } from "../../base/statements/tags.js";
import { type KeyPlan, planId } from "./plan.js";

/** The steps of a run, in order. Each takes the messages of all custodians in the step before. */
export const STEP = { join: 0, commit: 1, deal: 2, judge: 3, store: 4 } as const;
export type Step = (typeof STEP)[keyof typeof STEP];
export const STEPS = Object.keys(STEP) as readonly (keyof typeof STEP)[];

/** Signs with a custodian's TLS key: ES256, r | s. */
export interface MessageSigner {
  /** 33 bytes, compressed. */
  readonly key: Uint8Array;
  sign(message: Uint8Array): Uint8Array;
}

export interface CustodianMessage {
  /** The plan's hash, 32 bytes. */
  readonly plan: Uint8Array;
  readonly step: number;
  /** Hash of all messages that the sender saw before this step, 32 bytes. */
  readonly transcript: Uint8Array;
  readonly body: Uint8Array;
  /** The sender's compressed P-256 key, 33 bytes. Its pin identifies the custodian. */
  readonly key: Uint8Array;
  readonly signature: Uint8Array;
}

/** Fits the largest body: a custodian reshares up to 15 of 32 shares, with a 4,656-byte dealing for each. */
const MAXIMUM_BODY = 80_000;
/** Size limit for the combined messages of all custodians in one step. */
export const MAXIMUM_INPUT_BYTES = 200_000;

const readMessage = tuple<CustodianMessage>({
  plan: bytes(32),
  step: uint(STEP.store),
  transcript: bytes(32),
  body: bytes(0, MAXIMUM_BODY),
  key: bytes(33),
  signature: bytes(64),
});

type Content = Pick<CustodianMessage, "plan" | "step" | "transcript" | "body">;

function signedBytes({ plan, step, transcript, body }: Content): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.custodyMessage), plan, toBytes(step, 1), transcript, body);
}

export function signMessage(content: Content, signer: MessageSigner): Uint8Array {
  const { plan, step, transcript, body } = content;
  return encodeCbor([plan, step, transcript, body, signer.key, signer.sign(signedBytes(content))]);
}

/** Decodes a CBOR-encoded `CustodianMessage`. @throws Refusal `malformed` */
export function decodeMessage(encoded: Uint8Array): CustodianMessage {
  return readMessage(decodeCbor(encoded, "message", { maximumLength: MAXIMUM_BODY + 300, maximumDepth: 1 }), "message");
}

function isSigned(message: CustodianMessage, signatures: DeviceSignatures): boolean {
  return signatures.verifyP256(message.key, signedBytes(message), message.signature);
}

/**
 * Caches pins by public key. Decompressing a key takes longer than verifying a signature, and every step needs all
 * pins.
 */
const pins = new BoundedMap<string, Uint8Array>(256);

/** The pin of a P-256 key of 33 bytes; undefined if the bytes are not a valid key. */
export function pinOfKey(key: Uint8Array): Uint8Array | undefined {
  try {
    const pin = (): Uint8Array => sha256(subjectPublicKeyInfo({ type: KEY_TYPE.p256, bytes: key }));
    return pins.remember(bytesToHex(key), pin).slice();
  } catch {
    return undefined;
  }
}

/** The initial transcript of a run. */
export function firstTranscript(plan: KeyPlan): Uint8Array {
  return planId(plan);
}

/** The transcript after a step: all messages of that step, in the order of the plan. */
export function nextTranscript(before: Uint8Array, bodies: readonly Uint8Array[]): Uint8Array {
  const hashes = bodies.map((body) => sha256(body));
  return sha256(concatBytes(utf8ToBytes(TAG.custodyTranscript), before, ...hashes));
}

/**
 * Verifies the custodians' messages of one step, and returns their bodies in the order of the plan.
 * @param transcript the reader's transcript before that step
 * @throws SwarmkeepError `custody-message` naming the custodian whose message is missing, belongs to another step, or
 *   has another signer; `custody-transcript` naming one whose transcript differs from the reader's
 */
export function openMessages(
  plan: KeyPlan,
  step: Step,
  transcript: Uint8Array,
  encoded: readonly Uint8Array[],
  signatures: DeviceSignatures,
): Uint8Array[] {
  const id = planId(plan);
  return plan.custodians.map(({ pin, endpoint }, position) => {
    const refuse = (problem: string, cause?: unknown): SwarmkeepError =>
      new SwarmkeepError(`the ${STEPS[step]} message of custodian ${endpoint} ${problem}`, {
        kind: "refused",
        code: "custody-message",
        advice: "Start again; if it happens again, start without this custodian.",
        details: { custodian: endpoint },
        cause,
      });
    const given = encoded[position];
    if (given === undefined || encoded.length !== plan.custodians.length)
      throw refuse("is missing, or the number of messages is wrong");
    let message: CustodianMessage;
    try {
      message = decodeMessage(given);
    } catch (cause) {
      if (cause instanceof Refusal) throw refuse(`cannot be read: ${cause.message}`, cause);
      throw cause;
    }
    if (!equalBytes(message.plan, id) || message.step !== step) throw refuse("belongs to another plan or step");
    const sender = pinOfKey(message.key);
    if (sender === undefined || !equalBytes(sender, pin)) throw refuse("is signed with another key");
    if (!isSigned(message, signatures)) throw refuse("has a wrong signature");
    if (equalBytes(message.transcript, transcript)) return message.body;
    throw new SwarmkeepError(`custodian ${endpoint} was shown other messages before the step ${STEPS[step]}`, {
      kind: "refused",
      code: "custody-transcript",
      advice: "Start again; if it happens again, start without this custodian.",
      details: { custodian: endpoint },
    });
  });
}

/**
 * Whether two messages prove that their sender cheats: both are signed with one key, for one step of one plan, and
 * differ. An honest custodian repeats its message unchanged.
 */
export function provesEquivocation(one: Uint8Array, other: Uint8Array, signatures: DeviceSignatures): boolean {
  const [a, b] = [decodeMessage(one), decodeMessage(other)];
  if (!equalBytes(a.key, b.key) || !equalBytes(a.plan, b.plan) || a.step !== b.step) return false;
  if (equalBytes(a.body, b.body) && equalBytes(a.transcript, b.transcript)) return false;
  return isSigned(a, signatures) && isSigned(b, signatures);
}
