/** The explorer's pages Epochs, Service and Gas, compared with the commands and the ledger of a mesh that has stopped. */
import { expect } from "chai";
import { toQuantity } from "ethers";

import type { Page } from "../../src/explorer/lines.js";
import type { DrawsOf, EpochDetail, EpochLine } from "../../src/explorer/views/draws/view.js";
import type { GasReport } from "../../src/explorer/views/gas/view.js";
import type { Pool, RoundOf, ServiceOf } from "../../src/explorer/views/service/view.js";
import { type Read, toldBy } from "./explorer-beside.js";
import type { ScenarioMesh } from "./harness.js";

const DAY = 86_400;
const GWEI = 1e9;

interface Draw {
  readonly seats: number;
  readonly beacon: string;
  readonly candidates: readonly { account: string; weight: number; position?: number; outcome: string }[];
}

/** JSON of `validator history`, in which large numbers are text. */
interface History {
  readonly quality: number;
  readonly reputation: number;
  readonly weight: number;
  readonly earned: string;
  readonly owed: string;
  readonly served: readonly {
    epoch: string;
    seat: number;
    participated: number | null;
    score: number | null;
    reported: boolean;
    earned: string;
  }[];
  readonly rounds: readonly { epoch: string; quality: number }[];
}

interface Receipt {
  readonly gasUsed: string;
  readonly effectiveGasPrice: string;
  readonly contractAddress: string | null;
}

/** Compares the committee in office with the ledger, and the draw of an epoch with `committee explain`. */
export async function expectEpochs(mesh: ScenarioMesh, read: Read, drawn: bigint): Promise<void> {
  const { groupKeys } = mesh.ledger.contracts;
  const [office, committee] = await Promise.all([groupKeys.office(), groupKeys.committee()]);
  const { items } = await read<Page<EpochLine>>("/epochs");
  expect(items[0]).to.include({
    epoch: Number(office.epoch),
    generation: Number(office.generation),
    ceremony: String(office.ceremony),
    seats: committee.length,
  });
  const newest = await read<EpochDetail>(`/epochs/${office.epoch}`);
  expect(newest.office?.committee.map((one) => one.toLowerCase())).to.deep.equal(
    committee.map((one) => one.toLowerCase()),
  );

  const draw = await toldBy<Draw>(mesh.meshFile, "committee", "explain", "--epoch", String(drawn));
  const { turn } = await read<EpochDetail>(`/epochs/${drawn}`);
  const totalWeight = draw.candidates.reduce((sum, { weight }) => sum + weight, 0);
  expect(turn).to.include({ seats: draw.seats, totalWeight });
  expect(turn?.beacon?.value).to.equal(`0x${draw.beacon}`);
  expect(turn?.drawn.map(({ place, account, weight, inOffice }) => [place, account, weight, inOffice])).to.deep.equal(
    draw.candidates
      .filter(({ weight }) => weight > 0)
      .map(({ position, account, weight, outcome }) => [
        position,
        account.toLowerCase(),
        weight,
        outcome === "seated" || outcome === "replacement, seated",
      ]),
  );
}

/** Compares the pool with the ledger, and each validator and its rounds with `validator history`. */
export async function expectService(mesh: ScenarioMesh, read: Read, paidIn: bigint): Promise<void> {
  const { rewards } = mesh.ledger.contracts;
  expect(await read<Pool>("/service")).to.include({
    paidIn: String(paidIn),
    unallotted: String(await rewards.unallotted()),
    owed: String(await rewards.totalOwed()),
  });
  let credits = 0;
  for (const { place } of mesh.validators) {
    const account = place.account.toLowerCase();
    const history = await toldBy<History>(mesh.meshFile, "validator", "history", "--account", place.account);
    const { quality, reputation, weight, earned, owed, served, rounds } = history;
    const service = await read<ServiceOf>(`/service-of/${account}`);
    expect(service).to.include({ quality, reputation, earned, owed });
    expect(await read<DrawsOf>(`/draws-of/${account}`)).to.include({ weight });
    const credited = served.filter(({ participated }) => participated !== null);
    // The page has the last 20 epochs.
    expect(service.items.map((one) => [one.epoch, one.participated, one.score, one.earned])).to.deep.equal(
      credited
        .map((one) => [Number(one.epoch), one.participated, one.score, one.earned])
        .slice(-20)
        .toReversed(),
    );
    for (const { epoch, seat, reported, participated } of credited) {
      const { round } = await read<RoundOf>(`/rounds/${epoch}`);
      expect(round?.seats[seat - 1], `epoch ${epoch}`).to.deep.equal({ seat, account, reported, participated });
      credits++;
    }
    for (const one of rounds) {
      const { round } = await read<RoundOf>(`/rounds/${one.epoch}`);
      expect(round?.candidates, `epoch ${one.epoch}`).to.deep.include({ account, quality: one.quality });
    }
  }
  expect(credits).to.be.above(0);
}

/**
 * Compares each day's gas and fees with the receipts of all transactions since the deployment, except transfers. The
 * page lacks the deployments of Ed25519 and CeremonyJudge, whose addresses the explorer does not know.
 */
export async function expectGas({ ledger, mesh }: ScenarioMesh, read: Read): Promise<void> {
  const { provider } = ledger.endpoint;
  const days = new Map<number, { transactions: number; gas: number; wei: bigint }>();
  const known = [
    ...Object.values(ledger.contracts).map(({ target }) => target),
    mesh.keyDirectory,
    mesh.attestationLog,
  ];
  const addresses = new Set(known.map((address) => String(address).toLowerCase()));
  let auxiliary = 0;
  const last = await provider.getBlockNumber();
  for (let number = mesh.deployedBlock; number <= last; number++) {
    const block = (await provider.send("eth_getBlockByNumber", [toQuantity(number), true])) as {
      timestamp: string;
      transactions: { hash: string; input: string }[];
    };
    const start = DAY * Math.floor(Number(block.timestamp) / DAY);
    for (const { hash } of block.transactions.filter(({ input }) => input !== "0x")) {
      const receipt = (await provider.send("eth_getTransactionReceipt", [hash])) as Receipt;
      const { gasUsed, effectiveGasPrice, contractAddress } = receipt;
      if (contractAddress !== null && !addresses.has(contractAddress)) {
        auxiliary++;
        continue;
      }
      const { transactions = 0, gas = 0, wei = 0n } = days.get(start) ?? {};
      const fee = BigInt(gasUsed) * BigInt(effectiveGasPrice);
      days.set(start, { transactions: transactions + 1, gas: gas + Number(gasUsed), wei: wei + fee });
    }
  }
  expect(auxiliary).to.equal(2);
  const report = await read<GasReport>("/gas");
  expect(report.days.map(({ start }) => start)).to.have.members([...days.keys()]);
  for (const { start, gas, shares } of report.days) {
    const sum = (name: "transactions" | "wei"): number => shares.reduce((total, one) => total + Number(one[name]), 0);
    const { wei, ...counts } = days.get(start)!;
    expect({ transactions: sum("transactions"), gas }).to.deep.equal(counts);
    // Each purpose is rounded to a gwei.
    expect(sum("wei")).to.be.closeTo(Number(wei), shares.length * GWEI);
  }
}
