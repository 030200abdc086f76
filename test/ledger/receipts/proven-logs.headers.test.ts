/** The links between headers, and failing requests, on a made-up chain with one log in each block. */
import { expect } from "chai";
import { ZeroHash, id, toBeHex, toQuantity } from "ethers";

import { LedgerError } from "../../../src/ledger/errors.js";
import { provenLogs } from "../../../src/ledger/receipts/proven-logs.js";
import { receiptsRoot } from "../../../src/ledger/receipts/receipts-root.js";
import { verifyHeader } from "../../../src/ledger/state-proof.js";
import { codeOf } from "../../errors.js";
import { failure } from "../support/failure.js";
import { HEADERS } from "../support/headers.js";
import { type Block, emptied, rehashed } from "../support/made-up-blocks.js";

const [PUBLIC, DEVELOPMENT] = [1n, 31_337n];
const LAST = 4;
const address = toBeHex(0xaa, 20);
const logsBloom = `0x${"f".repeat(512)}`;
const receipt = { status: "0x1", cumulativeGasUsed: "0x1", logsBloom, logs: [{ address, topics: [], data: "0x" }] };

/** @param unlinked a block without a parent hash */
function chainOf(chainId = PUBLIC, endpoints = 1, unlinked?: number) {
  const blocks: Block[] = [HEADERS["Frontier (mainnet, genesis)"]!];
  for (let n = 1; n <= LAST; n++) {
    const content = { logsBloom, receiptsRoot: receiptsRoot([receipt]), transactions: [id(`${n}`)] };
    const parentHash = n === unlinked ? ZeroHash : blocks[n - 1]!["hash"];
    blocks.push(rehashed({ ...blocks[0], ...content, number: toQuantity(n), parentHash }));
  }
  const served = [...blocks];
  const answers = {
    eth_getBlockByNumber: (number: unknown): unknown => served[Number(number)],
    eth_getBlockReceipts: (): unknown => [receipt],
    eth_getTransactionReceipt: (): unknown => receipt,
  };
  type Method = keyof typeof answers;
  const node = {
    label: "the node",
    send: async (method: Method, [first]: unknown[]) => answers[method](first),
    sendBatch: async (method: Method, lists: unknown[][]) => lists.map(([first]) => answers[method](first)),
  };
  const source = {
    endpoint: { chainId, pool: { any: (ask: (one: object) => unknown) => ask(node) } },
    endpoints: Array.from({ length: endpoints }, () => node),
    knownBlock: async (number: number) => verifyHeader(blocks[number]),
    noteLinked: () => undefined,
  };
  const read = (from = 1) => provenLogs(source as never, [address], from, LAST);
  const numbers = async (from = 1) => (await read(from)).map(({ blockNumber }) => blockNumber);
  return { served, answers, read, numbers };
}

describe("the headers behind proven logs", () => {
  it("reads every block of a range, including the first", async () => {
    expect(await chainOf().numbers()).to.deep.equal([1, 2, 3, 4]);
    expect(await chainOf().numbers(3)).to.deep.equal([3, 4]);
  });

  for (const chainId of [PUBLIC, DEVELOPMENT]) {
    it(`refuses a consistent fork of chain ${chainId} that does not lead to the final block`, async () => {
      const { served, read } = chainOf(chainId);
      served[2] = emptied(served[2]!);
      served[3] = rehashed({ ...served[3], parentHash: served[2]["hash"] });
      expect((await failure(read())).message).to.contain("block 0x3 hash to");
    });
  }

  it("tolerates a missing parent hash only from the single node of a development chain", async () => {
    expect(await chainOf(DEVELOPMENT, 1, 2).numbers()).to.deep.equal([1, 2, 3, 4]);
    expect(await chainOf(DEVELOPMENT, 1, LAST).numbers()).to.deep.equal([1, 2, 3, 4]);
    for (const unlinked of [2, LAST]) {
      expect(await codeOf(chainOf(PUBLIC, 1, unlinked).read())).to.equal("logs-incomplete");
      expect(await codeOf(chainOf(DEVELOPMENT, 3, unlinked).read())).to.equal("logs-incomplete");
    }
  });

  it("refuses a node that hides the first block by clearing its parent hash", async () => {
    for (const chainId of [PUBLIC, DEVELOPMENT]) {
      const { served, read } = chainOf(chainId);
      served[1] = emptied({ ...served[1], parentHash: ZeroHash });
      expect(await codeOf(read()), `${chainId}`).to.equal("logs-incomplete");
    }
  });

  it("refuses a node that lacks a block", async () => {
    const { answers, read } = chainOf();
    answers.eth_getBlockByNumber = () => null;
    expect((await failure(read())).message).to.contain("headers before block 4: its answer does not match");
  });

  it("refuses a block that lists fewer transactions than it has receipts", async () => {
    const { served, read } = chainOf();
    served[2] = { ...served[2], transactions: [] };
    expect(await codeOf(read())).to.equal("logs-incomplete");
  });

  it("takes the hashes of transactions from the quorum if there are several nodes", async () => {
    const { served, read } = chainOf(PUBLIC, 3);
    served[1] = { ...served[1], transactions: [id("made up")] };
    expect((await read())[0]?.transactionHash).to.equal(id("1"));
  });
});

describe("a node that fails to return a block's receipts", () => {
  for (const [reason, error, attempts] of [
    ["lacks the method", new LedgerError("rpc", "no such method", { code: -32_601 }), 1],
    ["reports another error", new LedgerError("rpc", "busy", { code: -32_000 }), 2],
    ["sends too much", new LedgerError("too-large", "too much"), 2],
  ] as const) {
    it(`is asked for single receipts if it ${reason}`, async () => {
      const { answers, numbers } = chainOf();
      let asked = 0;
      answers.eth_getBlockReceipts = () => {
        asked++;
        throw error;
      };
      expect([await numbers(LAST), await numbers(LAST), asked]).to.deep.equal([[LAST], [LAST], attempts]);
    });
  }

  it("is reported as unreachable if it refuses the connection", async () => {
    const { answers, read } = chainOf();
    answers.eth_getBlockReceipts = () => Promise.reject(new LedgerError("refused", "away"));
    expect((await failure(read())).code).to.equal("refused");
  });

  it("is not blamed for an error of another class that has the same code", async () => {
    const { answers, read } = chainOf();
    answers.eth_getBlockReceipts = () => Promise.reject(Object.assign(new Error("other"), { code: "too-large" }));
    expect(await codeOf(read())).to.equal("too-large");
  });
});
