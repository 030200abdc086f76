/**
 * A plan: which custodians are to hold how many shares of a key, and under which policy. The key's customer proposes
 * it, every custodian checks it, and everything that custodians sign while they carry it out names its hash
 * (docs/protocol/custody.md, section 1). A key version is complete once every one of its custodians has signed a
 * receipt for its shares.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, bytes, extendedTuple, list, nullable, oneOf, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { type Randomness, bytesToNumberBE, concatBytes, equalBytes, toBytes } from "../../base/crypto/bytes.js";
import type { CurveName } from "../../base/crypto/ecdsa/types.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { TAG } from "../../base/statements/tags.js";
import {
  type Mandate,
  type Target,
  deviceValue,
  mandateValue,
  problemOfMandate,
  readDevice,
  readEndpoint,
  readMandate,
} from "./mandate.js";
import { DELETION_DELAY, type KeyPolicy, OPERATION, approvalProblem, policyValue, readPolicy } from "./policy.js";

/**
 * `ed25519` and `bls` keys sign, `x25519` keys decrypt, `prf` keys derive other keys. `p256` and `secp256k1` keys sign
 * by threshold ECDSA, which is experimental. A key never has two uses.
 */
export type KeyKind = "ed25519" | "x25519" | "prf" | "bls" | "p256" | "secp256k1";

export interface Custodian extends Target {
  readonly shares: number;
}

export interface KeyPlan {
  readonly kind: KeyKind;
  /** 16 random bytes, the same for all versions. */
  readonly keyId: Uint8Array;
  /** Counts from 1. */
  readonly version: number;
  /**
   * 16 bytes that distinguish repeated attempts at the same plan. Also breaks ties between equal versions
   * (`supersedes`).
   */
  readonly nonce: Uint8Array;
  /** Digest of the record whose shares are replaced; null for a new key. */
  readonly previous: Uint8Array | null;
  /** Pin of the TLS key of the customer's client, which carries out changes and deletions once they are approved. */
  readonly customer: Uint8Array;
  /** Number of shares that determine the key. An operation needs this many, except with ECDSA (see `signersOf`). */
  readonly threshold: number;
  readonly custodians: readonly Custodian[];
  readonly policy: KeyPolicy;
  /** Undefined if custodians may change nothing without the customer. */
  readonly mandate?: Mandate;
  /**
   * For a key that existed before: its public key as a point of edwards25519, 32 bytes, or of an ECDSA key's curve, 65
   * bytes. Copies of such a key may exist outside custody.
   */
  readonly imported?: Uint8Array;
}

/**
 * Codes of key kinds in plans and on the ledger. Ed25519 plans omit the code unless another field follows. 5 is
 * reserved for audit log anchors.
 */
export const KIND_NUMBER = { ed25519: 1, x25519: 2, prf: 3, bls: 4, p256: 6, secp256k1: 7 } as const satisfies Record<
  KeyKind,
  number
>;
const USES: Readonly<Record<KeyKind, string>> = {
  ed25519: "only signs",
  x25519: "only decrypts",
  prf: "only derives keys",
  bls: "only makes BLS signatures",
  p256: "only makes ECDSA signatures on P-256",
  secp256k1: "only makes ECDSA signatures on secp256k1",
};

type PlanFields = Omit<KeyPlan, "kind" | "mandate" | "imported">;
const FIELDS: { readonly [K in keyof PlanFields]: Reader<PlanFields[K]> } = {
  keyId: bytes(16),
  version: uint(0xffff_ffff),
  nonce: bytes(16),
  previous: nullable(bytes(32)),
  customer: bytes(32),
  threshold: uint(MAXIMUM_COMMITTEE),
  custodians: list(
    extendedTuple<Omit<Custodian, "device">, { device: number }>(
      { pin: bytes(32), endpoint: readEndpoint, shares: uint(MAXIMUM_COMMITTEE) },
      { device: readDevice },
    ),
    1,
    MAXIMUM_COMMITTEE,
  ),
  policy: readPolicy,
};
const readShort = extendedTuple<PlanFields, { kind: number }>(FIELDS, {
  kind: oneOf(KIND_NUMBER.x25519, KIND_NUMBER.prf, KIND_NUMBER.bls, KIND_NUMBER.p256, KIND_NUMBER.secp256k1),
});
const readWithMandate = tuple<PlanFields & { kind: number; mandate: Mandate }>({
  ...FIELDS,
  kind: oneOf(...Object.values(KIND_NUMBER)),
  mandate: readMandate,
});
const readImported = tuple<PlanFields & { kind: number; mandate: Mandate | null; imported: Uint8Array }>({
  ...FIELDS,
  kind: oneOf(KIND_NUMBER.ed25519, KIND_NUMBER.x25519, KIND_NUMBER.p256, KIND_NUMBER.secp256k1),
  mandate: nullable(readMandate),
  imported: bytes(32, 65),
});

type DecodedPlan = PlanFields & { kind?: number; mandate?: Mandate | null; imported?: Uint8Array };
const readPlan: Reader<DecodedPlan> = (value, field) => {
  const others = Array.isArray(value) ? value.length - Object.keys(FIELDS).length : 0;
  return (others > 2 ? readImported : others === 2 ? readWithMandate : readShort)(value, field);
};

export function encodePlan(plan: KeyPlan): Uint8Array {
  const { kind, keyId, version, nonce, previous, customer, threshold, custodians, policy, mandate, imported } = plan;
  const rows = custodians.map((one) => [one.pin, one.endpoint, one.shares, ...deviceValue(one)]);
  const fields = [keyId, version, nonce, previous, customer, threshold, rows, policyValue(policy)];
  const mandated = mandate === undefined ? null : mandateValue(mandate);
  if (imported !== undefined) return encodeCbor([...fields, KIND_NUMBER[kind], mandated, imported]);
  if (mandated !== null) return encodeCbor([...fields, KIND_NUMBER[kind], mandated]);
  return encodeCbor(kind === "ed25519" ? fields : [...fields, KIND_NUMBER[kind]]);
}

/** Decodes a CBOR-encoded `KeyPlan`. @throws Refusal `malformed`; SwarmkeepError from `checkPlan` */
export function decodePlan(encoded: Uint8Array): KeyPlan {
  const { kind, mandate, ...fields } = readPlan(decodeCbor(encoded, "plan"), "plan");
  const plan: KeyPlan = {
    ...fields,
    kind: kindOfNumber(kind ?? KIND_NUMBER.ed25519),
    ...(mandate && { mandate }),
  };
  const length = isEcdsa(plan.kind) ? 65 : 32;
  if (plan.imported !== undefined && plan.imported.length !== length) {
    throw malformed("plan.imported", `takes ${length} bytes`);
  }
  checkPlan(plan);
  return plan;
}

/**
 * Returns the kind of key with this code.
 * @param number one of `KIND_NUMBER`
 */
export function kindOfNumber(number: number): KeyKind {
  return (Object.keys(KIND_NUMBER) as KeyKind[]).find((kind) => KIND_NUMBER[kind] === number) as KeyKind;
}

/** Names the plan in every message of its run, 32 bytes. */
export function planId(plan: KeyPlan): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.custodyPlan), encodePlan(plan)));
}

/** Flag in a nonce's first byte that marks a plan as proposed by the customer. Custodians must not set it. */
const OF_CUSTOMER = 0x80;

/**
 * Returns a timestamped nonce, so that the customer's plan supersedes all earlier plans with the same version number.
 * @param milliseconds the time since 1970
 */
export function customerNonce(milliseconds: number, random: Randomness): Uint8Array {
  return concatBytes(Uint8Array.of(OF_CUSTOMER), toBytes(milliseconds, 6), random(9));
}

/** A nonce for a plan that a custodian proposes under the mandate. */
export function custodianNonce(random: Randomness): Uint8Array {
  return concatBytes(Uint8Array.of(0), random(15));
}

export function hasCustomerNonce({ nonce }: KeyPlan): boolean {
  return ((nonce[0] as number) & OF_CUSTOMER) !== 0;
}

/** Whether the plan imports an existing key, in which case the customer is the only dealer. */
export function isImport({ version, imported }: KeyPlan): boolean {
  return version === 1 && imported !== undefined;
}

/** Whether both plans are for generated keys, or both for the same imported key. */
function isSameOrigin({ imported: one }: KeyPlan, { imported: other }: KeyPlan): boolean {
  return one === undefined || other === undefined ? one === other : equalBytes(one, other);
}

/** Returns the total number of shares. */
export function shareCount({ custodians }: Pick<KeyPlan, "custodians">): number {
  return custodians.reduce((sum, { shares }) => sum + shares, 0);
}

export function isEcdsa(kind: KeyKind): kind is CurveName {
  return kind === "p256" || kind === "secp256k1";
}

/** Returns the number of shares that an operation needs. ECDSA multiplies two sharings, which doubles the degree. */
export function signersOf({ kind, threshold }: Pick<KeyPlan, "kind" | "threshold">): number {
  return isEcdsa(kind) ? 2 * threshold - 1 : threshold;
}

/**
 * Returns a majority of the shares. For ECDSA, returns the highest threshold that tolerates one unavailable share,
 * given four or more.
 */
export function defaultThreshold(kind: KeyKind | undefined, shares: number): number {
  const half = Math.floor(shares / 2);
  return kind !== undefined && isEcdsa(kind) ? Math.max(2, half) : half + 1;
}

/** @throws SwarmkeepError `custody-shares` if an ECDSA key could never sign */
export function expectSigners(plan: Pick<KeyPlan, "kind" | "threshold">, shares: number): void {
  const { kind, threshold } = plan;
  const signers = signersOf(plan);
  if (!isEcdsa(kind) || signers <= shares) return;
  throw new SwarmkeepError(
    `a ${kind} key with a threshold of ${threshold} takes ${signers} shares to sign, and would have only ${shares}`,
    {
      kind: "usage",
      code: "custody-shares",
      advice: `ECDSA signs with 2 * threshold - 1 shares: use ${signers} custodians or more, or a lower threshold. With 2 of 4, one custodian can be offline.`,
      details: { threshold, shares, signers },
    },
  );
}

/** Returns each custodian's share numbers ("seats"), counted from 1 in the order of the plan. */
export function seatsOf({ custodians }: Pick<KeyPlan, "custodians">): readonly (readonly number[])[] {
  let next = 1;
  return custodians.map(({ shares }) => Array.from({ length: shares }, () => next++));
}

/** The position of a custodian in the plan; undefined if it is not in it. */
export function positionOf({ custodians }: Pick<KeyPlan, "custodians">, pin: Uint8Array): number | undefined {
  const position = custodians.findIndex((one) => equalBytes(one.pin, pin));
  return position === -1 ? undefined : position;
}

/**
 * Validates a plan with n shares and threshold t. A custodian may hold at most min(t - 1, n - t) shares, so that it can
 * neither use the key alone nor block it by being offline.
 * @throws SwarmkeepError `custody-shares`, `custody-plan`, `custody-delay`
 */
export function checkPlan(plan: KeyPlan): void {
  const { kind, threshold, custodians, policy, mandate } = plan;
  const n = shareCount(plan);
  expectSigners(plan, n);
  const most = Math.min(threshold - 1, n - threshold);
  const wrong = custodians.find(({ shares }) => shares < 1 || shares > most);
  if (wrong !== undefined || n > MAXIMUM_COMMITTEE) {
    const problem =
      wrong === undefined
        ? `${n} shares are more than ${MAXIMUM_COMMITTEE}`
        : `${wrong.endpoint} cannot hold ${wrong.shares} of ${n} shares with a threshold of ${threshold}`;
    throw new SwarmkeepError(`the shares of a key cannot be divided like this: ${problem}`, {
      kind: "usage",
      code: "custody-shares",
      advice:
        "Give each custodian at least one share, and at most the smaller of threshold - 1 and shares - threshold: 3 custodians allow a threshold of 2, and 5 allow a threshold of 2 to 4.",
      details: { threshold, shares: n },
    });
  }
  const pins = [...custodians, ...(mandate?.standby ?? [])].map(({ pin }) => pin);
  const isRepeated = pins.some((pin, i) => pins.findIndex((one) => equalBytes(one, pin)) !== i);
  const isFirst = plan.version === 1;
  const isForSsh =
    kind !== "ed25519" && kind !== "p256" && policy.operations.some((operation) => operation !== OPERATION.any);
  const contradiction = approvalProblem(policy, kind) ?? (mandate && problemOfMandate(mandate));
  if (
    isRepeated ||
    isForSsh ||
    contradiction !== undefined ||
    plan.version === 0 ||
    isFirst !== (plan.previous === null)
  ) {
    const problem = isRepeated
      ? "it names a custodian twice"
      : isForSsh
        ? `keys of the kind ${kind} make no SSH signatures`
        : (contradiction ?? "only version 1 follows no other record");
    throw new SwarmkeepError(`the plan of a key is wrong: ${problem}`, {
      kind: "usage",
      code: "custody-plan",
      advice: "Name each custodian once, and build the plan as docs/protocol/custody.md describes it.",
    });
  }
  if (policy.deletionDelay >= DELETION_DELAY.minimum) return;
  throw new SwarmkeepError(`a key cannot be deleted ${policy.deletionDelay} s after the request`, {
    kind: "usage",
    code: "custody-delay",
    advice: `Allow at least ${DELETION_DELAY.minimum} s in which the request can be cancelled.`,
    details: { deletionDelay: policy.deletionDelay },
  });
}

/** @throws SwarmkeepError `custody-kind` unless the key is of the kind that an operation needs */
export function expectKind({ kind }: KeyPlan, needed: KeyKind): void {
  if (kind === needed) return;
  throw new SwarmkeepError(`the key is of the kind ${kind}, which ${USES[kind]}`, {
    kind: "refused",
    code: "custody-kind",
    advice: `Use a key that was created with --kind ${needed}.`,
    details: { kind, needed },
  });
}

/**
 * Returns the curve of an ECDSA key.
 * @throws SwarmkeepError `custody-kind` unless the key makes ECDSA signatures
 */
export function curveOf(plan: KeyPlan): CurveName {
  if (!isEcdsa(plan.kind)) expectKind(plan, "p256");
  return plan.kind as CurveName;
}

/** Shares that a custodian has in a plan; 0 if it is not in it. */
function sharesIn(plan: KeyPlan, pin: Uint8Array): number {
  return plan.custodians[positionOf(plan, pin) ?? -1]?.shares ?? 0;
}

/**
 * Checks the rules for every resharing. The threshold may never fall, even at the customer's request, since its client
 * may be stolen. The remaining custodians must hold a threshold of the old shares: they reshare them, and their
 * signatures authorise the change.
 * @param digest digest of the record that contains `before`
 * @throws SwarmkeepError `custody-change`
 */
export function checkSuccessor(next: KeyPlan, before: KeyPlan, digest: Uint8Array): void {
  const staying = next.custodians.reduce((sum, { pin }) => sum + sharesIn(before, pin), 0);
  const problem =
    next.previous === null || !equalBytes(next.previous, digest) || next.version !== before.version + 1
      ? "it does not follow the version that this custodian holds"
      : next.kind !== before.kind ||
          !isSameOrigin(next, before) ||
          !equalBytes(next.keyId, before.keyId) ||
          (!equalBytes(next.customer, before.customer) && before.policy.approvers === undefined)
        ? "it is for another key or customer"
        : staying < before.threshold
          ? `custodians that stay have ${staying} of the ${before.threshold} shares that are needed`
          : next.threshold < before.threshold
            ? `the threshold would fall from ${before.threshold} to ${next.threshold}`
            : undefined;
  if (problem === undefined) return;
  throw new SwarmkeepError(`the shares of the key cannot be replaced like this: ${problem}`, {
    kind: "refused",
    code: "custody-change",
    advice: "Keep most custodians, and replace the others one at a time. For any other change, create a new key.",
  });
}

/** Encodes a plan's "terms": everything that a share refresh leaves unchanged. */
export function termsOf(plan: KeyPlan): Uint8Array {
  const custodians = plan.custodians.toSorted((a, b) => (bytesToNumberBE(a.pin) < bytesToNumberBE(b.pin) ? -1 : 1));
  return encodePlan({ ...plan, version: 1, nonce: new Uint8Array(16), previous: null, custodians });
}

/**
 * Whether a resharing is more than a refresh, and so needs approvals and the delay (`approval.ts`). Otherwise a thief
 * of the customer's client could move the key to its own machines, use it beyond its policy, or leave it with too few
 * custodians.
 */
export function needsApproval(next: KeyPlan, before: KeyPlan): boolean {
  return !equalBytes(termsOf(next), termsOf(before));
}
