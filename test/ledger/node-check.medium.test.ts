import { expect } from "chai";

import { expectAnchor } from "../../src/ledger/anchor-check.js";
import type { Endpoint } from "../../src/ledger/endpoint.js";
import { expectFitNodes } from "../../src/ledger/node-check.js";
import { systemClock } from "../../src/base/runtime/clock.js";
import { deployRecorder, endpointOf, startChain, type Recorder, type TestChain } from "./support/chain.js";
import { failure } from "./support/failure.js";
import { Proxy, type Lie, type Refusal } from "./support/proxy.js";
import { expectDeepProofs, expectFitChain } from "../../src/ledger/chain-trial.js";

/** A clock whose sleeps take no time. */
const clock = { ...systemClock, sleep: async () => undefined };

describe("requirements of a node", () => {
  let chain: TestChain;
  let recorder: Recorder;
  let proxy: Proxy;
  let endpoint: Endpoint;

  before(async () => {
    chain = await startChain();
    recorder = await deployRecorder(chain);
    await chain.mine(3);
    proxy = await new Proxy(chain.url).start();
    endpoint = endpointOf(proxy.url);
  });

  beforeEach(() => {
    proxy.refuse = () => undefined;
    proxy.lie = (_call, result) => result;
  });

  after(async () => {
    endpoint.close();
    await proxy.stop();
    await chain.close();
  });

  it("are met by a chain with both precompiles, with the finalized tag and with a number of blocks", async () => {
    await expectFitNodes([endpoint], 0, clock);
    await expectFitNodes([endpoint], 2, clock);
  });

  const answer =
    (method: string, change: (result: unknown, params: readonly unknown[]) => unknown): Lie =>
    (call, result) =>
      call.method === method ? change(result, call.params) : result;
  const to = (params: readonly unknown[]): number => Number((params[0] as { to: string }).to);

  const lacks: readonly [name: string, lie: Lie, missing: string, message: RegExp][] = [
    [
      "P256VERIFY",
      answer("eth_call", (r, p) => (to(p) === 0x100 ? "0x" : r)),
      "precompiles",
      /lacks the precompiles P256VERIFY/,
    ],
    [
      "EIP-2537",
      answer("eth_call", (r, p) => (to(p) < 0x100 ? "0x" : r)),
      "precompiles",
      /BLS12_G1ADD.*BLS12_PAIRING_CHECK/,
    ],
    [
      "a final block",
      answer("eth_getBlockByNumber", (r, p) => (p[0] === "finalized" ? null : r)),
      "finality",
      /does not report a final block/,
    ],
    [
      "headers of Ethereum's kind",
      answer("eth_getBlockByNumber", (r) => ({ ...(r as object), hash: `0x${"1".repeat(64)}` })),
      "headers",
      /blocks cannot be verified/,
    ],
  ];
  for (const [name, lie, missing, message] of lacks) {
    it(`are reported if missing: ${name}`, async () => {
      proxy.lie = lie;
      const error = await failure(expectFitNodes([endpoint], 0, clock));
      expect(error.code).to.equal("unfit-node");
      expect(error.details["missing"]).to.equal(missing);
      expect(error.message).to.match(message).and.to.include(endpoint.label);
    });
  }

  const clients: readonly [version: string, refusal: Refusal, advice: RegExp][] = [
    [
      "reth/v2.5.2-abcdef/x86_64-unknown-linux-gnu",
      { code: -32602, message: "distance to target block exceeds maximum proof window" },
      /--rpc\.eth-proof-window/,
    ],
    ["Geth/v1.17.0-stable/linux-amd64/go1.25", "missing trie node", /--history\.trienode/],
    ["Nethermind/v1.36.0", { code: -32002, message: "No state available for block" }, /--Pruning\.PruningBoundary/],
    ["erigon/3.4.0", "requested block is too old", /--prune\.include-commitment-history/],
    ["besu/v26.6.1/linux-x86_64/openjdk-java-21", "World state unavailable", /--bonsai-historical-block-limit/],
  ];
  for (const [version, refusal, advice] of clients) {
    it(`include proofs, and name the setting of ${version.split("/")[0]} for them`, async () => {
      proxy.refuse = ({ method }) => (method === "eth_getProof" ? refusal : undefined);
      proxy.lie = answer("web3_clientVersion", () => version);
      const error = await failure(expectFitNodes([endpoint], 0, clock));
      expect([error.code, error.details["missing"]]).to.deep.equal(["unfit-node", "proofs"]);
      expect(error.advice).to.match(advice);
    });
  }

  it("may be met a few blocks after a node was started, and for proofs by one of several", async () => {
    let refused = 0;
    proxy.refuse = ({ method }) => (method === "eth_getProof" && ++refused < 4 ? "no state yet" : undefined);
    await expectFitNodes([endpoint], 0, clock);
    expect(refused).to.equal(4);
    proxy.refuse = ({ method }) => (method === "eth_getProof" ? "never" : undefined);
    const other = endpointOf(chain.url);
    await expectFitNodes([endpoint, other], 0, clock);
    other.close();
  });

  describe("before a deployment", () => {
    before(async () => void (await recorder.record(1n, 1n)));
    type Proof = { readonly storageProof: readonly { readonly key: string }[] };
    const proofs = (change: (entries: Proof["storageProof"]) => unknown): Lie =>
      answer("eth_getProof", (r) => ({ ...(r as Proof), storageProof: change((r as Proof).storageProof) }));

    it("are met by a node that sorts proofs, and has none for an absent account, like Besu", async () => {
      proxy.lie = proofs((all) => (all.length === 1 ? [] : all.toSorted((a, b) => Number(a.key) - Number(b.key))));
      await expectFitChain(endpoint, 0);
    });

    const further: Record<string, Lie> = {
      "block-numbers": answer("eth_call", (r, p) => (Number.isNaN(to(p)) ? "0x01000000" : r)),
      receipts: answer("eth_getTransactionReceipt", (r) => ({ ...(r as object), type: "0x6a" })),
      logs: answer("eth_getLogs", () => []),
      proofs: proofs((all) => all.slice(0, 100)),
    };
    for (const [missing, lie] of Object.entries(further)) {
      it(`include ${missing}`, async () => {
        proxy.lie = lie;
        expect((await failure(expectFitChain(endpoint, 0))).details["missing"]).to.equal(missing);
      });
    }

    it("include proofs at the greatest age of the chain's final block", async () => {
      const newest = await chain.rpc("eth_blockNumber");
      proxy.refuse = ({ method, params }) => (method === "eth_getProof" && params[2] !== newest ? "old" : undefined);
      expect((await failure(expectDeepProofs(endpoint, 4))).message).to.include("no state that is 4 blocks old");
    });

    it("are reported as tested in part if the chain is shorter than that age", async () => {
      const said: string[] = [];
      for (const depth of [1, 9_000]) await expectDeepProofs(endpoint, depth, (what) => said.push(what));
      expect(said.join()).to.match(/^validators need proofs of state that is 9000 blocks old, but .* only \d+$/);
    });
  });

  describe("a chain that was reset", () => {
    it("is reported if it is shorter than the mesh is old, and if it has no contract at the anchor", async () => {
      const nowhere = `0x${"ab".repeat(20)}`;
      const shorter = await failure(expectAnchor(endpoint, nowhere, 1_000));
      expect([shorter.code, shorter.message]).to.satisfy(
        ([code, message]: [string, string]) => code === "no-mesh" && /was reset: it ends at block \d+/.test(message),
      );
      const other = await failure(expectAnchor(endpoint, nowhere, 0));
      expect([other.code, other.message]).to.satisfy(
        ([code, message]: [string, string]) => code === "no-mesh" && /or was reset/.test(message),
      );
      await expectAnchor(endpoint, recorder.address, 1_000);
    });

    it("is distinguished from a node that is still synchronising", async () => {
      proxy.lie = answer("eth_syncing", () => ({ currentBlock: "0x1", highestBlock: "0x99" }));
      expect((await failure(expectAnchor(endpoint, `0x${"ab".repeat(20)}`, 1_000))).code).to.equal("behind");
    });
  });
});
