/** Checks that the tests of threshold ECDSA share. */
import { createPublicKey, verify } from "node:crypto";

import { expect } from "chai";

import type { Signed } from "../../../../src/base/crypto/ecdsa/owner.js";
import type { Peers } from "../../../../src/base/crypto/ecdsa/peers.js";
import { publicKeyOf } from "../../../../src/base/crypto/ecdsa/term.js";
import type { SharedKey } from "../../../../src/base/crypto/ecdsa/types.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { type Committee, random } from "./committee.js";

export const BOTH_CURVES = ["p256", "secp256k1"] as const;

/** SubjectPublicKeyInfo before the point (RFC 5480). */
const SPKI = {
  p256: "3059301306072a8648ce3d020106082a8648ce3d030107034200",
  secp256k1: "3056301006072a8648ce3d020106052b8104000a034200",
};

export function isValidForOpenSsl(key: SharedKey, message: Uint8Array, signature: Uint8Array): boolean {
  const der = Buffer.concat([Buffer.from(SPKI[key.term.curve], "hex"), publicKeyOf(key)]);
  const publicKey = createPublicKey({ key: der, format: "der", type: "spki" });
  return verify("sha256", message, { key: publicKey, dsaEncoding: "ieee-p1363" }, signature);
}

/** Signs a random message, and has OpenSSL verify it under `key`. */
export async function expectSigns(committee: Committee, peers: Peers, key = committee.key): Promise<Signed> {
  const message = random(40);
  const signed = await committee.sign(peers, message);
  expect(isValidForOpenSsl(key, message, signed.signature), "OpenSSL accepts the signature").to.equal(true);
  return signed;
}

/** Returns the typed error with which the promise is rejected. */
export async function refusalOf(promise: Promise<unknown>): Promise<SwarmkeepError> {
  const error = await promise.then(
    () => expect.fail("it was not refused"),
    (thrown: unknown) => thrown,
  );
  if (!(error instanceof SwarmkeepError)) throw error;
  return error;
}

export async function expectRefusal(promise: Promise<unknown>, code: string, words: string): Promise<void> {
  const error = await refusalOf(promise);
  expect(`${error.code}: ${error.message}`).to.include(`${code}: `).and.include(words);
}
