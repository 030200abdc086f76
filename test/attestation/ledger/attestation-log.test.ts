/** The log of attestation records, read from a chain in this process. */
import { expect } from "chai";
import { getBytes, hexlify, sha256 } from "ethers";
import { network } from "hardhat";

import {
  type LogLocation,
  readBatches,
  readFleetAppraisalPolicy,
  readLogHead,
  readLogTotals,
} from "../../../src/attestation/ledger/attestation-log.js";
import { Endpoint } from "../../../src/ledger/endpoint.js";
import { LedgerSource } from "../../../src/ledger/source.js";
import { append, headOf, loggedBatch, withLog } from "../../contracts/attestation-log-fixture.js";
import { word } from "../../contracts/mesh.js";
import { type Served, serve } from "../../ledger/support/serve.js";
import { historyMissing } from "../../../src/ledger/pruning.js";

const POLICIES = ["0x01", "0x02"] as const;
const BATCHES = 5;

describe("the log of attestation records", () => {
  let served: Served;
  let source: LedgerSource;
  let made: Awaited<ReturnType<typeof withLog>>;
  let place: LogLocation;
  const heads: Uint8Array[] = [new Uint8Array(32)];

  before(async () => {
    made = await withLog(await network.create());
    const { log, mesh } = made;
    served = await serve(mesh.on.provider);
    const endpoints = [new Endpoint({ url: served.url, chainId: 31337n })];
    source = new LedgerSource({ endpoints, ownNode: true, finalityBlocks: 1 });
    place = { source, address: await log.getAddress(), separator: getBytes(await log.domainSeparator()) };
  });
  after(async () => {
    source.close();
    await served.close();
  });

  const codeOf = (work: Promise<unknown>): Promise<unknown> =>
    work.then(
      () => "accepted",
      (error: { code: string }) => error.code,
    );
  /** An endpoint that changes the events. */
  const lying = (change: (logs: Awaited<ReturnType<LedgerSource["logs"]>>) => typeof logs): LogLocation => ({
    ...place,
    source: {
      storage: (...given) => source.storage(...given),
      logs: async (...given) => change(await source.logs(...given)),
    },
  });

  it("reads the attestation log's batches after a trusted head", async () => {
    const { mesh, log } = made;
    const nothing = await source.finalised();
    expect(await readLogHead(place, nothing)).to.deep.equal({ number: 0, blockNumber: 0, digest: heads[0] });
    expect(await readBatches(place, 0, nothing)).to.deep.equal([]);
    for (let i = 1; i <= BATCHES; i++) {
      const previousHead = hexlify(heads.at(-1) as Uint8Array);
      const batch = loggedBatch({ number: BigInt(i), previousHead, root: word(i) });
      await append(mesh, log, batch);
      heads.push(await headOf(mesh, log, batch));
    }
    await mesh.on.networkHelpers.mine();
    const final = await source.finalised();
    const all = await readBatches(place, 0, final);
    expect(all.map(({ digest }) => digest)).to.deep.equal(heads.slice(1));
    expect(await readLogHead(place, final)).to.deep.equal({
      number: BATCHES,
      blockNumber: all.at(-1)?.blockNumber,
      digest: heads[BATCHES],
    });
    const allRecords = all.reduce((sum, { records }) => sum + records, 0);
    expect(await readLogTotals(place, final)).to.include({ number: BATCHES, allRecords });
    for (const [i, head] of all.entries()) {
      expect(await readBatches(place, head, final)).to.deep.equal(all.slice(i + 1));
      expect(await readBatches(place, head.blockNumber + 1, final)).to.deep.equal(all.slice(i + 1));
    }
  });

  it("detects a forked attestation log, and batches that an endpoint withholds or changes", async () => {
    const final = await source.finalised();
    const [first, second] = await readBatches(place, 0, final);
    const other = { number: 2, blockNumber: second!.blockNumber, digest: new Uint8Array(32).fill(1) };
    expect(await codeOf(readBatches(place, other, final))).to.equal("log-forked");
    expect(await codeOf(readBatches(place, { ...other, number: BATCHES }, final))).to.equal("log-forked");
    expect(await codeOf(readBatches(place, { ...first!, number: BATCHES + 1 }, final))).to.equal("log-forked");
    for (const missing of Array.from({ length: BATCHES }, (_, i) => i)) {
      const partly = lying((logs) => logs.filter((_, i) => i !== missing));
      // Without a trusted head, it is not known which batch is the first since a block.
      const start = { number: 0, blockNumber: 0, digest: heads[0] as Uint8Array };
      expect(await codeOf(readBatches(partly, start, final)), `without ${missing}`).to.equal("bad-proof");
    }
    // Head, root, number of records and block of the previous batch have a word each.
    const count = 2 + 64 * 2;
    const changed = lying((logs) =>
      logs.map((log, i) =>
        i === 2 ? { ...log, data: log.data.slice(0, count) + word(4).slice(2) + log.data.slice(count + 64) } : log,
      ),
    );
    expect(await codeOf(readBatches(changed, first!, final))).to.equal("log-forked");
  });

  it("reads a fleet's current appraisal policy, verified against the ledger's state", async () => {
    const { mesh, log } = made;
    const read = async (from = place) => readFleetAppraisalPolicy(from, 1n, await source.finalised());
    expect(await read()).to.equal(undefined);
    const own = log.connect(mesh.registrar);
    for (const [i, encoded] of POLICIES.entries()) {
      await own.changePolicy(1, encoded);
      const blockNumber = await mesh.on.ethers.provider.getBlockNumber();
      await mesh.on.networkHelpers.mine();
      const digest = getBytes(sha256(encoded));
      expect(await read()).to.deep.equal({ version: i + 1, blockNumber, digest, encoded: getBytes(encoded) });
    }
    expect(await codeOf(read(lying(() => [])))).to.equal("bad-proof");
    const pruned = lying(() => {
      throw historyMissing({ label: "node" }, 1, "pruned");
    });
    const readWith = async (from: LogLocation, known: string) =>
      readFleetAppraisalPolicy(from, 1n, await source.finalised(), async () => known);
    for (const from of [pruned, lying(() => [])]) expect(await readWith(from, POLICIES[1])).to.deep.equal(await read());
    expect(await codeOf(readWith(pruned, POLICIES[0]))).to.equal("history-missing");
    await own.changePolicy(1, "0x");
    await mesh.on.networkHelpers.mine();
    expect(await read()).to.equal(undefined);
  });
});
