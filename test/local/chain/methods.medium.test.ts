/** The limits of a client of the chain's port, which each machine of a spread mesh reaches. */
import { expect } from "chai";
import { ZeroHash, concat, encodeRlp, toBeHex } from "ethers";

import { expectDevelopmentChain } from "../../../src/ledger/development-chain.js";
import { LOCAL_CHAIN_ID, type LocalNode, availableKinds } from "../../../src/ledger/local-node.js";
import { JsonRpcSocket } from "../../../src/ledger/socket.js";
import { startKeptChain } from "../../../src/local/chain/kept-chain.js";
import { RPC_ERROR } from "../../../src/local/chain/methods.js";
import { minesOnDemand } from "../../../src/operator/mesh/deployment-blocks.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { deployRecorder } from "../../ledger/support/chain.js";
import { failure } from "../../ledger/support/failure.js";
import { ChainClient } from "./chain-client.js";

const [SEVEN, STRANGER] = [toBeHex(7, 32), `0x${"ab".repeat(20)}`];
const CHANGES =
  `setCode setStorageAt setNonce setAccountCode setAccountStorageAt impersonateAccount impersonateSignature
  autoImpersonateAccount loadState reset revert rollback reorg setHead setTime increaseTime setNextBlockTimestamp
  dropTransaction sendUnsignedTransaction dealERC20`.split(/\s+/);

describe("the port of a kept chain", () => {
  let node: LocalNode;
  let client: ChainClient;
  let address: string;

  before(async function () {
    if (!availableKinds().includes("anvil")) this.skip();
    node = await startKeptChain({ folder: await scratchFolder(), port: 0, accounts: 1 });
    client = new ChainClient(node.url);
    ({ address } = await deployRecorder(client));
  });
  after(async () => {
    client?.close();
    await node?.stop();
    await removeScratchFolders();
  });

  async function expectUnchanged(): Promise<void> {
    await client.mine(1);
    expect(await client.rpc("eth_getStorageAt", address, "0x0", "latest")).to.equal(ZeroHash);
    expect(await client.rpc("eth_getCode", address, "latest")).not.to.equal("0x00");
  }

  it("lets no client rewrite a contract's storage or code", async () => {
    const calls = ["anvil", "hardhat", "evm", "eth", "debug"].flatMap((space) =>
      CHANGES.map((name) => ({
        id: 1,
        method: `${space}_${name}`,
        params: name.endsWith("Code") ? [address, "0x00"] : [address, "0x0", SEVEN],
      })),
    );
    calls.push({ id: 1, method: "evm_mine", params: ["0xffffffff"] });
    const batch = (await (await fetch(node.url, { method: "POST", body: JSON.stringify(calls) })).json()) as unknown[];
    const socket = await JsonRpcSocket.open(node.webSocketUrl, "chain", 60_000);
    const single = await Promise.all(calls.map(({ method, params }) => socket.request(method, params, 60_000)));
    socket.abandon();
    for (const answer of [...batch, ...single]) {
      expect(answer).to.have.nested.property("error.code", RPC_ERROR.method);
      expect(answer).to.have.nested.property("error.message").that.includes("does not offer");
    }
    await expectUnchanged();
  });

  it("keeps nothing of a simulation's overrides", async () => {
    const [call, stateOverrides] = [{ to: address }, { [address]: { code: "0x00", stateDiff: { [ZeroHash]: SEVEN } } }];
    for (const method of ["eth_call", "eth_estimateGas"]) await client.rpc(method, call, "latest", stateOverrides);
    await client.rpc("debug_traceCall", call, "latest", { stateOverrides });
    await client.rpc("eth_simulateV1", { blockStateCalls: [{ stateOverrides, calls: [call] }] }, "latest");
    await expectUnchanged();
  });

  it("accepts no transaction without its sender's signature, such as a rollup's deposit", async () => {
    await client.rpc("anvil_setBalance", STRANGER, toBeHex(10n ** 18n));
    const call = { from: STRANGER, to: address, data: concat([ZeroHash, SEVEN]), gas: "0x030000" };
    const deposit = concat(["0x7e", encodeRlp([SEVEN, STRANGER, address, "0x", "0x", call.gas, "0x", call.data])]);
    for (const [method, sent, reason] of [
      ["eth_sendTransaction", call, /no signer/i],
      ["eth_sendTransaction", { ...call, type: "0x7e", sourceHash: SEVEN, mint: "0x0", isSystemTx: false }, /deposit/i],
      ["eth_sendRawTransaction", deposit, /deposit/i],
    ] as const) {
      expect((await failure(client.rpc(method, sent))).message).to.match(reason);
    }
    await expectUnchanged();
  });

  it("reports automine to Ignition, but does not pass as a development node", async () => {
    expect(await client.rpc("hardhat_getAutomine")).to.equal(true);
    const endpoint = { chainId: LOCAL_CHAIN_ID, label: "chain", send: (method: string) => client.rpc(method) };
    expect(await minesOnDemand(endpoint)).to.equal(false);
    const refusal = await expectDevelopmentChain(endpoint).catch((error: unknown) => error);
    expect(refusal).to.have.property("code", "not-development-chain");
  });

  it("does not pass as a development node if the question for its metadata fails", async () => {
    const lost = new Error("the connection was reset");
    const send = (method: string) => (method === "hardhat_metadata" ? Promise.reject(lost) : client.rpc(method));
    const endpoint = { chainId: LOCAL_CHAIN_ID, label: "chain", send };
    expect(await expectDevelopmentChain(endpoint).catch((error: unknown) => error)).to.equal(lost);
    expect(await minesOnDemand(endpoint)).to.equal(false);
  });

  it("sets any balance, as scripts do that fund or drain an account", async () => {
    for (const amount of ["0x7", "0x5", "0x0"]) {
      await client.rpc("hardhat_setBalance", STRANGER, amount);
      expect(await client.rpc("eth_getBalance", STRANGER, "latest")).to.equal(amount);
    }
  });
});
