/** The genesis, the settings and the process of a consortium node's geth. */
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import * as v from "../../base/encoding/schema.js";
import { type NodeProcess, type NodeProcessOptions, startNodeProcess } from "../../ledger/node-process.js";
import { formatEndpoint } from "../../base/net/endpoint.js";
import { readIfPresent, readLimited, writeAtomically } from "../../base/runtime/atomic-file.js";
import { GETH, GETH_OPTIONS, gethEnvironment, osakaRules } from "../geth/geth-program.js";
import { type GethSocket, askGeth } from "../geth/geth-socket.js";
import { GAS_LIMIT } from "../bridge/proposal.js";
import type { ChainFile, ChainGenesis } from "../chain-file.js";
import { LOWEST_TIP_WEI } from "../flood/flood.js";
import { type NodeFolder, peersOf } from "../node-folder.js";
import { type ChainNode, type Roster, allNodes, portOf, rosterDigest } from "../roster.js";
import { type ForkTimes, FORKS, scheduled } from "../rules.js";

/** The contracts of EIP-4788 and EIP-2935. They change the state in each block, which makes geth write it regularly. */
const HISTORIES = ["000f3df6d732807ef1319fb7b8bb8522d0beac02", "0000f90827f1c53a10cb7a02335b175320002935"];
/**
 * The request queue contracts of EIP-7002 and EIP-7251, which must have code. There is no beacon chain to serve their
 * requests, so they get code that stops at once.
 */
const QUEUES = ["00000961ef480eb55e80d19ad83579a64c007002", "0000bbddc7ce488642fb579f8b00f3a590007251"];

async function genesisOf({ time, balances, founders }: ChainGenesis): Promise<string> {
  const { config, contracts } = await osakaRules(founders.chainId);
  return JSON.stringify({
    config,
    difficulty: "0",
    gasLimit: String(GAS_LIMIT),
    timestamp: String(time),
    extraData: rosterDigest(founders),
    alloc: Object.fromEntries([
      ...balances.map(({ account, wei }) => [account.slice(2).toLowerCase(), { balance: wei }]),
      ...HISTORIES.map((address) => [address, contracts[address]]),
      ...QUEUES.map((address) => [address, { balance: "0", code: "0x00" }]),
    ]),
  });
}

const GENESIS = v.looseObject({ config: v.looseObject({ blobSchedule: v.anyObject }) });

/**
 * Returns the stored genesis with the times of later forks, which do not affect its hash. geth's flags such as
 * `--override.bpo1` would not do, since it also needs each fork's limits for blobs.
 */
async function withForks(path: string, times: ForkTimes | undefined): Promise<string> {
  const genesis = v.readJson(GENESIS, await readLimited(path), v.damagedFile(path));
  for (const [name, time] of scheduled(times)) {
    genesis.config[`${name}Time`] = time;
    genesis.config.blobSchedule[name] = FORKS[name];
  }
  return JSON.stringify(genesis);
}

function enodesOf(folder: NodeFolder, roster: Roster): string[] {
  return peersOf(folder, roster).map(
    ({ gethId, endpoint }) => `enode://${gethId}@${formatEndpoint(portOf(endpoint, "geth"))}`,
  );
}

/** Gives a running geth the peers of the next roster. It disconnects those that have left, and refuses them. */
export async function changePeers(
  geth: Pick<GethSocket, "send">,
  folder: NodeFolder,
  from: Roster,
  to: Roster,
): Promise<void> {
  const [before, after] = [enodesOf(folder, from), enodesOf(folder, to)];
  for (const enode of before.filter((one) => !after.includes(one))) {
    await geth.send("admin_removeTrustedPeer", enode);
    await geth.send("admin_removePeer", enode);
  }
  for (const enode of after.filter((one) => !before.includes(one))) {
    await geth.send("admin_addTrustedPeer", enode);
    await geth.send("admin_addPeer", enode);
  }
}

const PEERS = v.array(v.object({ enode: v.string() }));

/**
 * Disconnects the peers that are not in the roster, and returns the nodes that are connected. geth decides on a peer at
 * the start of a handshake, so a node that has left can still complete one after `changePeers`.
 */
export async function checkPeers(geth: Pick<GethSocket, "send">, roster: Roster): Promise<ChainNode[]> {
  const connected: ChainNode[] = [];
  for (const { enode } of await askGeth(geth, PEERS, "admin_peers")) {
    const node = allNodes(roster).find(({ gethId }) => enode.startsWith(`enode://${gethId}@`));
    if (node === undefined) await geth.send("admin_removePeer", enode);
    else connected.push(node);
  }
  return connected;
}

export interface GethOptions extends Pick<NodeProcessOptions, "onLine"> {
  /** With `snap`, an empty geth downloads a recent state, and executes no block until it has one. */
  readonly syncMode?: "full" | "snap";
}

/** Starts geth with its Unix socket `geth` in the folder `sockets`. Its port for JSON-RPC stays closed. */
export async function startGeth(
  folder: NodeFolder,
  { genesis, roster }: ChainFile,
  sockets: string,
  signal: AbortSignal,
  { onLine, syncMode = "full" }: GethOptions = {},
): Promise<NodeProcess> {
  const file = (name: string): string => folder.file("data", name);
  if ((await readIfPresent(file("geth.json"))) === undefined)
    await writeAtomically(file("geth.json"), await genesisOf(genesis));
  await writeAtomically(file("geth-forks.json"), await withForks(file("geth.json"), roster.forks));
  const peers = enodesOf(folder, roster);
  const settings = [
    "[Node.P2P]",
    `ListenAddr = "${formatEndpoint(portOf(folder.settings.listen, "geth"))}"`,
    "BootstrapNodes = []",
    "BootstrapNodesV5 = []",
    `StaticNodes = ${JSON.stringify(peers)}`,
    `TrustedNodes = ${JSON.stringify(peers)}`,
    // Reserves all peer slots for outgoing connections, so that only trusted nodes can connect inbound.
    "DialRatio = 1",
  ];
  await writeAtomically(file("geth.toml"), `${settings.join("\n")}\n`);
  await writeAtomically(file("geth.key"), bytesToHex(folder.secrets.geth));
  return startNodeProcess({
    kind: GETH,
    program: GETH,
    words: [
      `--config=${file("geth.toml")}`,
      `--datadir=${file("geth")}`,
      `--override.genesis=${file("geth-forks.json")}`,
      `--nodekey=${file("geth.key")}`,
      `--networkid=${roster.chainId}`,
      `--ipcpath=${join(sockets, "geth")}`,
      "--authrpc.addr=127.0.0.1",
      "--authrpc.port=0",
      "--nodiscover",
      "--nat=none",
      `--miner.gaslimit=${GAS_LIMIT}`,
      // geth adds no further transaction to a block after this time, which is half of CometBFT's wait for a proposal.
      "--miner.recommit=1s",
      // A mesh uses no blobs, and by default a peer could store 2.5 GB of them here.
      `--blobpool.datacap=${16 << 20}`,
      `--txpool.pricelimit=${LOWEST_TIP_WEI}`,
      // geth suggests the tips of recent blocks, and repeats its last suggestion while blocks are empty. A few high tips
      // would so raise all fees for good. Tips are burnt, and the base fee ends congestion, so the lowest is enough.
      `--gpo.maxprice=${LOWEST_TIP_WEI}`,
      `--syncmode=${syncMode}`,
      "--history.state=10000",
      "--datadir.minfreedisk=64",
      ...GETH_OPTIONS,
    ],
    env: gethEnvironment(),
    ready: /IPC endpoint opened/,
    explain: (line) => (/Low disk space/.test(line) ? "has too little disk space" : undefined),
    onLine,
    signal,
  });
}
