/** The genesis, the settings and the process of a consortium node's CometBFT. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";

import { ed25519 } from "@noble/curves/ed25519.js";
import { hexToBytes } from "@noble/hashes/utils.js";

import * as v from "../../base/encoding/schema.js";
import { type NodeProcess, type NodeProcessOptions, startNodeProcess } from "../../ledger/node-process.js";
import { httpRequest } from "../../base/net/http-request.js";
import { makeFolder, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { retry } from "../../base/runtime/retry.js";
import { RETAINED_BLOCKS, VOTING_POWER } from "../bridge/bridge.js";
import { MAXIMUM_PROPOSAL_BYTES } from "../bridge/proposal.js";
import type { ChainFile, ChainGenesis } from "../chain-file.js";
import { type NodeFolder, peersOf } from "../node-folder.js";
import { rosterDigest } from "../roster.js";

const COMET = "cometbft";
const EVIDENCE_BYTES = 1 << 16;
/** Room in a block for its header, the votes, and CometBFT's evidence of misbehaving nodes. */
const OVERHEAD_BYTES = 1 << 18;
const BYTES_PER_SECOND = 20_000_000;
/**
 * Matches a fatal error in CometBFT's log. Only the start of a line is matched, because the rest can quote text from
 * another node, such as the chain name in its block proposal, which could imitate a failure.
 */
export const FAILURE_LINE = /^E\[[\d|:.-]+\] (?:CONSENSUS FAILURE|State sync failed)/;
/** CometBFT gets only PATH, because it reads settings from environment variables with several prefixes. */
const environment = (): NodeJS.ProcessEnv => ({ PATH: process.env["PATH"] });

/** CometBFT's record of its last vote. It is outside the databases, which a node may discard. */
export const signedFile = (folder: NodeFolder): string => folder.file("data", "signed.json");
export const cometHome = (folder: NodeFolder): string => folder.file("data", "comet");

/**
 * Settings for CometBFT's state sync: a block that its light client trusts, and the servers that the light client asks.
 */
export interface SnapshotTrust {
  readonly height: number;
  readonly hash: string;
  readonly servers: readonly string[];
}

/** A decided EVM block. */
export interface Target {
  readonly number: number;
  readonly hash: string;
}

export interface CometStatus {
  readonly height: number;
  /** The oldest block that it keeps. */
  readonly base: number;
  /** The time of the newest block, in seconds since 1970. */
  readonly time: number;
  readonly isCatchingUp: boolean;
}

/** Returns the installed version. @throws SwarmkeepError `cometbft-missing` */
export async function expectComet(): Promise<string> {
  const version = await promisify(execFile)(COMET, ["version"], { env: environment(), timeout: 120_000 }).then(
    ({ stdout }) => stdout.trim().slice(0, 40),
    () => undefined,
  );
  // The release 0.40.1 calls itself 0.39.0.
  if (version !== undefined && /^v?0\.(39|40)\./.test(version)) return version;
  throw new SwarmkeepError(
    version === undefined ? "cometbft is not on the PATH" : `the installed cometbft is ${version}, and 0.40 is needed`,
    {
      kind: "environment",
      code: "cometbft-missing",
      advice:
        "Install the Debian package swarmkeep-engines. Or build it with `go install github.com/cometbft/cometbft/cmd/cometbft@v0.40.1`, and put it on the PATH.",
    },
  );
}

/** Starts CometBFT, which finds the bridge at `abci` in the folder `sockets`, and serves its RPC at `comet` there. */
export async function startComet(
  folder: NodeFolder,
  chain: ChainFile,
  sockets: string,
  trust: SnapshotTrust | undefined,
  signal: AbortSignal,
  onLine?: NodeProcessOptions["onLine"],
): Promise<NodeProcess> {
  const config = join(cometHome(folder), "config");
  await makeFolder(config);
  const files = {
    "config.toml": settingsOf(folder, chain, sockets, trust),
    "genesis.json": genesisOf(chain.genesis),
    "priv_validator_key.json": keyFile(folder.secrets.vote),
    "node_key.json": keyFile(folder.secrets.comet),
  };
  for (const [name, content] of Object.entries(files)) await writeAtomically(join(config, name), content);
  return startNodeProcess({
    kind: COMET,
    program: COMET,
    words: ["start", `--home=${cometHome(folder)}`],
    env: environment(),
    ready: /Started node/,
    // The process outlives a failure of its consensus, such as on a full disk.
    fatal: FAILURE_LINE,
    explain: (line) => (line.startsWith("panic: ") || FAILURE_LINE.test(line) ? `has failed: ${line}` : undefined),
    onLine,
    signal,
  });
}

/**
 * Reads the database of a stopped CometBFT. If it cannot replay the blocks after `head`, because it has pruned them or
 * began with a snapshot, returns a block from which it can. A quorum has executed that block.
 */
export async function replayStart(
  folder: NodeFolder,
  sockets: string,
  head: number,
  signal: AbortSignal,
): Promise<Target | undefined> {
  const inspector = await startNodeProcess({
    kind: COMET,
    program: COMET,
    words: ["inspect", `--home=${cometHome(folder)}`, `--rpc.laddr=unix://${join(sockets, "comet")}`],
    env: environment(),
    ready: /starting inspect server/,
    explain: () => undefined,
    signal,
  });
  try {
    // The inspector does not say when it listens.
    const ask = (params: object): Promise<Buffer> =>
      retry(() => askComet(sockets, { method: "commit", params }), { attempts: 100, signal, delayAfter: () => 50 });
    if (!(await ask({ height: String(head + 1) })).includes("is not available, lowest height is")) return undefined;
    return targetOf(v.readJson(COMMIT, await ask({}), v.unexpected("the newest block of CometBFT")));
  } finally {
    await inspector.stop();
  }
}

const HASH = v.text("a hash", /^[0-9A-F]{64}$/);
/** An answer to the method `commit`. */
export const COMMIT = v.object({
  result: v.object({
    signed_header: v.object({
      header: v.object({ height: v.integer(), app_hash: HASH }),
      commit: v.object({ block_id: v.object({ hash: HASH }) }),
    }),
  }),
});

/** A header of CometBFT has the hash of the previous EVM block. */
export function targetOf({ result }: v.InferOutput<typeof COMMIT>): Target {
  const { height, app_hash: hash } = result.signed_header.header;
  return { number: height - 1, hash: `0x${hash.toLowerCase()}` };
}

/** Sends a request of JSON-RPC to the local CometBFT. */
export async function askComet(sockets: string, request: object): Promise<Buffer> {
  const { body } = await httpRequest("http://localhost/", {
    socketPath: join(sockets, "comet"),
    agent: false,
    method: "POST",
    body: JSON.stringify({ jsonrpc: "2.0", id: 1, ...request }),
    maximumBytes: 1 << 20,
    milliseconds: 3_000,
  });
  return body;
}

const SYNC_INFO = v.object({
  latest_block_height: v.integer(),
  earliest_block_height: v.integer(),
  latest_block_time: v.string(),
  catching_up: v.boolean(),
});
const STATUS = v.object({ result: v.object({ sync_info: SYNC_INFO }) });

export async function cometStatus(sockets: string): Promise<CometStatus> {
  const answer = await askComet(sockets, { method: "status" });
  const info = v.readJson(STATUS, answer, v.unexpected("the status of CometBFT")).result.sync_info;
  return {
    height: info.latest_block_height,
    base: info.earliest_block_height,
    time: Math.floor(Date.parse(info.latest_block_time) / 1000),
    isCatchingUp: info.catching_up,
  };
}

const CONNECTION = v.object({
  node_info: v.object({ id: v.string() }),
  connection_status: v.object({ RecvMonitor: v.object({ Idle: v.string() }) }),
});
const NET_INFO = v.object({ result: v.object({ peers: v.array(CONNECTION) }) });

/** Returns the seconds for which each connected peer has sent nothing, by its identifier. */
export async function cometSilences(sockets: string): Promise<Map<string, number>> {
  const answer = await askComet(sockets, { method: "net_info" });
  const { peers } = v.readJson(NET_INFO, answer, v.unexpected("the peers of CometBFT")).result;
  return new Map(peers.map((peer) => [peer.node_info.id, Number(peer.connection_status.RecvMonitor.Idle) / 1e9]));
}

function keyFile(seed: Uint8Array): string {
  const value = Buffer.concat([seed, ed25519.getPublicKey(seed)]).toString("base64");
  return JSON.stringify({ priv_key: { type: "tendermint/PrivKeyEd25519", value } });
}

function genesisOf({ time, founders }: ChainGenesis): string {
  return JSON.stringify({
    genesis_time: new Date(time * 1000).toISOString(),
    chain_id: `swarmkeep-${rosterDigest(founders).slice(2, 34)}`,
    consensus_params: {
      block: { max_bytes: String(MAXIMUM_PROPOSAL_BYTES + OVERHEAD_BYTES), max_gas: "-1" },
      // CometBFT does not prune a header while evidence of misbehaviour in that block is still admissible. So let such
      // evidence expire together with the retained blocks.
      evidence: {
        max_age_num_blocks: String(RETAINED_BLOCKS),
        max_age_duration: "1",
        max_bytes: String(EVIDENCE_BYTES),
      },
      validator: { pub_key_types: ["ed25519"] },
    },
    validators: founders.nodes.map(({ voteKey }) => ({
      pub_key: { type: "tendermint/PubKeyEd25519", value: Buffer.from(hexToBytes(voteKey)).toString("base64") },
      power: String(VOTING_POWER),
    })),
  });
}

/** Returns the content of CometBFT's config.toml. */
export function settingsOf(folder: NodeFolder, { roster }: ChainFile, sockets: string, trust?: SnapshotTrust): string {
  const peers = peersOf(folder, roster);
  const settings = {
    moniker: "swarmkeep",
    proxy_app: `unix://${join(sockets, "abci")}`,
    priv_validator_state_file: signedFile(folder),
    // The module for evidence prints text of other nodes with its line breaks, which could imitate a failure.
    log_level: "main:info,evidence:none,*:error",
    filter_peers: true,
    "rpc.laddr": `unix://${join(sockets, "comet")}`,
    "p2p.laddr": `tcp://${folder.settings.listen}`,
    // Readers dial the voting nodes, and need not accept connections.
    "p2p.persistent_peers": peers
      .filter((peer) => roster.nodes.includes(peer))
      .map(({ cometId, endpoint }) => `${cometId}@${endpoint}`)
      .join(),
    "p2p.unconditional_peer_ids": peers.map(({ cometId }) => cometId).join(),
    "p2p.pex": false,
    "p2p.addr_book_strict": false,
    "p2p.allow_duplicate_ip": true,
    "p2p.send_rate": BYTES_PER_SECOND,
    "p2p.recv_rate": BYTES_PER_SECOND,
    // Disable CometBFT's mempool, since the geth nodes exchange transactions themselves. It gets size 0 instead of the
    // type "nop", with which CometBFT cannot start by state sync.
    "mempool.size": 0,
    "mempool.broadcast": false,
    "consensus.timeout_propose": "2s",
    // The wait between blocks. Each block advances the chain's time by at least a second, so blocks must be a second
    // apart on average, or that time runs ahead. 1.5 s ensures this even if a third of the proposers skip the wait.
    "consensus.timeout_commit": "1.5s",
    // Nodes compare their votes this often while they wait after a block, with a kilobyte for each message.
    "consensus.peer_query_maj23_sleep_duration": "3s",
    // A node refuses a block from further in the future, since the chain's time never goes back. It so also stops
    // voting if its own clock is that slow, which the default of one minute would make too likely.
    "consensus.block_time_tolerance": "10m",
    "storage.discard_abci_responses": true,
    "tx_index.indexer": "null",
    ...(trust && {
      "statesync.enable": true,
      "statesync.rpc_servers": trust.servers.join(),
      "statesync.trust_height": trust.height,
      "statesync.trust_hash": trust.hash,
      "statesync.discovery_time": "5s",
      "statesync.temp_dir": sockets,
    }),
  };
  return Object.entries(settings)
    .map(([name, value]) => `${name} = ${JSON.stringify(value)}\n`)
    .join("");
}
