/** The paths of EIP-3091 in a browser, for transactions that do not concern the mesh, on both development nodes. */
import { expect } from "chai";
import { AbiCoder, type TransactionReceipt, concat, parseEther, toQuantity } from "ethers";
import { network } from "hardhat";
import type { Browser } from "playwright-core";

import { LOCAL_CHAIN_ID, type LocalNode, startLocalNode } from "../../src/ledger/local-node.js";
import { type RunningExplorer, startExplorer } from "../../src/explorer/explorer.js";
import type { RecentTransactions } from "../../src/explorer/views/addresses/view.js";
import { type Mesh, openMesh } from "../contracts/mesh.js";
import { getFrom, untilIndexed } from "./api.js";
import {
  DESK,
  PHONE,
  type Watched,
  accessProblems,
  openPage,
  overflow,
  picture,
  settled,
  skipWithoutBrowser,
  startBrowser,
} from "./browser.js";

/**
 * Creates a contract that logs its input under the topic 7 if the call has a value, and otherwise reverts with its input.
 * Its code: CALLDATACOPY(0, 0, size), JUMPI(11, CALLVALUE), REVERT(0, size), JUMPDEST, LOG1(0, size, 7).
 */
const ECHO = "0x70365f5f3734600b57365ffd5b6007365fa15f526011600ff3";
const TOO_LATE = concat(["0x08c379a0", AbiCoder.defaultAbiCoder().encode(["string"], ["too late"])]);
const FRIEND = `0x${"ab".repeat(20)}`;
const UNKNOWN = `0x${"9".repeat(64)}`;

for (const kind of ["hardhat", "anvil"] as const) {
  describe(`the paths of EIP-3091 on ${kind}`, () => {
    let node: LocalNode;
    let mesh: Mesh;
    let explorer: RunningExplorer;
    let browser: Browser;
    let watched: Watched;
    let own: Record<"transfer" | "deployment" | "call" | "failure", TransactionReceipt>;
    let contract: string;

    const rpc = (method: string, ...params: unknown[]) => mesh.on.ethers.provider.send(method, params);
    const send = (fields: object): Promise<string> =>
      rpc("eth_sendTransaction", { from: mesh.stranger.address, gas: "0x20000", ...fields });

    async function mined(fields: object): Promise<TransactionReceipt> {
      const hash = await send(fields);
      await rpc("evm_mine");
      return (await mesh.on.ethers.provider.getTransactionReceipt(hash))!;
    }

    async function textAt(path: string, name?: string): Promise<string> {
      await watched.page.goto(explorer.url + path);
      await settled(watched.page);
      if (name !== undefined) await picture(watched.page, `${name}-${kind}`);
      return (await watched.page.locator("main h1 ~ *").allInnerTexts()).join(" ").replace(/\s+/g, " ");
    }

    before(async function () {
      skipWithoutBrowser(this);
      node = await startLocalNode({ kind, blockSeconds: 0 });
      mesh = await openMesh(await network.create({ network: "localhost", override: { url: node.url } }));
      await rpc("evm_setIntervalMining", 0);
      await rpc("evm_setAutomine", false);
      const transfer = await mined({ to: FRIEND, value: toQuantity(parseEther("1.5")) });
      const deployment = await mined({ data: ECHO });
      contract = deployment.contractAddress!;
      const call = await mined({ to: contract, data: "0xc0ffee0042", value: toQuantity(parseEther("2")) });
      own = { transfer, deployment, call, failure: await mined({ to: contract, data: TOO_LATE }) };
      const anchor = await mesh.anchor.getAddress();
      explorer = await startExplorer({
        rpc: node.url,
        anchor,
        chainId: LOCAL_CHAIN_ID,
        firstBlock: 1,
        port: 0,
        pollMs: 50,
        retained: 40,
      });
      await untilIndexed(explorer, mesh.on.ethers.provider);
      browser = await startBrowser();
      watched = await openPage(await browser.newContext({ viewport: DESK }), explorer.url);
    });

    afterEach(() => expect(watched.complaints).to.deep.equal([]));

    after(async () => {
      await browser?.close();
      await explorer?.close();
      await mesh?.on.close();
      await node?.stop();
    });

    it("show a user's transfer, deployment, failure and call", async () => {
      expect(await textAt(`/tx/${own.transfer.hash}`)).to.match(/succeeded Transfer of 1.5 ETH .* Gas 21,000/);
      expect(await textAt(`/tx/${own.deployment.hash}`)).to.contain(`New contract ${contract.toLowerCase()}`);
      expect(await textAt(`/tx/${own.failure.hash}`, "own-failure")).to.match(/failed Call .*: too late\./);
      expect(await textAt(`/tx/${own.call.hash}`, "own-call")).to.match(
        /function 0xc0ffee00 .* with 2 ETH.* Topic 0 0x0{63}7 Data 0xc0ffee0042/,
      );
      expect(await accessProblems(watched.page)).to.deep.equal([]);
    });

    it("show a transaction of the mesh like its earlier path", async () => {
      const { hash } = mesh.fleets.deploymentTransaction()!;
      expect(await textAt(`/tx/${hash}`))
        .to.contain("deployed the contract FleetRegistry")
        .and.equal(await textAt(`/transactions/${hash}`));
    });

    it("show a pending transaction, and its outcome once it is mined", async () => {
      expect(await textAt(`/tx/${await send({ to: mesh.registrar.address })}`)).to.match(/pending .* Block none yet/);
      await rpc("evm_mine");
      await watched.page.getByText("succeeded").waitFor();
    });

    it("show a user's account and contract with their transactions", async () => {
      expect(await textAt(`/address/${FRIEND}`)).to.match(/Balance 1.5 ETH .* Transfer of 1.5 ETH/);
      expect(await textAt(`/address/${contract}`, "own-contract"))
        .to.match(/17 bytes .* from block 1 on .* 0x08c379a0 .* 0xc0ffee00 .* Deployment/)
        .and.equal(await textAt(`/token/${contract}`))
        .and.not.contain("Transfer");
      expect(await accessProblems(watched.page)).to.deep.equal([]);
    });

    it("show a block by number and by hash, also one before the index", async () => {
      for (const id of [own.call.blockNumber, own.call.blockHash]) {
        expect(await textAt(`/block/${id}`, "own-block")).to.match(/1 \(0 of the mesh\) .* function 0xc0ffee00/);
      }
      const { hash } = await rpc("eth_getBlockByNumber", "0x0", false);
      for (const id of [0, hash]) expect(await textAt(`/block/${id}`)).to.contain(`Hash ${hash}`);
    });

    it("explain an unknown or malformed value once, on a page that fits a phone", async () => {
      await watched.page.setViewportSize(PHONE);
      for (const [path, problem] of [
        [`/tx/${UNKNOWN}`, `The node of chain 31337 has no transaction ${UNKNOWN}`],
        [`/block/${UNKNOWN}`, `has no block ${UNKNOWN}`],
        ["/block/999999", "has no block 999999"],
        ["/tx/0x12", '0x and 64 hexadecimal digits, not "0x12"'],
        ["/address/alice", '0x and 40 hexadecimal digits, not "alice"'],
        ["/block/-1", 'number or hash, not "-1"'],
      ] as const) {
        expect((await textAt(path, `unknown-${path.split("/")[1]}`)).split(problem), path).to.have.length(2);
        expect(await overflow(watched.page), path).to.equal(0);
      }
      await watched.page.setViewportSize(DESK);
    });

    it("are found by the search for a hash that only the node knows", async () => {
      const paths = async (hash: string): Promise<string[]> =>
        (await getFrom<{ items: { path: string }[] }>(explorer, `/search?q=${hash}`)).items.map(({ path }) => path);
      expect(await paths(own.call.hash)).to.deep.equal([`/transactions/${own.call.hash}`]);
      expect(await paths((await rpc("eth_getBlockByNumber", "0x0", false)).hash)).to.deep.equal(["/blocks/0"]);
      expect(await paths(UNKNOWN)).to.deep.equal([]);
    });

    it("keep a contract's transactions beyond the retained blocks, and list an address's in pages", async () => {
      const before = await rpc("evm_snapshot");
      const receipts: TransactionReceipt[] = [];
      for (let i = 0; i < 100; i++) receipts.push(await mined({ to: FRIEND }));
      await untilIndexed(explorer, mesh.on.ethers.provider);
      expect(await textAt(`/address/${contract}`)).to.match(
        /from block 1 on .* 0x08c379a0 .* 0xc0ffee00 .* Deployment/,
      );
      expect(await textAt(`/address/${FRIEND}`)).not.to.contain("Transfer of 1.5 ETH");
      await watched.page.getByRole("link", { name: "Older transactions" }).click();
      await watched.page.getByText("Transfer of 1.5 ETH").waitFor();
      const { fromBlock, transactions } = await getFrom<RecentTransactions>(explorer, `/addresses/${FRIEND}/recent`);
      expect(fromBlock).to.equal(receipts[0]?.blockNumber);
      expect(transactions.map(({ hash }) => hash)).to.deep.equal(receipts.map(({ hash }) => hash).toReversed());
      await rpc("evm_revert", before);
      await untilIndexed(explorer, mesh.on.ethers.provider);
    });
  });
}
