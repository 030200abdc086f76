/** The signer of a one-time signature, and the checks that verifiers make both with the ledger and without it. */
import { SwarmkeepError } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";
import { ShardError } from "../core/errors.js";
import type { JointOrigin } from "../core/joint/verify-entry.js";
import { type OneTimeSignature, isSignedOnce, markUsed } from "./one-time-keys.js";

export interface ExpectedSigner {
  /** The device that has to be the signer. It or `fleetId` is required, since any registrar's device can sign. */
  readonly device?: number | undefined;
  readonly fleetId?: number | undefined;
  /**
   * One-time key indexes already accepted under the signature's root, or a function that returns them for a root. The
   * signature's index is added on success. A device has one root for each version, or with joint shards for each turn.
   */
  readonly used?: Set<number> | ((root: Uint8Array) => Set<number>) | undefined;
  /** Accepts a joint key that retired group keys certified, although their thief could forge it. */
  readonly retiredKeys?: boolean | undefined;
  /**
   * For an archived signature: the time of its receipt by your own clock, in seconds since 1970; by default `now`. The
   * key must not have ended by then. Only the ledger shows that a rotation has ended a key early.
   */
  readonly receivedAt?: number | undefined;
}

/** The fields that a signer has only with joint shards. */
export interface JointKey {
  /** Generation of the group keys that certified the key. */
  readonly generation: number;
  readonly origin: JointOrigin;
  readonly period: number;
  readonly turn: number;
  /** Start of the period, in seconds since 1970. */
  readonly from: number;
  /** End of the period. */
  readonly until: number;
}

export interface OneTimeSigner extends Partial<JointKey> {
  readonly device: number;
  readonly fleetId: number;
  readonly version: number;
  /** The status at the receipt: that of the version, or of a joint key's period if that ends earlier. */
  readonly status: "active" | "grace";
  /** Root of the device's one-time keys. */
  readonly root: Uint8Array;
}

export type Signer = Pick<OneTimeSigner, "device" | "fleetId" | "version">;

export function signedBy({ device, fleetId, version }: Signer): string {
  return `the signature is by device ${device} of fleet ${fleetId} under version ${version}`;
}

/** @throws SwarmkeepError `expectation-missing` */
export function checkExpectedSigner(expected: ExpectedSigner | undefined): void {
  if ((expected?.device ?? expected?.fleetId) !== undefined) return;
  throw new SwarmkeepError("no signer is expected, so a device of any registrar would pass", {
    kind: "usage",
    code: "expectation-missing",
    advice:
      "Name the signer with `swarmkeep shards verify --fleet` or `--device`, or the library's `fleetId` or `device`.",
  });
}

export function expectSigner(
  signer: Signer,
  { device = signer.device, fleetId = signer.fleetId }: ExpectedSigner,
): void {
  if (device === signer.device && fleetId === signer.fleetId) return;
  const wanted = device === signer.device ? `a device of fleet ${fleetId}` : `device ${device}`;
  throw new SwarmkeepError(`${signedBy(signer)}, not by ${wanted}`, {
    kind: "refused",
    code: "wrong-signer",
    advice: "Do not trust the file: another device signed it.",
    details: signer,
  });
}

export function keyEnded({ device, fleetId, version }: Signer, receivedAt: number): ShardError {
  const signer = { device, fleetId, version };
  return new ShardError("key-ended", `${signedBy(signer)}, with a key that had ended by ${when(receivedAt)}`, signer);
}

export function expectSigned(signature: OneTimeSignature, root: Uint8Array, digest: Uint8Array, device: number): void {
  if (isSignedOnce(signature, root, digest)) return;
  throw new SwarmkeepError(`the signature is not valid for this message and the one-time keys of device ${device}`, {
    kind: "refused",
    code: "bad-signature",
    advice: "Compare the file with that of the device; if they match, the signature was modified.",
    details: { index: signature.index, device },
  });
}

/** Marks a key as used. Call it last, so that a rejected signature does not consume it. @throws ShardError `key-used` */
export function recordUse(signature: OneTimeSignature, root: Uint8Array, used: ExpectedSigner["used"]): void {
  if (used !== undefined) markUsed(signature, typeof used === "function" ? used(root) : used);
}
