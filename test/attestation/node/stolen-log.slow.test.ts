/** The log of attestation records after a recovery, when a thief of the group keys has appended the newest batch. */
import { expect } from "chai";
import { getBytes, hexlify, sha256 } from "ethers";

import { encodeBatchContent, encodeBatchProposal } from "../../../src/attestation/core/attestation-batches.js";
import { DeadlineTable, encodeDeadlineWords } from "../../../src/attestation/core/attestation-deadlines.js";
import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import { rootOf } from "../../../src/attestation/node/record-summary.js";
import { ATTESTATION_REASON, type AttestationRecord } from "../../../src/ca/core/attestation-record.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { append, enforce, logDeadlines, loggedBatch } from "../../contracts/attestation-log-fixture.js";
import { codeOf } from "../../errors.js";
import { LogWorld } from "./log-world.js";

const POLICY = "0x821901";

describe("the attestation log after a recovery", () => {
  let world: LogWorld;

  const attest = (index: number, rest: Partial<AttestationRecord> = {}): Promise<Uint8Array> =>
    world.attest([1, 2, 3, 4], { index, policy: getBytes(sha256(POLICY)), ...rest });
  const held = (...indices: number[]): Promise<boolean[]> => Promise.all(indices.map((one) => world.log.isHeld(one)));
  /** The thief holds devices, with records so far ahead that no real one would be newer. */
  const holdFalsely = async (...indices: number[]): Promise<DeadlineTable> => {
    const beats = indices.map((index) => ({ index, fleetId: 1, term: 1, issued: 2 ** 32 - 1, deadline: 1 }));
    const table = new DeadlineTable().after(beats);
    await logDeadlines(world.mesh, world.log, table);
    await enforce(world.mesh, world.log, table);
    return table;
  };

  beforeEach(async () => {
    world = await LogWorld.open();
    await world.log.connect(world.mesh.registrar).changePolicy(1, POLICY);
    await world.read();
  });
  afterEach(async () => {
    await world.close();
    await removeScratchFolders();
  });

  for (const shown of [0, 1]) {
    it(`continues and ends a thief's holds, if ${shown} honest members get its deadlines`, async () => {
      const withoutPolicy = await world.addFleet(1);
      const table = await holdFalsely(1, 2, withoutPolicy);
      if (shown > 0) await world.member(2).deadlines.adopt(table, table.root);
      await world.recover();
      await attest(1);
      await attest(3, { reason: ATTESTATION_REASON.measurement, detail: "pcr4" });
      await world.interval();
      await world.interval();
      expect(await held(1, 2, 3, withoutPolicy)).to.deep.equal([false, true, true, false]);
      const roots = world.members.map(({ deadlines }) => hexlify(deadlines.table.root));
      expect(roots).to.deep.equal(Array(4).fill(await world.log.deadlines()));
    });
  }

  it("continues after a batch whose content is no records", async () => {
    const content = [Uint8Array.of(1)];
    await append(world.mesh, world.log, loggedBatch({ root: hexlify(rootOf(content)) }));
    await world.recover(async () => encodeBatchContent(content));
    await attest(1);
    await world.interval();
    await world.interval();
    expect((await world.log.head()).number).to.equal(2n);
  });

  it("keeps true deadlines that only the replaced committee has, beside a member that denies them", async () => {
    await attest(1);
    await world.interval();
    const { table } = world.member(1).deadlines;
    const empty = new DeadlineTable();
    for (const { deadlines } of world.members) await deadlines.adopt(empty, empty.root);
    world.member(1).lie = (honest) => async (path, body) =>
      path.startsWith(ATTESTATION_PATH.deadlines) ? encodeDeadlineWords([]) : honest(path, body);
    const payloads = [await attest(2)];
    const previousHead = getBytes((await world.log.head()).digest);
    const refusal = (): Promise<unknown> => {
      const { keeper, readBlock } = world.member(2);
      return codeOf(keeper.sign(encodeBatchProposal({ number: 2, previousHead, policyBlock: readBlock, payloads })));
    };
    await world.interval();
    expect(await refusal(), "without a recovery").to.equal("other-head");

    let answer = encodeDeadlineWords([]);
    await world.recover(async () => answer);
    expect(await refusal(), "in the first interval").to.equal("other-head");
    answer = encodeDeadlineWords(table.words);
    await world.interval();
    expect((await world.log.head()).number).to.equal(2n);
    const duty = { fleetId: 1, term: 1 };
    expect(world.member(2).deadlines.table.deadlineOf(1, duty)).to.equal(table.deadlineOf(1, duty)).and.not.equal(0);
  });
});
