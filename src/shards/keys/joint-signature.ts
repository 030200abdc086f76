/** Verifies a one-time signature of joint shards without the ledger (docs/protocol/joint-shards.md). */
import { Refusal } from "../../base/encoding/refusal.js";
import type { SwarmSignatures } from "../../base/encoding/signatures.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { when } from "../../base/statements/time.js";
import { clockTime, receiptTime } from "../../base/statements/verifier-time.js";
import { checkTrustEnd } from "../../ca/core/certificate.js";
import { type DrlHead, type HeadTrust, type ProofVerifier, decodeDrlProof, verifyDrlProof } from "../../ca/core/drl.js";
import type { GraceUsed } from "../../ca/core/grace.js";
import { ShardError } from "../core/errors.js";
import { type JointTrust, verifyJointEntry } from "../core/joint/verify-entry.js";
import type { OneTimeSignature } from "./one-time-keys.js";
import {
  type ExpectedSigner,
  type JointKey,
  type OneTimeSigner,
  checkExpectedSigner,
  expectSigned,
  expectSigner,
  keyEnded,
  recordUse,
  signedBy,
} from "./one-time-signer.js";

export interface JointVerification extends ExpectedSigner, Omit<ProofVerifier, "receivedAt" | "now"> {
  /** A verified bundle, from `nextBundle` of `swarmkeep/verify`. */
  readonly trust: JointTrust & HeadTrust;
  /** The encoded revocation proof of the signer, whom `decodeJointEntry` names. */
  readonly drlProof: Uint8Array;
  /** Seconds since 1970; by default the system's time. */
  readonly now?: number | undefined;
}

export interface JointSigner extends Required<OneTimeSigner> {
  /** The revocation head under which it was accepted. */
  readonly head: DrlHead;
  /** Set only if that head had expired. */
  readonly grace?: GraceUsed;
}

/**
 * Verifies a one-time signature of joint shards offline, and returns its signer. Only `verifyDeviceSignature` of
 * `swarmkeep/contracts` also sees invalidated or shortened versions, and limits.
 * @param digest result of `messageDigest`
 * @throws Refusal `wrong-kind`, `malformed`, `expired`, `generation-old`, `generation-unknown`, and as `verifyDrlProof`;
 *   SwarmkeepError `expectation-missing`, `bad-time`, `bad-signature`, `wrong-signer`;
 *   ShardError `map-pending`, `key-ended`, `key-used`
 * @example
 * ```ts
 * const { signature, digest, trust, drlProof, now, memory, checks } = joint;
 * verifyJointSignature(signature, digest, { trust, drlProof, now, memory, checks, fleetId: 1 }).device; // => 260
 * ```
 */
export function verifyJointSignature(
  signature: OneTimeSignature,
  digest: Uint8Array,
  verification: JointVerification,
): JointSigner {
  checkExpectedSigner(verification);
  const { trust, checks, drlProof, used } = verification;
  const now = clockTime(verification.now);
  checkTrustEnd(trust, now);
  const signer = certifiedSigner(signature, digest, { trust, now, bls: checks.bls }, verification);
  const proof = decodeDrlProof(drlProof);
  const grace = verifyDrlProof(proof, signer.device, { ...verification, now, receivedAt: undefined });
  recordUse(signature, signer.root, used);
  return { ...signer, head: proof.head, ...(grace && { grace }) };
}

/** @throws Refusal `wrong-kind` */
export function jointEntryOf({ jointEntry }: OneTimeSignature): Uint8Array {
  if (jointEntry !== undefined) return jointEntry;
  throw new Refusal("wrong-kind", "the signature is not one of joint shards, so a bundle cannot prove its signer", {
    advice: "Verify it against the ledger, with `swarmkeep shards verify --mesh` or `verifyDeviceSignature`.",
  });
}

/** Returns the signer that the committee certified, if its key was in force at the receipt. The caller checks that the device may still sign. */
export function certifiedSigner(
  signature: OneTimeSignature,
  digest: Uint8Array,
  { trust, now, bls }: { readonly trust: JointTrust; readonly now: number; readonly bls: SwarmSignatures },
  expected: ExpectedSigner,
): OneTimeSigner & JointKey {
  const receivedAt = receiptTime(expected.receivedAt, now);
  const { entry, origin } = verifyJointEntry(jointEntryOf(signature), trust, now, bls);
  const { device, fleetId, version, generation, period, turn, from, until, oneTimeRoot: root } = entry;
  const signer = { device, fleetId, version };
  expectSigned(signature, root, digest, device);
  expectSigner(signer, expected);
  if (origin === "retired-keys" && expected.retiredKeys !== true) {
    throw new Refusal(
      "generation-old",
      `${signedBy(signer)}, certified by the retired keys of generation ${generation}`,
      {
        advice:
          "Have the device sign again. A thief of those keys could forge such a signature; if you received it before the re-key, accept it with `swarmkeep shards verify --retired-keys`, or the library's `retiredKeys`.",
      },
    );
  }
  if (from > receivedAt + CLOCK_SKEW_SECONDS) {
    throw new ShardError("map-pending", `${signedBy(signer)}, for a period that begins at ${when(from)}`, signer);
  }
  if (receivedAt >= entry.keepUntil) throw keyEnded(signer, receivedAt);
  const status = receivedAt < until ? "active" : "grace";
  return { ...signer, status, root, generation, period, turn, from, until, origin };
}
