/**
 * Custodians in one process, each with a separate key and state. The state is encoded and decoded between any two
 * steps.
 */
import { p256 } from "@noble/curves/nist.js";
import { sha256 } from "@noble/hashes/sha2.js";

import { subjectPublicKeyInfo } from "../../../src/base/encoding/public-key-info.js";
import type { Randomness } from "../../../src/base/crypto/bytes.js";
import type { Engine } from "../../../src/base/crypto/ecdsa/engine.js";
import { Secrets } from "../../../src/base/crypto/ecdsa/secrets.js";
import { FrostNonces, type SigningSession } from "../../../src/base/crypto/frost.js";
import { type Coordination, type AgreedKey, dealKey, storeKey } from "../../../src/custody/core/ceremony.js";
import { encodeVerdict } from "../../../src/custody/core/dealings.js";
import { type MessageSigner, STEP, type Step, decodeMessage, signMessage } from "../../../src/custody/core/message.js";
import { type KeyPlan, isEcdsa, positionOf, seatsOf } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest, signingKey } from "../../../src/custody/core/record.js";
import {
  type HeldKey,
  type RunState,
  decodeHeld,
  decodeRun,
  encodeHeld,
  encodeRun,
  joinRun,
  takeStep,
} from "../../../src/custody/core/run.js";
import { signWithShares } from "../../../src/custody/core/signing.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { loadEcdsaEngine } from "../../../src/base/runtime/ecdsa-engine.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { seeded } from "../../base/crypto/ceremony-fixture.js";
import type { SharedKeys } from "./shared-key-fixture.js";

/** Changes a custodian's response and its stored state in one step. */
export type Lie = (body: Uint8Array, state: RunState) => { body: Uint8Array; state?: RunState };

export class TestCustodian {
  readonly pin: Uint8Array;
  readonly signer: MessageSigner;
  readonly random: Randomness;
  readonly lies = new Map<Step, Lie>();
  /** Held keys by the hexadecimal digest of their record. */
  readonly held = new Map<string, Uint8Array>();
  /** Sent messages by step. */
  readonly sent: Uint8Array[] = [];
  run: Uint8Array | undefined;

  constructor(seed: string) {
    const secret = sha256(new TextEncoder().encode(seed));
    this.random = seeded(`randomness of ${seed}`);
    const key = p256.getPublicKey(secret);
    this.signer = { key, sign: (message) => p256.sign(message, secret) };
    this.pin = sha256(subjectPublicKeyInfo({ type: KEY_TYPE.p256, bytes: key }));
  }

  of(record: KeyRecord): HeldKey {
    return decodeHeld(this.held.get(hex(recordDigest(record))) as Uint8Array);
  }

  /** Has it complain about the share of seat 2 in the first dealing, which is valid. */
  complainFalsely(): void {
    const body = encodeVerdict({
      kind: "bad-share",
      dealer: 1,
      receiver: 2,
      shared: new Uint8Array(96).fill(1),
      challenge: new Uint8Array(32),
      response: new Uint8Array(32),
    });
    this.lies.set(STEP.judge, () => ({ body }));
  }

  take(plan: KeyPlan, step: Step, messages: readonly Uint8Array[], imported?: Uint8Array, engine?: Engine): Uint8Array {
    const before = plan.previous && this.held.get(hex(plan.previous));
    const tools = {
      position: positionOf(plan, this.pin) as number,
      signer: this.signer,
      signatures: nativeSignatures,
      random: this.random,
      held: before ? decodeHeld(before) : undefined,
      ...(imported && { imported }),
      ecdsa: engine && isEcdsa(plan.kind) ? new Secrets(engine, plan.kind, this.random) : undefined,
    };
    const { state, answer, keep } =
      step === STEP.join ? joinRun(plan, 0, tools) : takeStep(decodeRun(this.run as Uint8Array), step, messages, tools);
    this.run = encodeRun(state);
    if (keep !== undefined) this.held.set(hex(recordDigest(keep.record)), encodeHeld(keep));
    const lie = this.lies.get(step);
    this.sent[step] = answer;
    if (lie === undefined) return answer;
    const message = decodeMessage(answer);
    const told = lie(message.body, state);
    if (told.state !== undefined) this.run = encodeRun(told.state);
    return signMessage({ ...message, body: told.body }, this.signer);
  }
}

export function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}

export function custodians(shares: readonly number[], seed = "custodian"): TestCustodian[] {
  return shares.map((_, i) => new TestCustodian(`${seed} ${i}`));
}

export function planOf(all: readonly TestCustodian[], shares: readonly number[], threshold: number): KeyPlan {
  return {
    kind: "ed25519",
    keyId: new Uint8Array(16).fill(7),
    version: 1,
    nonce: new Uint8Array(16).fill(1),
    previous: null,
    customer: new Uint8Array(32).fill(9),
    threshold,
    custodians: all.map(({ pin }, i) => ({ pin, endpoint: `127.0.0.1:${4000 + i}`, shares: shares[i] as number })),
    policy: {
      users: [new Uint8Array(32).fill(9)],
      operations: [1],
      dailyLimit: 0,
      expires: 0,
      deletionDelay: 86_400,
    },
  };
}

/** The keys of a record for shares that a dealer has made. */
export function recordKeys({ bls, ed25519 }: SharedKeys): KeyRecord["keys"] {
  const verificationKeys = [...bls.verificationKeys].map(([seat, g1]) => ({
    seat,
    g1,
    ed25519: ed25519.verificationKeys.get(seat) as Uint8Array,
  }));
  return { bls: bls.groupKey, ed25519: ed25519.groupKey, verificationKeys };
}

export function coordination(all: readonly TestCustodian[], plan: KeyPlan): Coordination {
  return {
    signatures: nativeSignatures,
    ask: async (position, step, messages, imported) => {
      const pin = plan.custodians[position]?.pin as Uint8Array;
      const engine = isEcdsa(plan.kind) ? await loadEcdsaEngine() : undefined;
      return (all.find((one) => hex(one.pin) === hex(pin)) as TestCustodian).take(
        plan,
        step,
        messages,
        imported,
        engine,
      );
    },
  };
}

export async function deal(all: readonly TestCustodian[], plan: KeyPlan, previous?: KeyRecord): Promise<AgreedKey> {
  return dealKey({ plan, previous }, coordination(all, plan));
}

/** Deals a key, and stores its shares. */
export async function create(
  all: readonly TestCustodian[],
  plan: KeyPlan,
  previous?: KeyRecord,
): Promise<{ record: KeyRecord; receipts: readonly Uint8Array[] }> {
  const agreed = await deal(all, plan, previous);
  return { record: agreed.record, receipts: await storeKey(agreed, coordination(all, plan)) };
}

/**
 * Signs with the shares of all custodians, except for those that `isAway` selects.
 * @param shareOf share that a seat uses in place of its own
 */
export async function sign(
  all: readonly TestCustodian[],
  record: KeyRecord,
  message: Uint8Array,
  options: { isAway?: (custodian: number) => boolean; shareOf?: (seat: number) => Uint8Array | undefined } = {},
): Promise<Uint8Array> {
  const key = signingKey(record);
  const nonces = new Map<string, FrostNonces>();
  const shares = new Map<number, Uint8Array>();
  for (const [custodian, seats] of seatsOf(record.plan).entries()) {
    const pin = record.plan.custodians[custodian]?.pin as Uint8Array;
    const own = all.find((one) => hex(one.pin) === hex(pin)) as TestCustodian;
    for (const seat of seats) {
      shares.set(seat, options.shareOf?.(seat) ?? (own.of(record).shares.get(seat)?.ed25519 as Uint8Array));
    }
  }
  return signWithShares(record, message, {
    signatures: nativeSignatures,
    async commit({ seat, custodian }) {
      if (options.isAway?.(custodian) === true) throw new Error("away");
      const drawn = FrostNonces.draw(seat, shares.get(seat) as Uint8Array, seeded(`${seat} ${nonces.size}`));
      const session = Uint8Array.of(nonces.size);
      nonces.set(hex(session), drawn);
      return { ...drawn.commitment, session };
    },
    async share({ seat }, session, signing: SigningSession) {
      return (nonces.get(hex(session)) as FrostNonces).sign(key, shares.get(seat) as Uint8Array, signing);
    },
  });
}
