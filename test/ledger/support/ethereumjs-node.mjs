/**
 * A development chain on the EVM, the trie and the blocks of EthereumJS, which share no code with the other nodes of
 * the tests. Usage:
 *
 *     node ethereumjs-node.mjs FOLDER [HARDFORK]
 *
 * FOLDER contains @ethereumjs/vm. Prints its address, creates a block for each transaction, and ends with its standard
 * input.
 */
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { join } from "node:path";

const [folder, hardfork = "osaka"] = process.argv.slice(2);
const require = createRequire(join(folder, "index.js"));
const { createVM, buildBlock, runTx } = require("@ethereumjs/vm");
const { createBlock } = require("@ethereumjs/block");
const { Mainnet, createCustomCommon } = require("@ethereumjs/common");
const { getMerkleStateProof } = require("@ethereumjs/statemanager");
const { createTx, createTxFromRLP } = require("@ethereumjs/tx");
const util = require("@ethereumjs/util");

const CHAIN_ID = 31337;
const BLOCK_GAS = 200_000_000n;
/** EIP-7825. The next fork counts gas for new state separately (EIP-8037). */
const MOST_GAS = hardfork === "amsterdam" ? BLOCK_GAS : 1n << 24n;
/** Contracts that every block calls (EIP-7002, EIP-7251, EIP-8282), without effect here. */
const SYSTEM = [
  "0x00000961ef480eb55e80d19ad83579a64c007002",
  "0x0000bbddc7ce488642fb579f8b00f3a590007251",
  "0x0000bff46984e3725691fa540a8c7589300d8282",
  "0x000064d678505ad48f8ccb093bc65613800e8282",
];

const hex = (value) => `0x${BigInt(value).toString(16)}`;
const address = (text) => util.createAddressFromString(text);
const bytes = (text) => util.hexToBytes(text);
const text = (value) => util.bytesToHex(value);

const common = createCustomCommon({ chainId: CHAIN_ID }, Mainnet, { hardfork });
const blocks = [];
const blockchain = {
  getBlock: async (id) => blocks[Number(id)]?.block,
  putBlock: async () => undefined,
  shallowCopy: () => blockchain,
};
const vm = await createVM({ common, blockchain });
const state = vm.stateManager;
const receipts = new Map();
let [ahead, nextTime] = [0, undefined];

const blockOpts = { common, freeze: false, putBlockIntoBlockchain: false };

async function mine(transactions = []) {
  const parent = blocks.at(-1).block;
  const clock = BigInt(Math.floor(Date.now() / 1000) + ahead);
  const least = parent.header.timestamp + 1n;
  const timestamp = nextTime ?? (clock > least ? clock : least);
  nextTime = undefined;
  ahead = Math.max(ahead, Number(timestamp) - Math.floor(Date.now() / 1000));
  const number = BigInt(blocks.length);
  const headerData = { timestamp, gasLimit: BLOCK_GAS, number };
  if (hardfork === "amsterdam") headerData.slotNumber = number;
  const builder = await buildBlock(vm, { parentBlock: parent, headerData, blockOpts });
  const results = [];
  for (const tx of transactions) results.push(await builder.addTransaction(tx, { skipHardForkValidation: true }));
  const { block } = await builder.build();
  const blockHash = text(block.hash());
  const logs = [];
  for (const [i, result] of results.entries()) {
    const transactionHash = text(transactions[i].hash());
    const place = { blockNumber: hex(number), blockHash, transactionHash, transactionIndex: hex(i) };
    const own = (result.receipt.logs ?? []).map(([by, topics, data], j) => ({
      ...place,
      address: text(by),
      topics: topics.map(text),
      data: text(data),
      logIndex: hex(logs.length + j),
      removed: false,
    }));
    logs.push(...own);
    receipts.set(transactionHash, {
      ...place,
      from: transactions[i].getSenderAddress().toString(),
      to: transactions[i].to?.toString() ?? null,
      contractAddress: result.createdAddress?.toString() ?? null,
      status: hex(result.receipt.status),
      gasUsed: hex(result.totalGasSpent),
      cumulativeGasUsed: hex(result.receipt.cumulativeBlockGasUsed),
      effectiveGasPrice: hex(block.header.baseFeePerGas),
      logs: own,
      logsBloom: text(result.receipt.bitvector),
      ...transactions[i].toJSON(),
      type: "0x2",
      input: text(transactions[i].data),
      gas: hex(transactions[i].gasLimit),
    });
  }
  blocks.push({ block, logs, hashes: transactions.map((tx) => text(tx.hash())) });
}

function numberOf(tag) {
  if (tag === undefined || ["latest", "pending", "finalized", "safe"].includes(tag)) return blocks.length - 1;
  return tag === "earliest" ? 0 : Number(tag);
}

function shown(entry) {
  if (entry === undefined) return null;
  const { uncleHash, coinbase, transactionsTrie, receiptTrie, ...rest } = entry.block.header.toJSON();
  const names = {
    sha3Uncles: uncleHash,
    miner: coinbase,
    transactionsRoot: transactionsTrie,
    receiptsRoot: receiptTrie,
  };
  return { ...rest, ...names, hash: text(entry.block.hash()), size: "0x1", transactions: entry.hashes, uncles: [] };
}

/** Executes a transaction without a signature or effects. */
async function attempt(call, gasLimit) {
  const head = blocks.at(-1).block;
  const from = address(call.from ?? `0x${"0".repeat(40)}`);
  const fields = { to: call.to, data: call.data ?? call.input ?? "0x", value: call.value ?? 0, gasLimit };
  const tx = createTx({ ...fields, type: 2, chainId: CHAIN_ID, maxFeePerGas: 1n << 40n }, { common, freeze: false });
  tx.getSenderAddress = () => from;
  tx.isSigned = () => true;
  tx.hash = () => new Uint8Array(32);
  await vm.evm.journal.checkpoint();
  await state.modifyAccountFields(from, { balance: 1n << 100n });
  try {
    const skips = {
      skipNonce: true,
      skipBalance: true,
      skipBlockGasLimitValidation: true,
      skipHardForkValidation: true,
    };
    return await runTx(vm, { tx, block: head, ...skips });
  } finally {
    await vm.evm.journal.revert();
  }
}

function expectSuccess({ execResult }) {
  if (execResult.exceptionError === undefined) return;
  const data = text(execResult.returnValue);
  throw Object.assign(new Error(`execution reverted: ${execResult.exceptionError.error}`), { code: 3, data });
}

async function estimate(call) {
  const full = await attempt(call, MOST_GAS);
  expectSuccess(full);
  // The gas that calls hold back (EIP-150) is not known in advance.
  for (let gas = full.totalGasSpent + (full.gasRefund ?? 0n); gas < MOST_GAS; gas += gas / 50n) {
    const { execResult } = await attempt(call, gas).catch(() => ({ execResult: { exceptionError: true } }));
    if (execResult.exceptionError === undefined) return hex(gas);
  }
  return hex(MOST_GAS);
}

const accountOf = async (of) => (await state.getAccount(address(of))) ?? { balance: 0n, nonce: 0n };

const METHODS = {
  eth_chainId: () => hex(CHAIN_ID),
  net_version: () => String(CHAIN_ID),
  // Test helpers look for this name before they change the clock.
  web3_clientVersion: () => `anvil/ethereumjs-${hardfork}`,
  eth_accounts: () => [],
  eth_syncing: () => false,
  eth_blockNumber: () => hex(blocks.length - 1),
  eth_gasPrice: () => hex(blocks.at(-1).block.header.baseFeePerGas),
  eth_maxPriorityFeePerGas: () => "0x0",
  eth_getBalance: async (of) => hex((await accountOf(of)).balance),
  eth_getTransactionCount: async (of) => hex((await accountOf(of)).nonce),
  eth_getCode: async (of) => text(await state.getCode(address(of))),
  eth_getStorageAt: async (of, slot) => {
    const key = util.setLengthLeft(util.bigIntToBytes(BigInt(slot)), 32);
    return text(util.setLengthLeft(await state.getStorage(address(of), key), 32));
  },
  eth_getBlockByNumber: (tag) => shown(blocks[numberOf(tag)]),
  eth_getBlockByHash: (hash) => shown(blocks.find(({ block }) => text(block.hash()) === hash)),
  eth_call: async (call) => {
    const result = await attempt(call, MOST_GAS);
    expectSuccess(result);
    return text(result.execResult.returnValue);
  },
  eth_estimateGas: estimate,
  eth_sendRawTransaction: async (raw) => {
    const tx = createTxFromRLP(bytes(raw), { common });
    await mine([tx]);
    return text(tx.hash());
  },
  eth_getTransactionReceipt: (hash) => receipts.get(hash) ?? null,
  eth_getTransactionByHash: (hash) => {
    const receipt = receipts.get(hash);
    return receipt === undefined ? null : { ...receipt, hash, gasPrice: receipt.effectiveGasPrice };
  },
  eth_getLogs: ({ address: by, topics = [], fromBlock, toBlock }) => {
    const wanted = by === undefined ? undefined : [by].flat().map((one) => one.toLowerCase());
    const fits = (log) =>
      (wanted === undefined || wanted.includes(log.address)) &&
      topics.every((topic, i) => topic === null || [topic].flat().includes(log.topics[i]));
    return blocks.slice(numberOf(fromBlock), numberOf(toBlock) + 1).flatMap(({ logs }) => logs.filter(fits));
  },
  eth_getProof: async (of, slots, tag) => {
    const past = state.shallowCopy();
    await past.setStateRoot(blocks[numberOf(tag)].block.header.stateRoot);
    const keys = slots.map((slot) => util.setLengthLeft(bytes(slot), 32));
    const proof = await getMerkleStateProof(past, address(of), keys);
    // The response of nodes for an account that does not exist.
    if (proof.storageProof.length === 0) {
      proof.storageProof = slots.map((key) => ({ key, value: "0x0", proof: [] }));
    }
    return proof;
  },
  hardhat_setBalance: async (of, balance) => {
    await state.modifyAccountFields(address(of), { balance: BigInt(balance) });
    // The next header uses this state.
    return true;
  },
  evm_increaseTime: (seconds) => {
    ahead += Number(seconds);
    return ahead;
  },
  evm_setNextBlockTimestamp: (time) => {
    nextTime = BigInt(time);
    return true;
  },
  evm_mine: () => mine().then(() => "0x0"),
  hardhat_mine: async (count = "0x1") => {
    for (let i = 0; i < Number(count); i++) await mine();
    return true;
  },
};
METHODS.anvil_setBalance = METHODS.hardhat_setBalance;

for (const system of SYSTEM) await state.putCode(address(system), bytes("0x00"));
const genesis = { number: 0, gasLimit: BLOCK_GAS, baseFeePerGas: 7n, stateRoot: await state.getStateRoot() };
blocks.push({ block: createBlock({ header: genesis }, { common, freeze: false }), logs: [], hashes: [] });

let turn = Promise.resolve();
/** Processes requests in sequence, since there is one state. */
function answer({ id, method, params = [] }) {
  const done = turn.then(async () => {
    if (METHODS[method] === undefined) throw Object.assign(new Error(`no method ${method}`), { code: -32601 });
    return METHODS[method](...params);
  });
  turn = done.catch(() => undefined);
  return done.then(
    (result) => ({ jsonrpc: "2.0", id, result }),
    ({ code = -32000, message, data }) => ({ jsonrpc: "2.0", id, error: { code, message, data } }),
  );
}

// If an idle connection ended while a block is computed, the next request on it would fail.
const server = createServer({ keepAliveTimeout: 0 }, async (request, response) => {
  let body = "";
  for await (const chunk of request) body += chunk;
  const asked = JSON.parse(body);
  const answers = Array.isArray(asked) ? await Promise.all(asked.map(answer)) : await answer(asked);
  response.setHeader("content-type", "application/json");
  response.end(JSON.stringify(answers));
});
server.listen(0, "127.0.0.1", () => console.log(`http://127.0.0.1:${server.address().port}`));
process.stdin.on("end", () => process.exit(0)).resume();
