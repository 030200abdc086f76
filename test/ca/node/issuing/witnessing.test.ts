/** A registrar counts the certificates that a quorum signed, and no request that fewer approved. */
import { setImmediate as nextTurn } from "node:timers/promises";

import { expect } from "chai";

import { revocationsIn } from "../../../../src/ca/record/notes.js";
import { ValidatorsRecord } from "../../../../src/fleet/answers/validators-record.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { NOW, RecordMesh, down, until } from "../record/record-mesh.js";

const recordOf = (mesh: RecordMesh): ValidatorsRecord =>
  new ValidatorsRecord({ fleets: [{ fleetId: 1n }], longestFromPeriod: () => 0 } as never, () => mesh.record());

/** Returns the number of device 7's newest certificate in `fleet show` and in lists, and whether a request is reported. */
async function newest(mesh: RecordMesh): Promise<unknown[]> {
  const record = recordOf(mesh);
  const views = [await record.read(1, 7), await record.read(1)];
  const numbers = views.map((devices) => (devices.get(7)?.certificates[0]?.notBefore ?? 0) - NOW);
  return [...numbers, record.warnings().some((text) => text.includes("is not counted"))];
}

describe("a request that too few members signed", () => {
  afterEach(removeScratchFolders);

  it("is no renewal whichever member is away, while a real certificate still counts", async () => {
    const mesh = await RecordMesh.found();
    await mesh.sign([1, 2, 3], 7);
    for (const k of [1, 2, 3]) await mesh.sign([1, 2], 7, k);
    expect(await newest(mesh)).to.deep.equal([0, 0, true]);
    await mesh.time.advance(30_000);
    await until(() => mesh.at(4).issued.certificates.ofDevice(7).length > 0);
    for (const number of [1, 2, 3, 4]) {
      const { answer } = mesh.at(number);
      mesh.at(number).answer = down;
      expect(await newest(mesh), `without ${number}`).to.deep.equal([0, 0, number > 2]);
      mesh.at(number).answer = answer;
    }
  });

  it("is named by a list, since it looks like a renewal that one signer hides", async () => {
    const mesh = await RecordMesh.found();
    await mesh.sign([1, 2, 3], 7);
    await mesh.sign([1, 2], 7, 1);
    const record = recordOf(mesh);
    await record.read(1);
    expect(record.warnings().join()).to.contain("the last request of device 7 is not counted");
  });

  it("is not confused with a certificate whose signers are away one after the other", async () => {
    const mesh = await RecordMesh.found();
    await mesh.sign([1, 2, 3], 7);
    const { answer } = mesh.at(1);
    let readings = 0;
    mesh.at(1).answer = (path, body, reader) => {
      if (reader === mesh.at(4).account) readings++;
      return (readings <= 10 ? down : answer)(path, body, reader);
    };
    for (const isOver = () => readings > 12; !isOver(); await nextTurn()) await mesh.time.advance(30_000);
    mesh.at(2).answer = down;
    expect(await newest(mesh)).to.deep.equal([0, 0, false]);
  });

  it("for a revocation is not copied, unlike the note of a revoked certificate", async () => {
    const mesh = await RecordMesh.found();
    for (const { issued } of [mesh.at(1), mesh.at(2)]) {
      for (const kind of ["device", "certificate"] as const)
        issued.certificates.noteRevocation({ kind, index: 7, time: NOW, subject: "1".repeat(32) });
      await issued.store.write(() => undefined);
    }
    const copied = () => revocationsIn(mesh.at(4).issued.certificates.page({ from: 7, to: 8 }, 0).entries);
    await mesh.time.advance(30_000);
    await until(() => copied().length > 0);
    expect(copied().map(({ kind }) => kind)).to.deep.equal(["certificate"]);
  });

  it("does not become one by handovers, but when it is repeated and signed", async () => {
    const mesh = await RecordMesh.found(8);
    await mesh.sign([1, 2, 3], 7);
    await mesh.sign([1, 2], 7, 1);
    for (const committee of [
      [1, 2, 3, 5],
      [5, 6, 7, 8],
    ]) {
      await mesh.rotate(committee);
      await mesh.settled(committee);
      expect(await newest(mesh)).to.deep.equal([0, 0, true]);
    }
    await mesh.sign([5, 6, 7], 7, 1);
    expect(await newest(mesh)).to.deep.equal([1, 1, false]);
  });
});
