/** Members log attestation records on a ledger that decides between their batches. */
import { readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { getBytes, hexlify } from "ethers";

import { attestationLeaf } from "../../../src/attestation/core/attestation-chain.js";
import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import {
  decodeBatchAnswer,
  decodeBatchContent,
  decodeBatchProposal,
  decodePendingPage,
  encodeBatchAnswer,
  encodeBatchProposal,
  encodePendingPage,
} from "../../../src/attestation/core/attestation-batches.js";
import { AttestationLog__factory } from "../../../typechain-types/index.js";
import { PARAMETERS } from "../../contracts/mesh.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { errorOf, revertName } from "../../errors.js";
import { type LogMember, LogWorld } from "./log-world.js";

describe("the log of attestation records", () => {
  let world: LogWorld;

  beforeEach(async () => (world = await LogWorld.open()));
  afterEach(async () => {
    await world.close();
    await removeScratchFolders();
  });

  /** Returns the leaves of all records on the ledger, as every given member stores them. */
  async function logged(seats: readonly number[] = [1, 2, 3, 4]): Promise<readonly string[]> {
    const { number } = await world.log.head();
    const contents = await Promise.all(
      seats.map(async (seat) => {
        const leaves: string[] = [];
        for (let i = 1; i <= number; i++) {
          const content = decodeBatchContent(await world.member(seat).keeper.content(i));
          leaves.push(...content.map((payload) => hexlify(attestationLeaf(payload))));
        }
        return leaves;
      }),
    );
    for (const leaves of contents) expect(leaves).to.deep.equal(contents[0]);
    return contents[0] ?? [];
  }
  const leavesOf = (payloads: readonly Uint8Array[]): readonly string[] =>
    payloads.map((payload) => hexlify(attestationLeaf(payload)));
  const expectLogged = async (payloads: readonly Uint8Array[], seats?: readonly number[]): Promise<void> => {
    expect([...(await logged(seats))].toSorted()).to.deep.equal([...leavesOf(payloads)].toSorted());
  };

  it("has each record once, whichever members signed it", async () => {
    const records = [await world.attest([1, 2, 3]), await world.attest([2, 3, 4]), await world.attest([1, 2, 3, 4])];
    await world.interval();
    await expectLogged(records);
    expect((await world.log.head()).number).to.equal(1n);
    expect(world.members.map(({ pending }) => pending.size)).to.deep.equal([0, 0, 0, 0]);
    const later = await world.attest([1, 3, 4]);
    await world.interval();
    await expectLogged([...records, later]);
    // An interval without records costs nothing.
    await world.interval();
    expect((await world.log.head()).number).to.equal(2n);
  });

  it("has a record once although members sign it again after its batch, also after a restart", async () => {
    const record = await world.attest([1, 2, 3]);
    await world.interval();
    for (const member of world.members.slice(2)) await member.restart();
    await world.read();
    for (const { pending } of world.members) await pending.add(record);
    await world.interval();
    await expectLogged([record]);
  });

  it("has a record once although members that are behind still report it, or one proposes it again", async () => {
    const record = await world.attest([1, 2, 3, 4]);
    await world.interval();
    for (const member of world.members) {
      member.lie = (honest) => async (path, body) =>
        path.startsWith(ATTESTATION_PATH.pending)
          ? encodePendingPage({ payloads: [record], next: null })
          : honest(path, body);
    }
    await world.interval();
    await expectLogged([record]);
    const previousHead = getBytes((await world.log.head()).digest);
    const proposal = encodeBatchProposal({ number: 2, previousHead, policyBlock: 1, payloads: [record] });
    expect(decodeBatchAnswer(await world.member(2).keeper.sign(proposal))).to.deep.equal({ unknown: [0] });
  });

  it("has no record that only f members report, and logs the others", async () => {
    const invented = await world.record();
    const liar = world.member(1);
    liar.lie = (honest) => async (path, body) => {
      const answer = await honest(path, body);
      if (!path.startsWith(ATTESTATION_PATH.pending)) return answer;
      return encodePendingPage({ payloads: [invented, ...decodePendingPage(answer).payloads], next: null });
    };
    // It also proposes its invention itself.
    await liar.pending.add(invented);
    const records = [await world.attest([1, 2, 3]), await world.attest([2, 3, 4])];
    for (let i = 0; i < 4; i++) await world.interval();
    await expectLogged(records, [2, 3, 4]);
    const { number, digest } = await world.log.head();
    const proposal = {
      number: Number(number) + 1,
      previousHead: getBytes(digest),
      policyBlock: 1,
      payloads: [invented],
    };
    const answer = decodeBatchAnswer(await world.member(2).keeper.sign(encodeBatchProposal(proposal)));
    expect(answer).to.deep.equal({ unknown: [0] });
  });

  for (const [what, lie] of Object.entries({
    "is silent": () => () => Promise.reject(new Error("silent")),
    "claims to know no record": () => async (_: string, body?: Uint8Array) =>
      body === undefined
        ? encodePendingPage({ payloads: [], next: null })
        : encodeBatchAnswer({ unknown: decodeBatchProposal(body).payloads.map((_, i) => i) }),
    "signs something else": () => async (_: string, body?: Uint8Array) =>
      body === undefined
        ? encodePendingPage({ payloads: [], next: null })
        : encodeBatchAnswer({ part: { seat: 4, partial: new Uint8Array(96), evidence: new Uint8Array(64) } }),
  })) {
    it(`loses nothing if a member ${what}`, async () => {
      world.member(4).lie = lie;
      const records = [await world.attest([1, 2, 4]), await world.attest([1, 2, 3])];
      // The first record has two honest signers, so that the third member has to hear of it.
      await world.interval();
      await world.interval();
      await expectLogged(records, [1, 2, 3]);
    });
  }

  it("continues after a member was restarted between signing and sending", async () => {
    const records = [await world.attest([1, 2, 3]), await world.attest([1, 2, 4])];
    const send = world.send.bind(world);
    world.send = () => Promise.reject(new Error("killed"));
    await world.interval();
    expect((await world.log.head()).number).to.equal(0n);
    for (const member of world.members) await member.restart();
    expect(world.members.map(({ pending }) => pending.size)).to.deep.equal([2, 2, 1, 1]);
    world.send = send;
    // They wait for the next interval.
    await world.read();
    await world.interval();
    await expectLogged(records);
    for (const member of world.members) await member.restart();
    expect(world.members.map(({ pending }) => pending.size)).to.deep.equal([0, 0, 0, 0]);
  });

  it("has one history after a partition, with the records of both sides", async () => {
    for (const seat of [3, 4]) world.member(seat).side = 1;
    // Signed before the connection was lost.
    const records = [await world.attest([1, 2, 3]), await world.attest([2, 3, 4])];
    await world.interval();
    expect((await world.log.head()).number).to.equal(0n);
    for (const member of world.members) member.side = 0;
    await world.interval();
    await expectLogged(records);
  });

  it("does not take a batch for expired that the other members have not read yet", async () => {
    const late = world.member(4);
    late.side = 1;
    const record = await world.attest([1, 2, 3, 4]);
    await world.mesh.on.networkHelpers.time.increase(PARAMETERS.headSeconds);
    while ((await world.log.head()).number === 0n) {
      await world.read(world.members.slice(0, 3));
      await world.mesh.on.networkHelpers.time.increase(3);
    }
    late.side = 0;
    await world.read([late]);
    await world.read();
    await world.read();
    await expectLogged([record]);
    expect(late.pending.size).to.equal(0);
  });

  for (const [what, change] of Object.entries({
    "is truncated": (file: Uint8Array) => file.subarray(0, -1),
    "has a flipped bit": (file: Uint8Array) => file.map((byte, at) => (at === file.length - 1 ? byte ^ 1 : byte)),
  })) {
    const damageBatches = async ({ batchesPath }: LogMember): Promise<void> => {
      const paths = (await readdir(batchesPath)).map((name) => join(batchesPath, name));
      expect(paths).to.have.length(1);
      for (const path of paths) await writeFile(path, change(await readFile(path)));
    };

    it(`fetches a new batch again if its file ${what}`, async () => {
      const late = world.member(4);
      const record = await world.attest([1, 2, 3, 4]);
      await late.files.write(1, [record]);
      await world.interval(world.members.slice(0, 3));
      await damageBatches(late);
      await world.read();
      expect(late.pending.logged).to.equal(1);
      await expectLogged([record]);
    });

    it(`continues after a restart if the file of an applied batch ${what}`, async () => {
      const member = world.member(4);
      await world.attest([1, 2, 3, 4]);
      await world.interval();
      await damageBatches(member);
      await member.restart();
      await world.attest([1, 2, 3, 4]);
      await world.interval();
      expect(member.pending.logged).to.equal(2);
    });
  }

  it("accepts only one of two signed batches, and logs the records of the other one later", async () => {
    const sent: Parameters<LogWorld["send"]>[0][] = [];
    const send = world.send.bind(world);
    world.send = async (call) => {
      sent.push(call);
      return {};
    };
    const first = await world.attest([1, 2, 3]);
    await world.interval();
    const second = await world.attest([1, 2, 3]);
    await world.interval();
    expect(new Set(sent.map(({ data }) => data)).size).to.be.above(1);
    // Both were signed for number 1.
    await send(sent[0] as (typeof sent)[0]);
    const refused = await errorOf(send(sent.at(-1) as (typeof sent)[0]));
    expect(revertName(AttestationLog__factory.createInterface(), refused)).to.equal("WrongNumber");
    world.send = send;
    await world.interval();
    await expectLogged([first, second]);
  });

  it("refuses batches for another head, without order, and without records", async () => {
    const record = await world.attest([1, 2, 3]);
    const other = await world.attest([1, 2, 3]);
    const previousHead = new Uint8Array(32);
    const sign = (proposal: Omit<Parameters<typeof encodeBatchProposal>[0], "policyBlock">) =>
      world
        .member(1)
        .keeper.sign(encodeBatchProposal({ ...proposal, policyBlock: 1 }))
        .then(
          () => "signed",
          (error: { code: string }) => error.code,
        );
    expect(await sign({ number: 2, previousHead, payloads: [record] })).to.equal("other-head");
    expect(await sign({ number: 1, previousHead: new Uint8Array(32).fill(1), payloads: [record] })).to.equal(
      "other-head",
    );
    expect(await sign({ number: 1, previousHead, payloads: [] })).to.equal("malformed");
    const [low, high] = [record, other].toSorted((a, b) =>
      hexlify(attestationLeaf(a)) < hexlify(attestationLeaf(b)) ? -1 : 1,
    ) as [Uint8Array, Uint8Array];
    expect(await sign({ number: 1, previousHead, payloads: [high, low] })).to.equal("malformed");
    expect(await sign({ number: 1, previousHead, payloads: [low, low] })).to.equal("malformed");
    expect(await sign({ number: 1, previousHead, payloads: [low, high] })).to.equal("signed");
  });
});
