/** The bundle that `nextBundle` keeps when an offer is valid, but not better in every respect. */
import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { TRANSITION_SECONDS } from "../../../../src/base/statements/cose.js";
import { type TrustBundle, decodeBundle, encodeBundle } from "../../../../src/ca/core/bundle.js";
import { type TrustPins, type TrustedBundle, nextBundle } from "../../../../src/ca/core/next-bundle.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { checks } from "../../../device/mesh-fixture.js";
import { codeOfCall } from "../../../errors.js";
import { NOW, facts, makeCrossCertificate, makeRoot, seed } from "../fixtures.js";
import { group, link, step, testRoot } from "../roots/root-world.js";
import { crossWith } from "./forgeries.js";
import { type ServedMesh, committeeListBy, fingerprintIn, servedMesh } from "./served-mesh.js";

const changed = (bundle: Uint8Array, changes: Partial<TrustBundle>): Uint8Array =>
  encodeBundle({ ...decodeBundle(bundle), ...changes });

describe("the next trust bundle", () => {
  let mesh: ServedMesh;
  const next = (last: TrustedBundle | Uint8Array | undefined, offered: Uint8Array, pins: Partial<TrustPins> = {}) =>
    nextBundle(last, offered, { rootFingerprint: mesh.world.rootFingerprint, now: NOW, ...pins }, checks);

  beforeEach(async () => void (mesh = await servedMesh()));
  after(removeScratchFolders);

  it("keeps the last bundle against an earlier committee list, or none", async () => {
    const [earlier, later] = [await mesh.bundle(), await mesh.bundle()];
    expect(next(earlier, later)).to.include({ bundle: later, isNew: true });
    await mesh.world.renew(20);
    for (const offered of [earlier, later, changed(await mesh.bundle(), { committeeList: undefined })]) {
      for (const last of [later, next(later, later)])
        expect(next(last, offered)).to.include({ bundle: later, isNew: false });
    }
  });

  it("keeps a transition period until it is over", async () => {
    await mesh.rekey();
    const [last, stripped] = [await mesh.bundle(), changed(await mesh.bundle(), { successions: undefined })];
    for (const now of [NOW, "unknown"] as const)
      expect(next(last, stripped, { now }).trust.former?.generation).to.equal(1);
    expect(next(last, stripped, { now: NOW + TRANSITION_SECONDS }).isNew).to.equal(true);
  });

  it("keeps the root's certificate of the current keys, but follows a re-key without it", async () => {
    const { crossCertificates } = decodeBundle(await mesh.bundle());
    await mesh.rekey();
    const last = await mesh.bundle();
    expect(next(last, changed(await mesh.bundle(), { crossCertificates })).bundle).to.equal(last);
    await mesh.rekey();
    expect(next(last, changed(await mesh.bundle(), { crossCertificates })).trust.generation).to.equal(3);
  });

  it("takes the root's certificate of new keys at the same tick", async () => {
    await mesh.rekey({ isCertified: false });
    const last = await mesh.bundle();
    const certified = changed(last, { crossCertificates: decodeBundle(await mesh.world.certify()).crossCertificates });
    expect(next(last, certified)).to.include({ bundle: certified, isNew: true });
    expect(next(certified, last)).to.include({ bundle: certified, isNew: false });
  });

  it("refuses a transition period that begins more than a day after the new keys have signed their list", async () => {
    const last = await mesh.bundle();
    await mesh.rekey();
    const bundle = await mesh.bundle();
    const after = (seconds: number, changes = {}) =>
      changed(bundle, { successions: [link(group(1), group(2), NOW + seconds)], ...changes });
    for (const before of [undefined, last]) {
      expect(next(before, after(86_400)).trust.former?.since).to.equal(NOW + 86_400);
      expect(codeOfCall(() => next(before, after(86_401)))).to.equal("wrong-mesh");
    }
    expect(codeOfCall(() => next(undefined, after(86_401, { committeeList: undefined })))).to.equal("wrong-mesh");
  });

  it("follows later lists with the earlier of two transition periods that the previous keys have signed", async () => {
    await mesh.rekey({ isCertified: false });
    for (const since of [NOW + 3_600, NOW - 3_600]) {
      const forged = changed(await mesh.bundle(), { successions: [link(group(1), group(2), since)] });
      const { bundle, isNew } = next(forged, await mesh.bundle());
      expect([isNew, next(bundle, bundle).trust.former?.since]).to.deep.equal([true, Math.min(since, NOW)]);
    }
  });

  it("returns no expired trust, and takes a valid bundle of the same tick instead", async () => {
    const root = await makeRoot();
    const until = async (notAfter: number, committeeList?: Uint8Array) => {
      const cross = await makeCrossCertificate(root, { ...facts, keys: group(1).keys }, { notBefore: NOW, notAfter });
      return encodeBundle({ root, crossCertificates: [cross], committeeList });
    };
    const list = committeeListBy(group(1), 1);
    const [last, lasting, bare] = [await until(NOW + 10, list), await until(NOW + 99, list), await until(NOW + 99)];
    const pins = { rootFingerprint: sha256(root), now: NOW + 11 };
    expect(next(last, lasting, pins).bundle).to.equal(lasting);
    expect(codeOfCall(() => next(last, bare, pins))).to.equal("expired");
  });

  it("does not return to an earlier committee list after a certificate that ends early, or with a new root", async () => {
    const [earlier, later] = [await mesh.bundle(), await mesh.bundle()];
    const certified = { ...facts, keys: mesh.group.keys };
    const root = await makeRoot();
    const until = async (notAfter: number, { committeeList }: TrustBundle) => {
      const cross = await makeCrossCertificate(root, certified, { notBefore: NOW, notAfter });
      return encodeBundle({ root, crossCertificates: [cross], committeeList });
    };
    const [last, old] = [await until(NOW + 10, decodeBundle(later)), await until(NOW + 99, decodeBundle(earlier))];
    expect(codeOfCall(() => next(last, old, { rootFingerprint: sha256(root), now: NOW + 11 }))).to.equal("expired");
    await mesh.world.replace(await testRoot("second", 40));
    const { committeeList } = decodeBundle(earlier);
    expect(next(later, changed(await mesh.bundle(), { committeeList })).isNew).to.equal(false);
  });

  it("follows a bundle that is pinned to a root which the last one does not have yet", async () => {
    const [last, second] = [await mesh.bundle(), await testRoot("second", 40)];
    await mesh.world.replace(second);
    expect(next(last, await mesh.bundle(), { rootFingerprint: sha256(second.certificate) }).isNew).to.equal(true);
  });

  it("keeps its root history if a mirror removes it, or serves an earlier one with new group keys", async () => {
    const second = await testRoot("second", 40);
    const pins = { rootFingerprint: sha256(second.certificate) };
    const earlier = decodeBundle(await mesh.world.replace(second)).rootHistory;
    await mesh.world.certify();
    const last = await mesh.bundle();
    await mesh.rekey({ isCertified: false });
    for (const changes of [{ root: second.certificate, rootHistory: undefined }, { rootHistory: earlier }]) {
      const kept = next(last, changed(await mesh.bundle(), changes), pins);
      const honest = await mesh.bundle();
      expect(next(kept, honest, pins).bundle).to.equal(honest);
      expect(kept.bundle).to.equal(last);
    }
  });

  it("lets a recovery drop a root history that a thief of the group keys has invented", async () => {
    const [{ world }, invented] = [mesh, await testRoot("invented", 5)];
    const forged = await world.forge([step(invented, world.first)], world.first, group(1), [group(1)], [], invented);
    const recovered = await mesh.recover();
    expect(next(forged, await mesh.bundle(), { recovered }).trust.generation).to.equal(2);
  });

  it("lets a new root correct the revocation list that a stolen one has named", async () => {
    const wrong = await crossWith(mesh.world.first, { keys: mesh.group.keys, revocationList: seed("other").slice(12) });
    const last = changed(await mesh.bundle(), { crossCertificates: [wrong] });
    await mesh.world.replace(await testRoot("second", 40), 0);
    expect(next(last, await mesh.bundle()).trust.revocationList).to.deep.equal(facts.revocationList);
  });

  it("lets no new root name another revocation list than the pinned one", async () => {
    const [last, second] = [await mesh.bundle(), await testRoot("second", 40)];
    await mesh.world.replace(second, 0);
    const wrong = await crossWith(second, { keys: mesh.group.keys, revocationList: seed("other").slice(12) });
    const offered = changed(await mesh.bundle(), { crossCertificates: [wrong] });
    expect(codeOfCall(() => next(last, offered, { revocationList: facts.revocationList }))).to.equal("wrong-mesh");
  });

  it("ends a transition period from the stolen keys when the owner confirms the recovery", async () => {
    const [last, recovered] = [await mesh.bundle(), await mesh.recover()];
    const linked = changed(await mesh.bundle(), { successions: [link(group(1), group(2))] });
    for (const before of [last, next(last, linked)]) {
      const { bundle, trust } = next(before, linked, { recovered });
      expect([trust.generation, trust.former, next(bundle, bundle).trust.former]).to.deep.equal([
        2,
        undefined,
        undefined,
      ]);
    }
  });

  it("does not return to recovered keys that a re-key has retired since", async () => {
    const [first, recovered] = [await mesh.bundle(), await mesh.recover()];
    const retired = await mesh.bundle();
    await mesh.rekey();
    const last = next(first, await mesh.bundle(), { recovered });
    expect(codeOfCall(() => next(last, retired, { recovered }))).to.equal("generation-old");
  });

  it("refuses a first bundle that lacks the confirmed certificate", async () => {
    const bundle = await mesh.bundle();
    expect(codeOfCall(() => next(undefined, bundle, { recovered: seed("other") }))).to.equal("wrong-mesh");
    expect(next(undefined, bundle, { recovered: fingerprintIn(bundle) }).isNew).to.equal(true);
  });
});
