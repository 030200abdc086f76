/** A member whose database is damaged gets its records back from the others, and signs no serial twice. */
import { mkdir, readFile, rm, truncate, writeFile } from "node:fs/promises";
import { dirname } from "node:path";

import { expect } from "chai";

import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { createCrossCertificate } from "../../../../src/base/encoding/x509/x509-root.js";
import { openJournal } from "../../../../src/base/runtime/journal.js";
import { periodAt, spanOf } from "../../../../src/ca/core/periods.js";
import { crlTimesOf } from "../../../../src/ca/node/issuing/fleet-periods.js";
import { bytesOf, claimEntry } from "../../../../src/ca/record/entries.js";
import { encodeHandoverRequest } from "../../../../src/ca/record/pages.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { facts } from "../../core/fixtures.js";
import { madeRoot } from "../../../issuer/core/made-chain.js";
import { NOW, PERIOD, RecordMesh, down } from "../record/record-mesh.js";

const SERIAL = { index: 7, period: PERIOD, k: 0 };
const cut = (path: string): Promise<void> => truncate(path, 10_000);
async function emptyFolder(path: string): Promise<void> {
  await rm(dirname(path), { recursive: true });
  await mkdir(dirname(path));
}
const DAMAGES: Readonly<Record<string, (path: string) => Promise<void>>> = {
  truncated: cut,
  emptied: (path) => truncate(path, 0),
  deleted: (path) => rm(path),
  "deleted with its folder": (path) => rm(dirname(path), { recursive: true }),
  "deleted with all files of its folder": emptyFolder,
  "overwritten in its header": async (path) => writeFile(path, (await readFile(path)).fill(7, 0, 100)),
  "overwritten in one page": async (path) => writeFile(path, (await readFile(path)).fill(7, 4_096, 8_192)),
};

async function meshWithCertificate(count?: number): Promise<RecordMesh> {
  const mesh = await RecordMesh.found(count);
  await mesh.sign([1, 2, 3], SERIAL.index);
  return mesh;
}

async function expectRemembered(mesh: RecordMesh, numbers: readonly number[]): Promise<void> {
  await mesh.settled(numbers, true);
  for (const { inheritance, issued } of numbers.map((number) => mesh.at(number))) {
    await inheritance.learn(SERIAL);
    expect(await codeOf(issued.claim(SERIAL, Uint8Array.of(1)))).to.equal("serial-taken");
    expect(issued.certificates.ofDevice(SERIAL.index)).not.to.deep.equal([]);
  }
}

describe("a member's database of certificates", () => {
  afterEach(removeScratchFolders);

  for (const [name, damage] of Object.entries(DAMAGES)) {
    it(`is rebuilt if it was ${name}`, async () => {
      const mesh = await meshWithCertificate();
      await mesh.restart(2, damage);
      await expectRemembered(mesh, [2]);
      expect(mesh.at(2).issued.state.lostAt).to.equal(NOW);
    });
  }

  it("is rebuilt with the report of a restored member, once that member has taken over the records", async () => {
    const mesh = await meshWithCertificate();
    const { answer } = mesh.at(1);
    mesh.at(1).answer = down;
    mesh.at(4).status.isDisputed = true;
    await mesh.rotate([1, 2, 3, 4]);
    const request = encodeHandoverRequest({ ceremony: 2, table: "claims", since: 0, from: 0, to: 8 });
    const report = () => codeOf(() => mesh.at(4).inheritance.answerRange(request, mesh.at(2).account));
    expect(await report()).to.equal("place-in-doubt");
    mesh.at(1).answer = answer;
    await mesh.settled([1, 2, 3, 4], true);
    expect(await report()).to.equal("done");
    await mesh.restart(2, cut);
    await expectRemembered(mesh, [2]);
  });

  it("keeps the journal of an earlier version whose migration found the disk full", async () => {
    const mesh = await RecordMesh.found();
    await mesh.restart(2, async (path) => {
      await emptyFolder(path);
      const journal = await openJournal(dirname(path));
      await journal.append(bytesOf(claimEntry({ ...SERIAL, digest: new Uint8Array(32) })));
      await journal.close();
      await writeFile(path, "");
    });
    expect(mesh.at(2).issued.nextSerial(SERIAL.index, PERIOD)).to.equal(1);
  });

  it("allows no signature until enough others have answered, also after a restart, and takes nothing from one liar", async () => {
    const mesh = await meshWithCertificate();
    await mesh.sign([4], 8);
    const { answer } = mesh.at(1);
    mesh.at(1).answer = down;
    await mesh.restart(2, cut);
    await mesh.restart(2);
    await mesh.time.advance(60_000);
    expect(await codeOf(mesh.at(2).inheritance.learn(SERIAL))).to.equal("counters-pending");
    await mesh.at(2).inheritance.learn({ ...SERIAL, period: PERIOD + 1 });
    expect(mesh.at(2).inheritance.warning).to.contain("rebuilding");
    mesh.at(1).answer = answer;
    await expectRemembered(mesh, [2]);
    expect(mesh.at(2).issued.nextSerial(8, PERIOD)).to.equal(0);
    expect(mesh.at(2).inheritance.warning).to.equal(undefined);
  });

  it("allows no signature in the long period of the loss either, until it has the serials of that period", async () => {
    const mesh = await RecordMesh.found();
    const { certificate: root, sign } = await madeRoot(1, NOW);
    const cross = await createCrossCertificate({ ...root, root: root.encoded, facts, secondListFormat: true, sign });
    const policy = { maximumLifetime: 365 * 86_400, quota: 4 };
    const times = crlTimesOf(
      Object.assign(mesh.at(2).status.projection, {
        certifications: new Map([[1n, [toHex0x(cross)]]]),
        fleets: new Map([[1n, { policy }]]),
        batchOf: () => ({ fleetId: 1n }),
      }),
    );
    const span = spanOf(policy, times);
    const serial = { ...SERIAL, period: periodAt(NOW, times, span) };
    expect(serial.period).to.be.above(PERIOD + 1);
    for (const number of [1, 2, 3]) await mesh.at(number).issued.claim(serial, Uint8Array.of(0));
    const { answer } = mesh.at(1);
    mesh.at(1).answer = down;
    await mesh.restart(2, cut);
    const { inheritance, issued } = mesh.at(2);
    expect(await codeOf(inheritance.learn(serial))).to.equal("counters-pending");
    await inheritance.learn({ ...serial, period: serial.period + span });
    mesh.at(1).answer = answer;
    await mesh.settled([2], true);
    await inheritance.learn(serial);
    expect(await codeOf(issued.claim(serial, Uint8Array.of(1)))).to.equal("serial-taken");
  });

  it("is rebuilt at two members at once, across a rotation that replaces the last signer", async () => {
    const mesh = await meshWithCertificate(5);
    const { answer } = mesh.at(1);
    mesh.at(1).answer = down;
    for (const number of [2, 3]) await mesh.restart(number, cut);
    await mesh.rotate([2, 3, 4, 5]);
    mesh.at(1).answer = answer;
    await expectRemembered(mesh, [2, 3, 4, 5]);
  });
});
