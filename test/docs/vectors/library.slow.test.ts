/** The library runs the published vectors, with each implementation of the signatures. */
import { expect } from "chai";

import {
  type Accepted,
  type CommitteeMember,
  type HeadMark,
  HeadMemory,
  type MeshTrust,
  type Refused,
  type SignatureChecks,
  nextBundle,
  verifyBundle,
  verifyMessage,
  verifyPresentation,
} from "../../../src/api/verify.js";
import { nobleEdwards } from "../../../src/base/crypto/edwards.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { nativeSignatures, rememberingValid } from "../../../src/base/runtime/device-signatures.js";
import { loadSodiumEdwards } from "../../../src/base/runtime/sodium.js";
import { COSE_ALG } from "../../../src/base/statements/cose.js";
import { verifySignedTime } from "../../../src/ca/core/signed-time.js";
import { NOBLE } from "./noble.js";
import { headOfList, standingIn } from "./revocations.js";
import {
  BUNDLES,
  type BundleCase,
  CRLS,
  MEMORIES,
  MESSAGES,
  type MemoryStep,
  PRESENTATIONS,
  PROOFS,
  SIGNATURES,
  TIMES,
  UPDATES,
  expectResults,
  expectSequences,
  pinsOf,
} from "./file.js";

const resultOf = (result: Accepted | Refused): string => (result.accepted ? "accepted" : result.refusal.code);
const validity = (isValid: boolean): string => (isValid ? "accepted" : "bad-signature");

const BACKENDS: Readonly<Record<string, SignatureChecks>> = {
  noble: NOBLE,
  "blst and OpenSSL": { bls: blstBls, device: rememberingValid(nativeSignatures) },
};

for (const [backend, checks] of Object.entries(BACKENDS)) {
  describe(`the vectors, in the library with ${backend}`, () => {
    const trusted = new Map<string, MeshTrust>();
    function trustOf({ bundle, rootFingerprint, meshId }: Omit<BundleCase, "now">): MeshTrust {
      const name = bundle.join();
      if (!trusted.has(name))
        trusted.set(name, verifyBundle(bundle, { rootFingerprint, meshId, now: "unknown" }, checks));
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
        const trust = verifyBundle(bundle, { rootFingerprint, meshId, now: now ?? "unknown" }, checks);
        if (generation !== undefined) expect(trust.generation, name).to.equal(generation);
        return "accepted";
      }));

    it("updates", () =>
      expectSequences(UPDATES, () => {
        let last: Uint8Array | undefined;
        return (step) => {
          const { bundle, trust, isNew } = nextBundle(last, step.bundle, pinsOf(step), checks);
          last = bundle;
          const state = { generation: trust.generation, isNew, hasHandover: trust.former !== undefined };
          if (step.expect === "accepted") expect(step, step.name).to.include(state);
          return "accepted";
        };
      }));

    /** Returns a verifier that has nothing but its stored mark, or one that keeps running. */
    function verifier({ restarts = false } = {}): (one: MemoryStep) => string {
      let stored: string | undefined;
      const open = () =>
        new HeadMemory(
          stored === undefined ? undefined : (JSON.parse(stored) as HeadMark),
          (mark) => (stored = JSON.stringify(mark)),
        );
      let running = open();
      return (one) => {
        if (one.recovered !== undefined) {
          stored = undefined;
          running = open();
        }
        const state = { trust: trustOf(one), memory: restarts ? open() : running, checks };
        if ("message" in one) return resultOf(verifyMessage({ ...one, ...state, drlProof: one.proof ?? undefined }));
        return resultOf(verifyPresentation({ ...one, ...state, now: one.now ?? "unknown" }));
      };
    }

    it("presentations", () => expectResults(PRESENTATIONS, (one) => verifier()(one)));

    it("messages", () => expectResults(MESSAGES, (one) => verifier()(one)));

    it("answers with the time", () =>
      expectResults(TIMES.flat(), (step) => {
        const { externalAad, committee } = trustOf(step);
        const member = committee?.members[step.seat - 1] as CommitteeMember;
        verifySignedTime(step.answer, { ...step, member, externalAad }, checks.bls);
        return "accepted";
      }));

    it("has the results of the proofs", () =>
      expectResults(PROOFS, (one) => {
        const stated = standingIn(one.proof, one.index, trustOf(one), one.now, checks);
        if (one.expect === "accepted") expect(one, one.name).to.include(stated);
        return "accepted";
      }));

    it("has the results of the revocation lists", () =>
      expectResults(CRLS, (one) => {
        const stated = headOfList(one.crl, trustOf(one), one.now, checks);
        if (one.expect === "accepted") expect(one, one.name).to.include(stated);
        return "accepted";
      }));

    it("memories", () => expectSequences(MEMORIES, () => verifier()));

    it("memories, with a restart before each step", () =>
      expectSequences(MEMORIES, () => verifier({ restarts: true })));
  });
}

describe("the vectors of Ed25519, in the check of a FROST signature", () => {
  const cases = SIGNATURES.filter(({ algorithm }) => algorithm === COSE_ALG.eddsa);
  for (const [backend, load] of Object.entries({ noble: () => nobleEdwards, libsodium: loadSodiumEdwards })) {
    it(`with ${backend}`, () =>
      expectResults(cases, ({ key, message, signature }) => validity(load()!.verify(key, message, signature))));
  }
});
