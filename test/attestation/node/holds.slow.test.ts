/** Members turn records into deadlines and holds, on a chain in this process. */
import { rm } from "node:fs/promises";

import { expect } from "chai";
import { getBytes, hexlify, sha256 } from "ethers";

import { ATTESTATION_REASON, type AttestationRecord } from "../../../src/ca/core/attestation-record.js";
import { dueEnforcement } from "../../../src/attestation/client/attestation-holds.js";
import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import {
  decodeBatchAnswer,
  decodePendingPage,
  encodeBatchProposal,
  encodePendingPage,
} from "../../../src/attestation/core/attestation-batches.js";
import { DeadlineTable, encodeDeadlineWords } from "../../../src/attestation/core/attestation-deadlines.js";
import { expectDevice } from "../../../src/ca/core/issuance-rules.js";
import { issuanceLedger } from "../../../src/ca/node/issuing/issuing.js";
import { ListTree } from "../../../src/ca/node/revocation/head-store.js";
import { drlTree } from "../../ca/core/fixtures.js";
import { PARAMETERS } from "../../contracts/mesh.js";
import { BATCH } from "../../contracts/shard-map-fixture.js";
import { codeOf } from "../../errors.js";
import { openLedger } from "../../committee/client/mesh-ledger.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { LogWorld } from "./log-world.js";

const POLICY = "0x821901";
const FAILED = { reason: ATTESTATION_REASON.measurement, detail: "pcr4" } as const;
const HOUR = 3_600;

describe("holds because of attestations", () => {
  let world: LogWorld;

  const setPolicy = async (policy: string): Promise<void> => {
    await world.log.connect(world.mesh.registrar).changePolicy(1, policy);
    await world.read();
  };
  const attest = (index: number, rest: Partial<AttestationRecord> = {}): Promise<Uint8Array> =>
    world.attest([1, 2, 3], { index, policy: getBytes(sha256(POLICY)), ...rest });
  /** The devices that the ledger holds, among those of these tests. */
  const held = async (): Promise<number[]> => {
    const bits = await Promise.all(
      [1, 2, 3, 257].map(async (index) => ((await world.log.isHeld(index)) ? [index] : [])),
    );
    return bits.flat();
  };
  /** The answer of member 4 to a device's request for a certificate. */
  const refusalOf = (index: number): Promise<unknown> => {
    const { projection, status } = world.member(4);
    return codeOf((async () => expectDevice(issuanceLedger(projection, status.expectLedger()), index))());
  };

  beforeEach(async () => {
    world = await LogWorld.open();
    await setPolicy(POLICY);
  });
  afterEach(async () => {
    await world.close();
    await removeScratchFolders();
  });

  it("list a failed device beside a registrar's holds, until it has a good record", async () => {
    await attest(1);
    await attest(2, FAILED);
    await attest(257, FAILED);
    await attest(3, { ...FAILED, policy: new Uint8Array(32).fill(9) });
    await world.mesh.revocations.connect(world.mesh.registrar).hold(BATCH, [1], [0b110n]);
    await world.interval();
    expect(await held(), "a failure under a policy of its own holds no device").to.deep.equal([2, 257]);
    const { projection, status } = world.member(4);
    const listed = (): Uint8Array => new ListTree(projection).at(status.expectLedger().number).root();
    expect(listed()).to.deep.equal(drlTree(300, [2, 257, 258]).root());
    expect(projection.bitmap.listedSince(0, status.expectLedger().number)).to.have.length(1);
    expect([await refusalOf(2), await refusalOf(257)]).to.deep.equal(["on-hold", "revoked"]);

    await attest(2);
    await attest(257);
    await world.interval();
    expect(await held()).to.deep.equal([]);
    expect(listed(), "the registrar's hold stays").to.deep.equal(drlTree(300, [257, 258]).root());
  });

  it("begin although f + 1 members have reported a good record that is dated ahead", async () => {
    const issued = world.now + 10_000 * HOUR;
    await world.attest([1, 2], { index: 1, policy: getBytes(sha256(POLICY)), issued, expires: issued + HOUR });
    await world.interval();
    await attest(1, FAILED);
    await world.interval();
    expect(await held()).to.deep.equal([1]);
  });

  it("begin although members report other data than records", async () => {
    for (const member of world.members) {
      member.lie = (honest) => async (path, body) => {
        const answer = await honest(path, body);
        if (!path.startsWith(ATTESTATION_PATH.pending)) return answer;
        return encodePendingPage({
          payloads: [new Uint8Array(120), ...decodePendingPage(answer).payloads],
          next: null,
        });
      };
    }
    await attest(1, FAILED);
    await world.interval();
    expect(await held()).to.deep.equal([1]);
  });

  it("begin when a device is silent past its deadline, without another batch", async () => {
    const expires = world.now + HOUR;
    await attest(1, { expires });
    await attest(2);
    await world.interval();
    await world.mesh.on.networkHelpers.time.increaseTo(expires);
    await world.interval();
    expect(await held(), "its next record may be on its way").to.deep.equal([]);
    await world.interval();
    expect(await held()).to.deep.equal([1]);
    expect((await world.log.head()).number).to.equal(1n);

    await setPolicy("0x");
    await world.interval();
    expect(await held(), "without a policy").to.deep.equal([]);
  });

  it("are enforced by a stranger while no member does, with deadlines from the first source that has the right ones", async () => {
    await attest(1, { expires: world.now + HOUR });
    await world.interval();
    await world.mesh.on.networkHelpers.time.increase(HOUR + 2 * PARAMETERS.headSeconds);
    const opened = await openLedger(world.mesh, [world.url]);
    const ledger = { ...opened, mesh: { ...opened.mesh, attestationLog: world.address } };
    try {
      const liar = async (): Promise<Uint8Array> => encodeDeadlineWords([]);
      expect(await codeOf(dueEnforcement(ledger, [liar]))).to.equal("no-deadlines");
      const sources = [liar, (path: string) => world.member(3).answer(path)];
      const { calls, ...counts } = await dueEnforcement(ledger, sources);
      expect(counts).to.deep.equal({ toHold: 1, toRelease: 0 });
      for (const call of calls) await world.mesh.stranger.sendTransaction(call);
      expect(await held()).to.deep.equal([1]);
      expect((await dueEnforcement(ledger, sources)).calls).to.deep.equal([]);
    } finally {
      opened.close();
    }
  });

  it("do not end by a good record that is logged late, or that has the time of the failure", async () => {
    const issued = world.now;
    await attest(1, { ...FAILED, issued });
    await attest(2, { ...FAILED, issued });
    await world.interval();
    await attest(1, { issued: issued - 1 });
    await attest(2, { issued });
    await world.interval();
    expect([(await world.log.head()).number, await held()]).to.deep.equal([2n, [1, 2]]);
  });

  it("follow from records under a replaced policy only if these are older than the change", async () => {
    await attest(1, FAILED);
    await attest(2, FAILED);
    await world.interval();
    await attest(1);
    await setPolicy("0x821902");
    await attest(2);
    await world.interval();
    expect(await held()).to.deep.equal([2]);
  });

  it("cannot be avoided by a batch that names a block before the policy", async () => {
    const payloads = [await attest(1, FAILED)];
    const { keeper, projection } = world.member(2);
    const sign = async (policyBlock: number) =>
      decodeBatchAnswer(
        await keeper.sign(encodeBatchProposal({ number: 1, previousHead: new Uint8Array(32), policyBlock, payloads })),
      );
    expect(await sign(projection.batchOf(1n)?.blockNumber ?? 0)).to.deep.equal({ unknown: [0] });
    expect(await codeOf(sign(1_000_000))).to.equal("other-head");
    expect(await sign(world.member(2).readBlock)).to.have.property("part");
  });

  it("continue with members that restart or have lost their deadlines, beside one that returns wrong ones", async () => {
    await attest(1, FAILED);
    await world.interval();
    await attest(257);
    await world.interval();
    await rm(world.member(4).deadlinesPath);
    for (const member of world.members) await member.restart();
    const root = await world.log.deadlines();
    const roots = (): string[] => world.members.map(({ deadlines }) => hexlify(deadlines.table.root));
    expect(roots()).to.deep.equal([root, root, root, hexlify(new Uint8Array(32))]);
    const wrong = new DeadlineTable().after([{ index: 1, fleetId: 1, term: 1, issued: 1, deadline: 2 ** 32 - 1 }]);
    world.member(1).lie = (honest) => async (path, body) =>
      path.startsWith(ATTESTATION_PATH.deadlines) ? encodeDeadlineWords(wrong.words) : honest(path, body);
    await world.read();
    expect(roots()).to.deep.equal([root, root, root, root]);

    world.member(1).side = 1;
    await world.attest([2, 3, 4], { index: 2, policy: getBytes(sha256(POLICY)), ...FAILED });
    await world.interval(world.members.slice(1));
    await world.interval(world.members.slice(1));
    expect(await held()).to.deep.equal([1, 2]);
  });
});
