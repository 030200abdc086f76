/**
 * The approval of a fleet's master by the validators' operators (docs/protocol/shards.md, section 11). They know a
 * master by its public key, and a device that has a root changes only to a root that an approved key has signed.
 */
import { numberToBytesBE } from "@noble/curves/utils.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { SwarmkeepError } from "../../base/statements/errors.js";
import { TAG } from "../../base/statements/tags.js";

export const MASTER_KEY_LENGTH = 32;
/** A device's question to a member is a master's public key and a nonce of this length. */
export const QUESTION_NONCE_LENGTH = 16;

/** Returns a master's public key with check digits, for people to pass on. */
export function masterCode(publicKey: Uint8Array): string {
  return bytesToHex(publicKey) + bytesToHex(sha256(publicKey).subarray(0, 4));
}

/**
 * Returns the value under which operators approve the owner of joint shards, in place of a master's key. It is a hash,
 * so that nobody can pass an approved master off as an owner.
 */
export function ownerFingerprint(owner: Uint8Array): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.jointOwner), owner));
}

export function isMasterCode(text: string): boolean {
  return /^[0-9a-f]{72}$/.test(text) && masterCode(hexToBytes(text).subarray(0, MASTER_KEY_LENGTH)) === text;
}

/** Returns the message by which a member confirms the master in a device's question. */
export function approvalToSign(meshId: Uint8Array, fleetId: number, question: Uint8Array): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.masterApproval), meshId, numberToBytesBE(fleetId, 8), question);
}

/** The error omits the master's code, so that nobody approves a thief's code from a log. */
export function masterNotApproved(fleetId: number, reason: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`the shards of fleet ${fleetId} come from another master, and ${reason}`, {
    kind: "refused",
    code: "master-not-approved",
    advice:
      "Have the registrar run `swarmkeep shards master-code`, which prints the command for the validators' operators. If the master was not replaced, the registrar's account may be stolen.",
    details: { fleetId },
    ...(cause === undefined ? {} : { cause }),
  });
}
