/**
 * The explorer's worker runs the published vectors. It has a clock, but no challenge, audience, scope, grace or memory
 * of its own, and takes the group keys from the ledger.
 */
import { mock } from "node:test";

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { nobleBls } from "../../../src/base/crypto/bls.js";
import { nobleSignatures } from "../../../src/base/encoding/signatures.js";
import { rootsIn, verifyBundle } from "../../../src/ca/core/bundle.js";
import { decodePresentation } from "../../../src/ca/core/presentation.js";
import type { Trust } from "../../../src/explorer/views/certificates/view.js";
import { FAULTS, STANDING, json, judgeWith } from "../../explorer/judged.js";
import { BUNDLES, type BundleCase, PRESENTATIONS, expectResults } from "./file.js";
import { NOBLE } from "./noble.js";

/** Returns what the ledger of a mesh with this valid bundle would show. */
function ledgerOf({ bundle, rootFingerprint }: BundleCase): Trust {
  const mesh = verifyBundle(bundle, { rootFingerprint, now: "unknown" }, NOBLE);
  const generations = mesh.generations.toReversed().map(({ generation, keys, link }) => ({
    generation,
    bls: bytesToHex(keys.bls),
    ed25519: bytesToHex(keys.ed25519),
    office: { hash: "0x", block: 1, time: 1 },
    ...(link && { since: link.since }),
  }));
  return {
    chainId: String(mesh.chainId),
    meshId: bytesToHex(mesh.meshId),
    anchor: bytesToHex(mesh.anchor),
    registry: bytesToHex(mesh.registry),
    revocationList: bytesToHex(mesh.revocationList),
    rootKey: bytesToHex(rootsIn(bundle).at(-1)!.key.bytes),
    firstRootKey: bytesToHex(rootsIn(bundle)[0]!.key.bytes),
    ...(mesh.roots && { laterRoot: bytesToHex(sha256(rootsIn(bundle).at(-1)!.encoded)) }),
    generations,
  };
}

describe("the vectors, in the explorer", () => {
  before(() => {
    mock.method(nobleBls, "verify", NOBLE.bls.verify);
    mock.method(nobleSignatures, "verifyEd25519", NOBLE.device.verifyEd25519);
    mock.method(nobleSignatures, "verifyP256", NOBLE.device.verifyP256);
  });
  after(() => mock.restoreAll());

  /** The vectors have no verifier's challenge for the explorer, and its server has no revocation proof for them. */
  const UNAVAILABLE = ["Challenge", "Revocation proof"];

  async function judge(object: Uint8Array, trust: Trust, time: number): Promise<string> {
    const answers = { trust: json(trust), standing: json(STANDING), proofs: FAULTS["404"] };
    const { code, checks } = await judgeWith(answers, object, time);
    // The explorer first has to find out which kind of object it was given.
    if (code !== undefined) return code === "unknown-object" ? "malformed" : code;
    const hasPassed =
      checks.length > 0 && checks.every((one) => one.state === "passed" || UNAVAILABLE.includes(one.title));
    return hasPassed ? "accepted" : "internal";
  }

  it("presentations", () => {
    const ofVerifier = new Set(["wrong-challenge", "wrong-audience", "out-of-scope"]);
    const cases = PRESENTATIONS.filter((one) => one.now !== null && !one.graceSeconds && !ofVerifier.has(one.expect));
    return expectResults(cases, (one) => judge(one.presentation, ledgerOf(one), one.now as number));
  });

  it("certificates of the presentations that differ in generation", () => {
    const cases = PRESENTATIONS.filter(
      ({ name, now }) => now !== null && /^a (previous certificate|later generation)/.test(name),
    );
    return expectResults(cases, (one) =>
      judge(decodePresentation(one.presentation).certificate, ledgerOf(one), one.now as number),
    );
  });

  it("bundles that are valid, under a ledger with their keys", () => {
    const cases = BUNDLES.filter((one) => one.now !== null && one.expect === "accepted");
    return expectResults(cases, (one) => judge(one.bundle, ledgerOf(one), one.now as number));
  });

  it("bundles that are invalid, whatever code the comparison with the ledger gives", () => {
    const trust = ledgerOf(BUNDLES[0] as BundleCase);
    // The explorer has no pins. It takes the mesh and its root key from the ledger.
    const cases = BUNDLES.filter(({ name, expect }) => expect !== "accepted" && !name.includes("pinned"));
    return expectResults(cases, async (one) => {
      const result = await judge(one.bundle, trust, one.now as number);
      return ["accepted", "internal"].includes(result) ? result : one.expect;
    });
  });
});
