/** The library runs the published vectors, with each implementation of the signatures. */
import { expect } from "chai";

import {
  HeadMemory,
  type MeshTrust,
  type SignatureChecks,
  nobleBls,
  nobleSignatures,
} from "../../../src/api/verify.js";
import {
  type Accepted,
  type Refused,
  verifyBundle,
  verifyMessage,
  verifyPresentation,
} from "../../../src/api/verify.js";
import { nobleEdwards } from "../../../src/base/crypto/edwards.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { nativeSignatures, rememberingValid } from "../../../src/base/runtime/device-signatures.js";
import { loadSodiumEdwards } from "../../../src/base/runtime/sodium.js";
import { COSE_ALG } from "../../../src/base/statements/cose.js";
import { BUNDLES, type BundleCase, MESSAGES, PRESENTATIONS, SIGNATURES, expectResults } from "./file.js";

const resultOf = (result: Accepted | Refused): string => (result.accepted ? "accepted" : result.refusal.code);
const validity = (isValid: boolean): string => (isValid ? "accepted" : "bad-signature");

const BACKENDS: Readonly<Record<string, SignatureChecks>> = {
  noble: { bls: nobleBls, device: nobleSignatures },
  "blst and OpenSSL": { bls: blstBls, device: rememberingValid(nativeSignatures) },
};

for (const [backend, checks] of Object.entries(BACKENDS)) {
  describe(`the vectors, in the library with ${backend}`, () => {
    const trusted = new Map<string, MeshTrust>();
    function trustOf({ bundle, rootFingerprint, meshId }: BundleCase): MeshTrust {
      const name = bundle.join();
      if (!trusted.has(name))
        trusted.set(name, verifyBundle(bundle, { rootFingerprint, meshId, now: undefined }, checks));
      return trusted.get(name) as MeshTrust;
    }

    it("signatures", () =>
      expectResults(SIGNATURES, ({ algorithm, key, message, signature }) => {
        if (algorithm === COSE_ALG.bls) return validity(checks.bls.verify(key, message, signature));
        return validity(
          checks.device[algorithm === COSE_ALG.eddsa ? "verifyEd25519" : "verifyP256"](key, message, signature),
        );
      }));

    it("bundles", () =>
      expectResults(BUNDLES, ({ name, bundle, rootFingerprint, meshId, now, generation }) => {
        const trust = verifyBundle(bundle, { rootFingerprint, meshId, now: now ?? undefined }, checks);
        if (generation !== undefined) expect(trust.generation, name).to.equal(generation);
        return "accepted";
      }));

    it("presentations", () =>
      expectResults(PRESENTATIONS, (one) => {
        const memory = new HeadMemory(undefined, () => undefined);
        return resultOf(verifyPresentation({ ...one, now: one.now ?? undefined, trust: trustOf(one), memory, checks }));
      }));

    it("messages", () =>
      expectResults(MESSAGES, (one) =>
        resultOf(verifyMessage({ ...one, drlProof: one.proof ?? undefined, trust: trustOf(one), checks })),
      ));
  });
}

describe("the vectors of Ed25519, in the check of a FROST signature", () => {
  const cases = SIGNATURES.filter(({ algorithm }) => algorithm === COSE_ALG.eddsa);
  for (const [backend, load] of Object.entries({ noble: () => nobleEdwards, libsodium: loadSodiumEdwards })) {
    it(`with ${backend}`, () =>
      expectResults(cases, ({ key, message, signature }) => validity(load()!.verify(key, message, signature))));
  }
});
