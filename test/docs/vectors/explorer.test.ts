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
import type { Case, Verdict } from "../../../src/explorer/web/verdict.js";
import { BUNDLES, type BundleCase, PRESENTATIONS, expectResults } from "./file.js";
import { NOBLE } from "./noble.js";

/** Returns what the ledger of a mesh with this valid bundle would show. */
function ledgerOf({ bundle, rootFingerprint }: BundleCase): Trust {
  const mesh = verifyBundle(bundle, { rootFingerprint, now: undefined }, NOBLE);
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
  const worker = new EventTarget();
  let answer: (verdict: Verdict) => void;

  before(async () => {
    mock.method(nobleBls, "verify", NOBLE.bls.verify);
    mock.method(nobleSignatures, "verifyEd25519", NOBLE.device.verifyEd25519);
    mock.method(nobleSignatures, "verifyP256", NOBLE.device.verifyP256);
    Object.assign(globalThis, { self: worker, postMessage: (verdict: Verdict) => answer(verdict) });
    // The worker's source has the types of a browser, which the tests' compiler settings lack.
    await import(new URL("../../../src/explorer/web/judge.ts", import.meta.url).href);
  });
  after(() => {
    mock.restoreAll();
    for (const name of ["self", "postMessage"]) Reflect.deleteProperty(globalThis, name);
  });

  async function judge(object: Uint8Array, trust: Trust, time: number): Promise<string> {
    const data: Case = { bytes: bytesToHex(object), trust, time };
    const { accepted, code } = await new Promise<Verdict>((resolve) => {
      answer = resolve;
      worker.dispatchEvent(new MessageEvent("message", { data }));
    });
    // The explorer first has to find out which kind of object it was given.
    return accepted ? "accepted" : code === "unknown-object" ? "malformed" : String(code);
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
    // The explorer's server has no revocation proof.
    const server = mock.method(globalThis, "fetch", async () => new Response(null, { status: 404 }));
    return expectResults(cases, (one) =>
      judge(decodePresentation(one.presentation).certificate, ledgerOf(one), one.now as number),
    ).finally(() => server.mock.restore());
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
