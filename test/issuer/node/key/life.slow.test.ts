import { expect } from "chai";

import { encodeEcdsaRequest } from "../../../../src/base/crypto/ecdsa/messages.js";
import { ISSUER_KEY_PATH } from "../../../../src/issuer/core/key-messages.js";
import { publicKeyOfRecord, verifyIssuerRecord } from "../../../../src/issuer/core/record.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { LATE_SECONDS, LONGEST_PAUSE, YIELD_SECONDS } from "../../../../src/issuer/node/key/key-keeper.js";
import type { Committee } from "../../../../src/committee/node/office/committee.js";
import { codeOf } from "../../../errors.js";
import { DAY, EXTERNAL_AAD, KeyMesh, keyMeshes, lost, newest, shareFiles } from "./key-mesh.js";

describe("the life of a key of the P-256 issuer", () => {
  const open = keyMeshes();

  it("begins with one key generation, whose record the swarm signs; each member signs once it is certified", async () => {
    const mesh = await open(KeyMesh.start());
    expect(mesh.at(1).states).to.deep.equal(["generating"]);
    await mesh.run(30);
    expect(shareFiles(mesh)).to.deep.equal([1, 1, 1, 1]);
    const record = newest(mesh.at(1));
    for (const member of mesh.office) expect(member.records()).to.deep.equal([record]);
    const trust = { ...(mesh.at(1).status.committee as Committee), externalAad: EXTERNAL_AAD };
    verifyIssuerRecord(record, trust, blstBls);
    expect(() => verifyIssuerRecord(record, { ...trust, externalAad: new Uint8Array(32) }, blstBls)).to.throw(
      "not signed",
    );
    expect(mesh.at(1).states).to.deep.equal(["uncertified"]);
    mesh.certify(record);
    for (const member of mesh.office) expect(await member.sign()).to.equal(1);
    await mesh.run(1);
    expect(await mesh.at(1).metric('swarmkeep_issuer_keys_count{state="ready"}')).to.equal(1);
    expect(await mesh.at(1).metric('swarmkeep_issuer_signatures_total{result="signed"}')).to.equal(1);
  });

  it("waits with its own proposal while another one goes on, for a limited time", async () => {
    const mesh = await open(KeyMesh.start());
    await Promise.all(mesh.office.map(({ keys }) => keys.advance()));
    const step = `${ISSUER_KEY_PATH.step}/${mesh.epoch}`;
    const proposeFor = async (seconds: number): Promise<void> => {
      for (let i = 0; i < seconds; i++) {
        for (const id of [1, 2, 3, 4]) {
          await mesh.deliver((id % 4) + 1, id, step, encodeEcdsaRequest("termKey", {}));
        }
        await mesh.run(1);
      }
    };
    await proposeFor(YIELD_SECONDS.atMost);
    expect(shareFiles(mesh)).to.deep.equal([0, 0, 0, 0]);
    await proposeFor(3);
    expect(shareFiles(mesh)).to.deep.equal([1, 1, 1, 1]);
  });

  it("sends nothing while all members have their shares", async () => {
    const mesh = await open(KeyMesh.certified(5));
    let requests = 0;
    mesh.link = (_, deliver) => (requests++, deliver());
    await mesh.run(DAY, 3_600);
    expect(requests).to.equal(0);
  });

  it("passes to other members and another size; old shares and term keys stay until the probation is over", async () => {
    const mesh = await open(KeyMesh.certified(11));
    mesh.rotate([5, 6, 7, 8, 9, 10, 11]);
    expect(await codeOf(mesh.at(5).sign())).to.equal("issuer-key-pending");
    await mesh.untilHeld();
    await mesh.at(11).sign();
    await mesh.run(60);
    expect(shareFiles(mesh)).to.deep.equal(Array(11).fill(1));
    expect(mesh.at(1).keys.status()).to.deep.include({ oldShares: 1 });
    expect(mesh.at(1).keys.termKeys()).to.deep.equal([1]);
    expect(await codeOf(mesh.at(1).sign())).to.equal("not-in-office");
    mesh.passProbation();
    await mesh.run(1);
    expect(shareFiles(mesh)).to.deep.equal([0, 0, 0, 0, 1, 1, 1, 1, 1, 1, 1]);
    expect(mesh.at(1).keys.termKeys()).to.deep.equal([]);
    expect(
      mesh
        .at(1)
        .records()
        .map(({ epoch }) => epoch),
    ).to.deep.equal([2]);
    mesh.rotate([1, 2, 3, 11]);
    await mesh.untilHeld();
    await mesh.at(2).sign();
  });

  it("passes on before the root has certified it", async () => {
    const mesh = await open(KeyMesh.start(8));
    await mesh.untilHeld();
    const record = newest(mesh.at(1));
    mesh.rotate([5, 6, 7, 8]);
    await mesh.untilHeld();
    expect(publicKeyOfRecord(newest(mesh.at(5)))).to.deep.equal(publicKeyOfRecord(record));
    mesh.certify(record);
    await mesh.at(5).sign();
  });

  it("is repaired for a member that was away", async () => {
    const mesh = await open(KeyMesh.certified(5));
    await mesh.at(5).kill();
    mesh.rotate([2, 3, 4, 5]);
    await mesh.untilHeld();
    await mesh.at(2).sign();
    await mesh.at(5).start();
    await mesh.untilHeld();
    await mesh.at(3).kill();
    for (const id of [2, 4, 5]) await mesh.at(id).sign();
  });

  it("skips a committee that never got it, and warns until then", async () => {
    const mesh = await open(KeyMesh.certified(8));
    for (const id of [1, 2, 3]) await mesh.at(id).kill();
    mesh.rotate([5, 6, 7, 8]);
    mesh.passProbation();
    await mesh.run(LATE_SECONDS - 10, 10);
    expect(mesh.at(5).keys.status().warnings).to.deep.equal([]);
    await mesh.run(30, 10);
    expect(mesh.at(5).keys.status().warnings.join()).to.include("no share of P-256 issuer 1");
    mesh.rotate([8, 7, 6, 5]);
    mesh.passProbation();
    await mesh.run(6 * DAY, DAY);
    await mesh.at(1).start();
    await mesh.run(2 * LONGEST_PAUSE, 20);
    await mesh.at(5).sign();
    expect(mesh.at(5).keys.status().warnings).to.deep.equal([]);
    expect([mesh.at(1).shareFiles, mesh.at(4).shareFiles]).to.deep.equal([0, 0]);
  });

  it("overlaps with the next key: both pass on and sign, until the first leaves the chain", async () => {
    const mesh = await open(KeyMesh.certified(6));
    mesh.want();
    await mesh.untilHeld();
    expect(await mesh.at(1).sign()).to.equal(1);
    mesh.certify(newest(mesh.at(1), 2), mesh.now + 600);
    mesh.rotate([3, 4, 5, 6]);
    mesh.passProbation();
    await mesh.run(30);
    const member = mesh.at(6);
    expect(member.keys.usable().map(({ number }) => number)).to.deep.equal([1, 2]);
    expect([await member.sign(), await member.sign(2)]).to.deep.equal([1, 2]);
    await mesh.run(600, 600);
    expect([await member.sign(), await member.sign(1)]).to.deep.equal([2, 1]);
    expect(shareFiles(mesh)).to.deep.equal([0, 0, 2, 2, 2, 2]);
    mesh.chain = { ...mesh.chain, issuers: mesh.chain.issuers.slice(1) };
    await mesh.run(1);
    expect(shareFiles(mesh)).to.deep.equal([0, 0, 1, 1, 1, 1]);
    expect([await member.sign(), await codeOf(member.sign(1))]).to.deep.equal([2, "issuer-uncertified"]);
  });

  it("ends with its certificate by the ledger's time, and not by a wrong clock", async () => {
    const mesh = await open();
    const start = mesh.clock.now();
    for (const member of mesh.office) member.isBehind = true;
    await mesh.run(91 * DAY, 91 * DAY);
    expect(await codeOf(mesh.at(1).sign())).to.equal("issuer-uncertified");
    mesh.clock.set(start);
    await mesh.at(1).sign();
    for (const member of mesh.office) member.isBehind = false;
    await mesh.run(91 * DAY, 91 * DAY);
    expect(shareFiles(mesh)).to.deep.equal([0, 0, 0, 0]);
  });

  it("is not erased by a validator whose chain is older than its files", async () => {
    const mesh = await open();
    const older = mesh.chain;
    mesh.want();
    await mesh.untilHeld();
    mesh.at(1).chain = older;
    await mesh.run(5);
    expect(mesh.at(1).shareFiles).to.equal(2);
  });

  for (const [name, ids] of [
    ["re-key", [1, 2, 3, 4]],
    ["recovery", [3, 4, 5, 6]],
  ] as const) {
    it(`ends with a ${name}, after which only a new number gets a key`, async () => {
      const mesh = await open(KeyMesh.certified(6));
      mesh.replaceKeys(ids);
      await mesh.run(30);
      expect(shareFiles(mesh)).to.deep.equal([0, 0, 0, 0, 0, 0]);
      expect(mesh.at(3).keys.termKeys()).to.deep.equal([]);
      expect(mesh.at(3).states).to.deep.equal(["lost"]);
      expect(mesh.at(3).keys.status().warnings.join()).to.include("mesh issuer renew");
      expect(await codeOf(mesh.at(3).sign())).to.equal("issuer-uncertified");
      mesh.want();
      await mesh.untilHeld();
      mesh.certify(newest(mesh.at(3), 2));
      expect(await mesh.at(3).sign()).to.equal(2);
      expect(mesh.at(3).keys.status().warnings).to.deep.equal([]);
    });
  }

  it("goes on through a move to other contracts, which starts no deadline", async () => {
    const mesh = await open();
    mesh.move();
    await mesh.run(8 * DAY, DAY);
    await mesh.at(1).sign();
    expect(shareFiles(mesh)).to.deep.equal([1, 1, 1, 1]);
    mesh.rotate([4, 3, 2, 1]);
    await mesh.untilHeld();
    await mesh.at(1).sign();
  });

  it("never begins with open admission, and ends with a move to it", async () => {
    const refusing = await open(KeyMesh.start(4, 4, 1n));
    await refusing.run(30);
    const moved = await open();
    moved.move(1n);
    await moved.run(1);
    for (const mesh of [refusing, moved]) {
      expect(shareFiles(mesh)).to.deep.equal([0, 0, 0, 0]);
      expect(await codeOf(mesh.at(1).sign())).to.equal("issuer-open-admission");
      expect(await codeOf(mesh.deliver(1, 2, "/v1/issuer/step/1", Uint8Array.of(0)))).to.equal("issuer-open-admission");
      expect(mesh.at(1).keys.status().warnings.join()).to.include("f + 1");
    }
  });

  it("generates and hands over the issuer key without a member that never answers", async () => {
    const mesh = await open(KeyMesh.start(5));
    await mesh.at(2).kill();
    mesh.link = ({ to }, deliver) => (to === 2 ? lost() : deliver());
    await mesh.untilHeld();
    mesh.certify(newest(mesh.at(1)));
    mesh.rotate([2, 3, 4, 5]);
    await mesh.untilHeld();
    await mesh.at(5).sign();
    expect(await mesh.at(5).metric('swarmkeep_issuer_faults_total{kind="proven"}')).to.equal(0);
  });

  it("is not used by a process that may not sign, also between the two rounds", async () => {
    const mesh = await open();
    await mesh.at(4).kill();
    const { status } = mesh.at(2);
    mesh.link = ({ kind, to }, deliver) => {
      if (kind === "sign" && to === 2) status.doubts = () => "another process has the lease";
      return deliver();
    };
    expect(await codeOf(mesh.at(1).sign())).to.equal("issuer-signing-failed");
    expect(await codeOf(mesh.at(2).sign())).to.equal("place-in-doubt");
    mesh.link = (_, deliver) => deliver();
    mesh.want();
    await mesh.run(30);
    expect(mesh.at(1).records(2)).to.deep.equal([]);
    status.doubts = () => undefined;
    await mesh.at(1).sign();
    status.silence = "the ledger is away";
    expect(await codeOf(mesh.at(1).sign())).to.equal("issuer-signing-failed");
  });
});
