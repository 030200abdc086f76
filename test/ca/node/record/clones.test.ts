/** The warning of two keys that keep renewing, over the records of four members. */
import { expect } from "chai";

import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { isNote } from "../../../../src/ca/record/entries.js";
import { NO_RECORD, standingOf, withCloneWarning } from "../../../../src/fleet/answers/device-state.js";
import { clonesIn } from "../../../../src/fleet/fleet-record.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { NOW, RecordMesh } from "./record-mesh.js";
import { type Signed, type Signing, fingerprint, signAt } from "./signed.js";

describe("two keys of one device", () => {
  let mesh: RecordMesh;
  let [index, time] = [0, 0];
  before(async () => void (mesh = await RecordMesh.found(6)));
  beforeEach(() => void ([index, time] = [index + 1, NOW - 5_000]));
  after(removeScratchFolders);

  const enrol = (key: number, more: Signing = {}) => signAt(mesh, (time += 10), { index, key, ...more });
  const renew = (renews: Signed, key: number, more: Signing = {}) => enrol(key, { renews, ...more });

  /** Returns the keys in the warning, on which the device's report and the fleet's list have to agree. */
  async function warning(): Promise<readonly string[] | undefined> {
    const record = mesh.record();
    const own = clonesIn((await record.certificatesOf(index)).items).get(index);
    const listed = [];
    for await (const { clones } of record.lastCertificates()) if (clones?.has(index)) listed.push(clones.get(index));
    expect(listed).to.deep.equal(own === undefined ? [] : [own]);
    return own?.keys;
  }

  /** Lets two holders of a certificate renew in turn. @param keys those of each round */
  async function inTurn(first: Signed, keys: readonly (readonly [number, number])[], more: Signing = {}) {
    let [a, b] = [first, first];
    for (const [one, other] of keys) [a, b] = [await renew(a, one, more), await renew(b, other, more)];
  }
  const OWN_KEYS = [
    [2, 3],
    [2, 3],
  ] as const;

  it("warns once each copy has renewed a key of its own", async () => {
    const first = await enrol(1);
    const [a, b] = [await renew(first, 2), await renew(first, 3)];
    await renew(a, 2);
    expect(await warning(), "like a lost answer").to.equal(undefined);
    await renew(b, 3);
    expect(await warning()).to.deep.equal([2, 3].map(fingerprint));
  });

  it("warns of copies that change their keys each time, also within the same second", async () => {
    let [a, b] = Array<Signed>(2).fill(await enrol(1)) as [Signed, Signed];
    for (const key of [2, 4]) {
      a = await renew(a, key);
      b = await signAt(mesh, time, { renews: b, key: key + 1 });
    }
    expect(await warning()).to.have.members([2, 3].map(fingerprint));
  });

  it("warns of a former key that goes on after a new enrolment, however seldom", async () => {
    const former = await renew(await enrol(1), 1);
    let current = await renew(await enrol(2), 2);
    await renew(former, 1);
    for (let i = 0; i < 6; i++) current = await renew(current, 2);
    expect(await warning()).to.deep.equal([1, 2].map(fingerprint));
  });

  it("does not warn of a device that changes its key each time, and loses every other answer", async () => {
    let current = await enrol(1);
    for (let key = 2; key < 12; key += 2) {
      await renew(current, key);
      current = await renew(current, key + 1);
    }
    expect(await warning()).to.equal(undefined);
  });

  it("does not warn of a device that enrols again and changes over late, or is restored from a backup", async () => {
    const old = await renew(await renew(await enrol(1), 2), 3);
    const enrolled = await enrol(4);
    await renew(old, 3);
    const saved = await renew(enrolled, 5);
    await renew(await renew(await renew(saved, 6), 7), 8);
    await renew(await renew(await renew(saved, 9), 10), 11);
    expect(await warning()).to.equal(undefined);
  });

  it("does not warn when a member delays a request until after the device's retry", async () => {
    const first = await renew(await enrol(1), 2);
    const second = await renew(first, 3);
    await renew(first, 4);
    await renew(second, 5);
    expect(await warning()).to.equal(undefined);
  });

  it("does not warn of two certificates for one key", async () => {
    await inTurn(
      await enrol(1),
      Array.from({ length: 3 }, () => [2, 2] as const),
    );
    expect(await warning()).to.equal(undefined);
  });

  for (const [way, markers, isWarned] of [
    ["est", [1, 2, 3], false],
    ["est", [1], true],
    ["own", [1, 2, 3], true],
  ] as const) {
    it(`${isWarned ? "warns" : "does not warn"} if ${markers.length} members report twins of one key of protocol ${way}`, async () => {
      let [a, b] = [await enrol(1, { way }), await enrol(2, { way })];
      for (let i = 0; i < 3; i++) {
        [a, b] = [await renew(a, 1, { way }), await renew(b, 2, { way })];
        for (const one of markers) mesh.at(one).issued.certificates.mark(index, { ...b, way: "twin" });
      }
      await Promise.all(markers.map((one) => mesh.at(one).issued.store.write(() => undefined)));
      expect((await warning()) !== undefined).to.equal(isWarned);
    });
  }

  it("does not warn of renewals that one member has invented", async () => {
    const first = await enrol(1);
    await inTurn(first, OWN_KEYS, { signers: [1] });
    expect(await warning()).to.equal(undefined);
  });

  const REPLAYED = { way: "est", isFresh: false } as const;

  async function advice() {
    const clone = clonesIn((await mesh.record().certificatesOf(index)).items).get(index);
    return { ...clone, ...withCloneWarning(standingOf(undefined, NO_RECORD, time), clone, index, time).clone };
  }

  it("does not advise a revocation for renewals that one member can have replayed", async () => {
    const first = await enrol(1);
    const [own, replayed] = [await renew(first, 2), await renew(first, 1, REPLAYED)];
    await renew(own, 2);
    await renew(replayed, 1, REPLAYED);
    const { mayBeReplay, remedy } = await advice();
    expect(mayBeReplay).to.equal(true);
    expect(remedy)
      .to.match(/^Do not revoke/)
      .and.not.contain("fleet replace");
  });

  it("does not let later replays cast doubt on a proven clone", async () => {
    const first = await enrol(1);
    await inTurn(first, OWN_KEYS);
    const { until = 0, ...proven } = await advice();
    await inTurn(first, OWN_KEYS, REPLAYED);
    expect(proven.remedy).to.contain("fleet replace");
    expect(await advice()).to.deep.equal({ ...proven, until: until + 40 });
  });

  it("warns although one signer hides the renewals, and still after a rotation", async () => {
    await inTurn(await enrol(1), OWN_KEYS, { signers: [2, 3] });
    expect(await warning()).to.deep.equal([2, 3].map(fingerprint));
    await mesh.rotate([1, 4, 5, 6]);
    await mesh.settled([1, 4, 5, 6]);
    const { answer } = mesh.at(1);
    mesh.at(1).answer = (path, ...rest) =>
      path === CA_PATH.issued ? Promise.reject(new Error("no")) : answer(path, ...rest);
    expect(await warning()).to.deep.equal([2, 3].map(fingerprint));
  });

  it("leaves the details of other devices out of the fleet's list", async () => {
    await renew(await enrol(1, { signers: [4] }), 2, { signers: [4] });
    const { certificates } = mesh.at(4).issued;
    expect(certificates.page({ from: index, to: index + 1 }, 0).entries.filter(isNote)).to.have.length(2);
    expect(certificates.last({ from: index, to: index + 1 }).entries.map(isNote)).to.deep.equal([false, false]);
  });
});
