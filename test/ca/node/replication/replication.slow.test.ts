/** Records in single situations: handovers, restores, and the files of earlier versions. */
import { existsSync } from "node:fs";
import { mkdir, readFile, readdir, rm, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";

import { expect } from "chai";
import { Wallet } from "ethers";

import { takeLock } from "../../../../src/base/runtime/lock.js";
import { refused } from "../../../../src/base/statements/errors.js";
import { encodeCodeUse } from "../../../../src/est/core/code-use.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { CodeUses, HANDOVER_RETRY_SECONDS } from "../../../../src/est/node/code-uses.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { NOW } from "../../core/fixtures.js";
import { closeCodes, databaseOf, openCodes, recordsOf } from "../../../est/node/code-stores.js";
import { BASE, FLEET, codesMessage, hostNamesMessage, plainRequest } from "../../../est/node/est-world.js";
import { KIND_NAMES, type TestRecord, acknowledged, codeFor, judge, missing } from "./record-kinds.js";
import { RecordMesh, away, holder } from "./record-mesh.js";
import { withoutDiskSynchronisation } from "../../../savings.js";

const FIRST = [1, 2, 3, 4];
const SECOND = [5, 6, 7, 8];
const THIRD = [9, 10, 11, 12];

describe("replication of records", () => {
  let mesh: RecordMesh;
  withoutDiskSynchronisation();
  beforeEach(async () => void (mesh = await RecordMesh.found(FIRST)));
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  async function oneOfEach(by: readonly number[], kinds = KIND_NAMES, version = 1): Promise<TestRecord[]> {
    const records = [];
    for (const kind of kinds) records.push(await acknowledged(mesh, kind, version, by));
    return records;
  }
  const readyOf = () => mesh.committee.filter((number) => mesh.at(number).isReady);
  const cutOff = (...numbers: readonly number[]) => {
    mesh.network = ({ to, answer }) => (numbers.includes(to) ? Promise.reject(away()) : answer());
  };
  const SIGNED = KIND_NAMES.filter((kind) => kind !== "use");

  describe("within a term", () => {
    it("reaches a member and a candidate within a minute, and then costs one request to each member", async () => {
      await mesh.follow(5);
      const records = await oneOfEach([1, 2, 3], SIGNED);
      expect(await missing(mesh, records, [4, 5])).to.have.length(2 * SIGNED.length);
      await mesh.pass(60);
      expect(await missing(mesh, records)).to.deep.equal([]);
      expect(await missing(mesh, records, [5])).to.deep.equal([]);
      await mesh.pass(60);
      const asked: number[] = [];
      mesh.network = ({ from, to, answer }) => (from === 1 && asked.push(to), answer());
      await mesh.pass(60, 60);
      expect(asked).to.deep.equal([2, 3, 4]);
    });

    it("reads at once on request, and at most once a second", async () => {
      await mesh.pass(2, 2);
      const records = await oneOfEach([1, 2, 3], ["chain", "issuer"]);
      await mesh.at(4).replication.refresh();
      expect(await missing(mesh, records, [4])).to.deep.equal([]);
      let requests = 0;
      mesh.network = ({ answer }) => (requests++, answer());
      for (let tenth = 0; tenth < 10; tenth++) {
        void mesh.at(4).replication.refresh();
        await mesh.pass(0.1);
      }
      expect(requests).to.equal(3);
    });

    it("ends with the same rule in all members if two have the same time", async () => {
      for (const number of FIRST) {
        await mesh.at(number).est.hostNames.take(hostNamesMessage({ allowed: [`a${number}`], dropsOthers: false }));
      }
      await mesh.pass(60);
      expect(new Set(FIRST.map((one) => mesh.at(one).est.hostNames.find(FLEET)?.rule.allowed[0])).size).to.equal(1);
    });

    it("deletes codes and their uses only when both the clock and the ledger are past their expiry", async () => {
      await oneOfEach([1], ["use"]);
      const storedAfter = async (blockTime: number) => {
        mesh.at(1).replication.sweep(blockTime);
        await mesh.pass(0);
        return (await recordsOf(mesh.at(1).est.codes.store)).length + (await recordsOf(mesh.at(1).uses)).length;
      };
      expect(await storedAfter(2 * NOW)).to.equal(2);
      await mesh.pass(8 * 86_400);
      expect([await storedAfter(NOW + 600), await storedAfter(mesh.world.now)]).to.deep.equal([2, 0]);
    });
  });

  describe("at a handover", () => {
    it("waits for n - f previous members, and repeats failed requests", async () => {
      const records = await oneOfEach([1, 2, 3]);
      cutOff(1, 2);
      await mesh.rotate(SECOND);
      const refusal = codeOf(judge(mesh, mesh.at(5), BASE));
      await mesh.pass(100, 10);
      expect([readyOf(), await refusal]).to.deep.equal([[], "counters-pending"]);
      cutOff(1);
      await mesh.pass(2, 2);
      expect(await missing(mesh, records)).to.deep.equal([]);
    });

    it("includes what members acknowledge while they are a block behind", async () => {
      await mesh.rotate(SECOND, FIRST);
      await mesh.pass(20, 4);
      expect(readyOf()).to.deep.equal([]);
      const records = await oneOfEach([1, 2, 3]);
      await mesh.follow(...FIRST);
      expect(await missing(mesh, records)).to.deep.equal([]);
    });

    it("fetches neither expired codes nor their uses from members that still have them", async () => {
      await oneOfEach([1, 2, 3], ["use"]);
      await mesh.pass(8 * 86_400);
      const paths = new Set<string>();
      mesh.network = ({ path, answer }) => (paths.add(path), answer());
      await mesh.rotate(SECOND);
      expect([readyOf(), paths.has(CA_PATH.replicationRecords)]).to.deep.equal([SECOND, false]);
    });

    it("does not take the word of late members that serve without the records", async () => {
      cutOff(...FIRST);
      await mesh.rotate(SECOND, SECOND);
      await mesh.pass(600);
      await mesh.follow(5, 6);
      await mesh.pass(10);
      await mesh.follow(7, 8);
      expect(readyOf()).to.deep.equal([5, 6]);
    });

    it("does not begin its wait again at a further rotation", async () => {
      cutOff(...FIRST);
      for (let term = 0; term < 2; term++) {
        await mesh.rotate(SECOND);
        await mesh.pass(120);
      }
      expect(readyOf()).to.deep.equal(SECOND);
    });

    it("reports that records may be missing until enough previous members have answered", async () => {
      cutOff(1, 2);
      await mesh.rotate(SECOND);
      await mesh.pass(600, 6);
      expect(mesh.at(5).replication.warning).to.include("may be missing");
      cutOff(1);
      await mesh.pass(60);
      expect(mesh.at(5).replication.warning).to.equal(undefined);
    });

    it("goes back to the committee before one that never had the records", async () => {
      const records = await oneOfEach([1, 2, 3]);
      cutOff(...FIRST);
      for (const committee of [SECOND, THIRD]) await mesh.rotate(committee);
      await mesh.pass(20, 4);
      expect(readyOf()).to.deep.equal([]);
      cutOff();
      await mesh.pass(2, 2);
      expect(await missing(mesh, records)).to.deep.equal([]);
    });

    it("serves with a warning before lists expire, and gets the records when one holder returns a day later", async () => {
      const records = await oneOfEach([1, 2, 3]);
      await mesh.stop(...FIRST);
      await mesh.rotate(SECOND);
      await mesh.pass(900 / 4);
      expect(readyOf()).to.deep.equal(SECOND);
      expect(mesh.warnings.join()).to.include("too few members answer");
      await mesh.rotate(THIRD);
      await mesh.pass(86_400, 16);
      await mesh.follow(2);
      await mesh.pass(300);
      expect(await missing(mesh, records)).to.deep.equal([]);
    });
  });

  describe("of one-time codes", () => {
    const give = () => Promise.all(mesh.committee.map((number) => mesh.at(number).est.codes.take(codeFor(BASE))));
    async function enrol(number: number, name: string): Promise<string> {
      const proof = { code: { index: BASE, characters: `code ${BASE}` } };
      return codeOf(mesh.at(number).est.enrol(await plainRequest(holder, name), proof, new AbortController().signal));
    }
    beforeEach(give);

    it("gives one certificate after a rotation, and none after the next, although the code is sent again", async () => {
      await mesh.rotate([1, 2, 5, 6]);
      expect([await enrol(5, "a"), await enrol(1, "b")]).to.deep.equal(["done", "code-used"]);
      await mesh.rotate(THIRD);
      await give();
      expect(await enrol(9, "b")).to.equal("code-used");
      await mesh.pass(HANDOVER_RETRY_SECONDS);
      expect(await enrol(9, "a")).to.equal("code-used");
    });

    it("stays used at a signer that has lost its database", async () => {
      const used = await acknowledged(mesh, "use", 1, [1, 2, 3]);
      await mesh.stop(1);
      await rm(join(mesh.pathOf(1), "issued"), { recursive: true });
      await mesh.follow(1);
      await mesh.at(1).issued.remember({ lostAt: mesh.world.now });
      expect(await missing(mesh, [used], [1])).to.deep.equal([]);
      expect(await enrol(1, "with another code")).to.equal("done");
    });

    for (const [what, harm] of [
      ["damaged", (path: string) => writeFile(path, Buffer.alloc(8_192, 1))],
      ["deleted", (path: string) => rm(dirname(path), { recursive: true })],
    ] as const) {
      it(`stays used at a later member whose database of codes was ${what}`, async () => {
        const used = await acknowledged(mesh, "use", 1, [1, 2, 3]);
        await mesh.rotate(SECOND);
        const { path } = mesh.at(5).est.database;
        await mesh.stop(5);
        await harm(path);
        cutOff(...FIRST, ...SECOND);
        await mesh.follow(5);
        await mesh.stop(5);
        await mesh.follow(5);
        expect(readyOf(), "also after a further restart").to.deep.equal([6, 7, 8]);
        cutOff();
        await mesh.pass(2, 2);
        expect([readyOf(), await missing(mesh, [used], [5])]).to.deep.equal([SECOND, []]);
      });
    }

    it("counts as restored after a downgrade to Swarmkeep 0.6.0, but not after an upgrade from it", async () => {
      const path = join(mesh.pathOf(1), "records-term");
      // 0.6.0 counts as restored unless the second number is the time of the last restore.
      const unknownRestore = /^1 [1-9]\d{0,14}\n$/;
      expect(await readFile(path, "utf8")).to.match(unknownRestore);
      await mesh.stop(1);
      await writeFile(path, "1 0\n");
      cutOff(...FIRST);
      await mesh.follow(1);
      expect(readyOf()).to.include(1);
      expect(await readFile(path, "utf8")).to.match(unknownRestore);
    });

    it("migrates the files of Swarmkeep 0.6.0, also if the first attempt ends halfway", async () => {
      await mesh.stop(1);
      const folder = join(mesh.pathOf(1), "codes");
      await rm(folder, { recursive: true });
      await rm(`${folder}.created`);
      await mkdir(folder);
      const indexes = [BASE + 1, BASE + 2];
      const files = indexes.flatMap((index) => {
        const use = { index, characters: `code ${index}`, request: new Uint8Array(32), term: 0, time: NOW - 600 };
        return [
          [`${index}.code-list.cbor`, codeFor(index)],
          [`${index}.code-use.cbor`, encodeCodeUse(use)],
        ] as const;
      });
      for (const [name, content] of files) await writeFile(join(folder, name), content);
      await writeFile(join(folder, "damaged.code-use.cbor"), "damaged");
      const { projection } = mesh.world.signingStatus;
      const codes = await openCodes(mesh.pathOf(1), projection);
      const opening = CodeUses.open({ database: databaseOf(mesh.pathOf(1)), codes } as never);
      expect(await codeOf(opening).finally(closeCodes)).to.equal("record-damaged");
      await rm(join(folder, "damaged.code-use.cbor"));
      // A power failure can bring deleted files back.
      await writeFile(join(folder, files[0]?.[0] as string), files[0]?.[1] as Uint8Array);
      cutOff(...FIRST);
      await mesh.follow(1);
      for (const index of indexes) expect(await codeOf(judge(mesh, mesh.at(1), index))).to.equal("code-used");
      expect((await readdir(folder)).filter((name) => name.endsWith(".cbor"))).to.deep.equal([]);
      expect(await recordsOf(mesh.at(1).est.codes.store)).to.have.length(2);
    });

    it("deletes the use of a code that four later ones have displaced, and keeps that of an extended code", async () => {
      const { est, uses } = mesh.at(1);
      const upload = (index: number, name: string, days: number) =>
        est.codes.take(codesMessage([[index, name, holder.key]], { expiry: NOW + days * 86_400 }));
      await upload(BASE + 1, `code ${BASE + 1}`, 7);
      for (const index of [BASE, BASE + 1]) await (await judge(mesh, mesh.at(1), index)).claim?.();
      for (const name of ["a", "b", "c", "d"]) await upload(BASE, name, 20);
      await upload(BASE + 1, `code ${BASE + 1}`, 9);
      const usedAt = async (days: number) => {
        for (const store of [est.codes.store, uses]) await store.sweep(NOW + days * 86_400);
        return (await recordsOf(uses)).map(({ index }) => index - BASE);
      };
      expect([await usedAt(0), await usedAt(8), await usedAt(9)]).to.deep.equal([[1], [1], []]);
    });

    it("stays used at a member that has missed its extension and deleted its use", async () => {
      const upload = (days: number) =>
        mesh
          .at(1)
          .est.codes.take(codesMessage([[BASE + 1, `code ${BASE + 1}`, holder.key]], { expiry: NOW + days * 86_400 }));
      const isUsed = async () => (await recordsOf(mesh.at(2).uses)).some(({ index }) => index === BASE + 1);
      await upload(7);
      await (await judge(mesh, mesh.at(1), BASE + 1)).claim?.();
      await mesh.pass(180, 3);
      expect(await isUsed()).to.equal(true);
      await upload(9);
      for (const store of [mesh.at(2).est.codes.store, mesh.at(2).uses]) await store.sweep(NOW + 8 * 86_400);
      expect(await isUsed()).to.equal(false);
      await mesh.pass(60);
      expect(await isUsed()).to.equal(true);
    });

    it("lets the next committee finish a request that the handover interrupted", async () => {
      await (await judge(mesh, mesh.at(1), BASE)).claim?.();
      await mesh.rotate(SECOND);
      expect([await enrol(5, "another"), await enrol(5, "first")]).to.deep.equal(["code-used", "done"]);
    });

    it("leaves a code usable in a term in which only one member has signed for it", async () => {
      await (await judge(mesh, mesh.at(1), BASE)).claim?.();
      await mesh.pass(600);
      expect(await enrol(2, "another")).to.equal("done");
    });

    it("lets a member neither spend a code that it has not seen, nor revive one", async () => {
      const plant = async (number: number, characters: string, term: number) => {
        await mesh.stop(number);
        const use = encodeCodeUse({ index: BASE, characters, request: new Uint8Array(32), term, time: mesh.world.now });
        await writeFile(join(mesh.pathOf(number), "codes", "z.code-use.cbor"), use);
        await mesh.follow(number);
        await mesh.pass(60);
      };
      await plant(4, "a guess", 0);
      expect(await recordsOf(mesh.at(1).uses)).to.deep.equal([]);
      expect(await enrol(1, "a")).to.equal("done");
      await plant(4, `code ${BASE}`, 99);
      await mesh.rotate(SECOND);
      expect(await enrol(5, "b")).to.equal("code-used");
    });

    it("keeps codes of Swarmkeep 0.3.0 valid, and hands one on only with the record of its use", async () => {
      await mesh.stop(...FIRST);
      for (const folder of FIRST.map((number) => join(mesh.pathOf(number), "codes"))) {
        await rm(folder, { recursive: true });
        await rm(`${folder}.created`);
        await mkdir(folder);
        for (const index of [BASE, BASE + 2]) await writeFile(join(folder, `${index}.codes.cbor`), codeFor(index));
      }
      await mesh.follow(...FIRST);
      expect(await enrol(1, "a")).to.equal("done");
      await mesh.rotate(SECOND);
      await give();
      expect([await enrol(5, "b"), await codeOf(judge(mesh, mesh.at(5), BASE + 2))]).to.deep.equal([
        "code-used",
        "wrong-code",
      ]);
    });
  });

  describe("after a restore", () => {
    it("onto an empty disk, fetches what the others have before it serves", async () => {
      await mesh.backUp(1);
      const records = await oneOfEach([1, 2, 3]);
      await mesh.stop(1);
      await mesh.restore(1, false);
      cutOff(2, 3);
      await mesh.follow(1);
      expect(readyOf()).to.deep.equal([2, 3, 4]);
      cutOff();
      await mesh.pass(1);
      expect(await missing(mesh, records, [1])).to.deep.equal([]);
    });

    it("counts for no handover until it has read the others", async () => {
      await mesh.backUp(1);
      await mesh.stop(1, 2);
      await mesh.restore(1, false);
      await mesh.follow(1);
      await mesh.rotate(SECOND);
      await mesh.pass(20, 4);
      expect(readyOf()).to.deep.equal([]);
    });

    it("of all members, keeps the valid records of the replaced folders, also through a second restore", async () => {
      const before = await oneOfEach(FIRST);
      for (const number of FIRST) await mesh.backUp(number);
      const later = await oneOfEach(FIRST, KIND_NAMES, 2);
      await mesh.stop(...FIRST);
      const forged = hostNamesMessage({ allowed: ["*"], dropsOthers: false }, { by: Wallet.createRandom() });
      await writeFile(join(mesh.pathOf(1), "host-names", "forged.host-names.cbor"), forged);
      await writeFile(join(mesh.pathOf(1), "codes", "damaged.code-list.cbor"), "damaged");
      await symlink("unreadable.code-list.cbor", join(mesh.pathOf(1), "codes", "unreadable.code-list.cbor"));
      const inner = await takeLock(join(mesh.pathOf(1), "issued"));
      expect(await codeOf(mesh.restore(1, true).finally(() => inner.release()))).to.equal("folder-locked");
      for (const number of [...FIRST, 1]) await mesh.restore(number, true);
      cutOff(...FIRST);
      await mesh.follow(...FIRST);
      await mesh.pass(10);
      expect(await missing(mesh, [...before, ...later])).to.deep.equal([]);
      expect(mesh.at(1).est.hostNames.find(FLEET)?.rule.allowed).to.deep.equal(["host2"]);
      expect(existsSync(join(mesh.pathOf(1), "carried-records"))).to.equal(false);
    });
  });

  it("counts no answer of members that pose as a version without replication", async () => {
    const records = await oneOfEach([2, 3, 4], ["hostNames"]);
    const absent = refused("not-found", "there is no such route", "Check the path.");
    mesh.network = ({ to, answer }) => ([2, 3, 4].includes(to) ? Promise.reject(absent) : answer());
    await mesh.rotate(SECOND);
    await mesh.pass(2, 2);
    expect(readyOf()).to.deep.equal([]);
    cutOff();
    await mesh.pass(4, 4);
    expect([readyOf(), await missing(mesh, records)]).to.deep.equal([SECOND, []]);
  });
});
