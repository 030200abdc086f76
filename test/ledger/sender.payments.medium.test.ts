import { cp, mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet, toBeHex } from "ethers";
import * as fc from "fast-check";

import { withSender } from "../../src/committee/client/ledger.js";
import type { Endpoint } from "../../src/ledger/endpoint.js";
import { groupOf } from "../../src/ledger/endpoints/group.js";
import { LedgerError } from "../../src/ledger/errors.js";
import { finalNumber } from "../../src/ledger/nonce-use.js";
import { PaymentJournal } from "../../src/ledger/payment-journal.js";
import { type Receipt, TransactionSender } from "../../src/ledger/sender.js";
import { IS_LONG_RUN } from "../long-run.js";
import { failure } from "./support/failure.js";
import { type Faults, UnreliableChain } from "./support/unreliable-chain.js";

const wallet = new Wallet(`0x${"42".repeat(32)}`);
const CALM: Faults = { rate: 0, lag: 0, indexing: 0, reorganises: false };
const FAULTS = fc.record({
  rate: fc.constantFrom(0.05, 0.1, 0.2),
  lag: fc.constantFrom(0, 5),
  indexing: fc.constantFrom(0, 0, 4, 1e9),
  reorganises: fc.boolean(),
});
const SEED = fc.noShrink(fc.noBias(fc.nat()));
const runs = (short: number) => ({ numRuns: IS_LONG_RUN ? 8 * short : short, endOnFailure: true });
const payment = (number: number) => ({ to: toBeHex(number, 20), data: "0x", value: 100n, action: "pay" });

function senderAt(endpoint: Endpoint, journal?: PaymentJournal, maximumFeePerGas?: bigint): TransactionSender {
  return new TransactionSender({ endpoint, wallet, journal, maximumFeePerGas, pollMs: 1, replaceAfterMs: 4 });
}

async function outcomeOf(sender: TransactionSender, number: number): Promise<Receipt | LedgerError> {
  try {
    return await sender.send(payment(number));
  } catch (error) {
    if (error instanceof LedgerError) return error;
    throw error;
  } finally {
    sender.close();
  }
}

/** Compares what a sender has reported with the chain, after everything that can be mined is mined. */
function expectTrue(chain: UnreliableChain, number: number, outcome: Receipt | LedgerError): void {
  const made = chain.settle().filter(({ to }) => to?.toLowerCase() === payment(number).to);
  const hashes = made.map(({ hash }) => hash);
  expect(hashes, "payments made").to.have.length.below(2);
  if (!(outcome instanceof LedgerError)) {
    expect(chain.faults.reorganises ? [...chain.everMined] : hashes).to.include(outcome.transactionHash);
  } else if (outcome.code === "outcome-unknown") {
    expect(outcome.details["hashes"]).to.include.members(hashes);
    for (const hash of hashes) expect(outcome.message).to.include(hash);
  } else expect(hashes, `made, but reported as: ${outcome.message}`).to.deep.equal([]);
}

describe("a payment", () => {
  let folder: string;
  let warnings: string[];
  const { emitWarning } = process;
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), "payments-"));
    warnings = [];
    process.emitWarning = (warning) => void warnings.push(String(warning));
  });
  afterEach(async () => {
    process.emitWarning = emitWarning;
    await rm(folder, { recursive: true });
  });

  it("is made at most once and reported truly, whatever answers are lost, repeated or late", async () => {
    let confirmed = 0;
    const property = fc.property(SEED, FAULTS, fc.constantFrom(1, 2), async (seed, faults, processes) => {
      const chain = new UnreliableChain(wallet.address, seed, faults);
      const outcomes = await Promise.all(
        Array.from({ length: processes }, (_, i) => outcomeOf(senderAt(chain.endpoint("node")), i + 1)),
      );
      for (const [i, outcome] of outcomes.entries()) expectTrue(chain, i + 1, outcome);
      confirmed += outcomes.filter((one) => !(one instanceof LedgerError)).length;
    });
    await fc.assert(property, runs(80));
    expect(confirmed).to.be.above(10);
  });

  it("is made at most once and reported truly while one of three endpoints lies", async () => {
    const property = fc.property(SEED, async (seed) => {
      const chain = new UnreliableChain(wallet.address, seed, { ...CALM, rate: 0.03 });
      const group = groupOf([chain.endpoint("liar", true), chain.endpoint("b"), chain.endpoint("c")], {});
      expectTrue(chain, 1, await outcomeOf(senderAt(group), 1));
      group.close();
    });
    await fc.assert(property, runs(12));
  });

  it("is made exactly once by a command that is repeated after a crash or an error", async () => {
    const property = fc.property(SEED, FAULTS, fc.integer({ min: 5, max: 14 }), async (seed, faults, fatal) => {
      const chain = new UnreliableChain(wallet.address, seed, { ...faults, reorganises: false });
      const [before, after] = [await mkdtemp(join(folder, "a")), await mkdtemp(join(folder, "b"))];
      const node = chain.endpoint("node");
      let requests = 0;
      let crash: Promise<void> | undefined;
      // From the fatal request on, nothing leaves the process, and only the files of that moment remain.
      const send: Endpoint["send"] = async (...request) => {
        if (++requests < fatal) return node.send(...request);
        await (crash ??= copy());
        throw new LedgerError("wrong-chain", "killed");
      };
      const copy = async (): Promise<void> => {
        const names = (await readdir(before)).filter((name) => name.endsWith(".json"));
        for (const name of names) await cp(join(before, name), join(after, name));
      };
      const first = new PaymentJournal(before);
      await outcomeOf(senderAt({ ...node, send }, first), 1);
      await (crash ?? copy());
      await first.close(false);

      chain.faults = CALM;
      // Another program may use the nonce meanwhile.
      if (seed % 2 === 0) await outcomeOf(senderAt(node), 2);
      const second = new PaymentJournal(after);
      const outcome = await outcomeOf(senderAt(node, second), 1);
      await second.close(true);
      expect(outcome).to.have.property("transactionHash");
      expectTrue(chain, 1, outcome);
    });
    await fc.assert(property, runs(12));
  });

  it("is continued until a command has reported it, and made anew afterwards", async () => {
    const chain = new UnreliableChain(wallet.address, 1, CALM);
    const node = chain.endpoint("node");
    const send: Endpoint["send"] = (...request) => node.send(...request).finally(() => chain.settle());
    const pay = (report = (receipt: Receipt) => receipt) =>
      withSender({ ...node, send }, { wallet, payments: folder }, (sender) => sender.send(payment(1)).then(report));
    await failure(
      pay(() => {
        throw new LedgerError("refused", "the node is gone before the report");
      }),
    );
    const continued = await pay();
    expect([continued.isContinued, chain.settle().length]).to.deep.equal([true, 1]);
    expect(warnings.join()).to.include(continued.transactionHash);
    const further = await Promise.all([pay(), pay()]);
    expect([further.map((one) => one.isContinued), chain.settle().length]).to.deep.equal([[undefined, undefined], 3]);
  });

  it("is neither reported as a new one nor made again 12 hours after its block, until its file is removed", async () => {
    const chain = new UnreliableChain(wallet.address, 1, CALM);
    const node = chain.endpoint("node");
    let age = 0;
    const send: Endpoint["send"] = async (method, params) => {
      const answer = await node.send(method, params).finally(() => chain.settle());
      const isNewest = method === "eth_getBlockByNumber" && params?.[0] === "latest";
      return isNewest ? { ...(answer as object), timestamp: toBeHex(1 + age) } : answer;
    };
    const pay = (report = (receipt: Receipt) => receipt) =>
      withSender({ ...node, send }, { wallet, payments: folder }, (sender) => sender.send(payment(1)).then(report));
    const unreported = (): never => {
      throw new LedgerError("refused", "the node is gone before the report");
    };
    for (age of [0, 12 * 3_600 - 1]) expect(await failure(pay(unreported))).to.have.property("code", "refused");
    age++;
    await failure(pay());
    const { code, details } = await failure(pay());
    expect([code, details["transaction"]]).to.deep.equal(["paid-before", ...chain.settle().map(({ hash }) => hash)]);
    await rm(String(details["path"]));
    await pay();
    expect(chain.settle()).to.have.length(2);
  });

  it("is continued after a revert that a reorganisation undoes, and made anew after a final one", async () => {
    for (const isFinal of [false, true]) {
      const chain = new UnreliableChain(wallet.address, 1, CALM);
      const node = chain.endpoint("node");
      let isReverted = true;
      const send: Endpoint["send"] = async (method, params) => {
        if (params?.[0] === "finalized") return { number: isFinal ? "0xffff" : "0x0", timestamp: "0x1" };
        const answer = await node.send(method, params).finally(() => chain.settle());
        const isChanged = isReverted && method === "eth_getTransactionReceipt" && answer !== null;
        return isChanged ? { ...(answer as object), status: "0x0" } : answer;
      };
      const pay = () => withSender({ ...node, send }, { wallet, payments: folder }, (one) => one.send(payment(1)));
      expect(await failure(pay())).to.have.property("code", "reverted");
      isReverted = false;
      await pay();
      expect(chain.settle(), `transactions if final is ${isFinal}`).to.have.length(isFinal ? 2 : 1);
    }
  });

  it("takes a depth for finality only at a node that lacks the tag", async () => {
    const refusing = (message: string) =>
      ({
        send: () => Promise.reject(new LedgerError("rpc", message, { message })),
        newestBlock: async () => 100,
      }) as unknown as Endpoint;
    expect(await finalNumber(refusing("finalized block not found"))).to.equal(36);
    expect(await failure(finalNumber(refusing("too many requests")))).to.have.property("code", "rpc");
  });

  it("is not confirmed by the receipt of an equal payment, whose nonce a lagging node offers again", async () => {
    // The second limit is below the suggested tip.
    for (const maximumFeePerGas of [undefined, 500_000_000n]) {
      const chain = new UnreliableChain(wallet.address, 1, CALM);
      const node = chain.endpoint("node");
      let isStale = false;
      const send: Endpoint["send"] = async (method, params) => {
        if (!isStale || params?.[1] !== "pending") return node.send(method, params).finally(() => chain.settle());
        isStale = false;
        return "0x0";
      };
      await outcomeOf(senderAt({ ...node, send }, undefined, maximumFeePerGas), 1);
      isStale = true;
      await outcomeOf(senderAt({ ...node, send }, undefined, maximumFeePerGas), 1);
      expect(chain.settle(), `with the fee limit ${maximumFeePerGas}`).to.have.length(2);
    }
  });
});
