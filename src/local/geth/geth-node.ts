/**
 * A local chain on an installed geth, with its database. geth runs as on a public chain, with its default limits, but
 * without peers and on loopback only. Its development mode is not used, since it loses final blocks in a crash.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import * as v from "../../base/encoding/schema.js";
import { freePorts } from "../../base/net/free-ports.js";
import { LedgerError } from "../../ledger/errors.js";
import { LOCAL_CHAIN_ID, type LocalNode } from "../../ledger/local-node.js";
import { type NodeProcess, startNodeProcess } from "../../ledger/node-process.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { type Clock, pause } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { retry } from "../../base/runtime/retry.js";
import { BlockProducer } from "./block-producer.js";
import { GETH, GETH_OPTIONS, expectGeth, gethEnvironment, localGenesis } from "../../chain/geth/geth-program.js";
import { type GethSocket, askGeth, openGethSocket, serveOnLoopback } from "../../chain/geth/geth-socket.js";
import { hardhatMetadata } from "../hardhat-metadata.js";
import { RecentBlocks } from "./recent-blocks.js";
import { LOOPBACK, type Relay, startRelay } from "./relay.js";

export interface GethOptions {
  /** Folder for the genesis and settings files, geth's own folder `data`, and the journal `recent`. */
  readonly folder: string;
  readonly port: number;
  readonly clock?: Clock;
}

export const ALONE = ["--nodiscover", "--maxpeers=0", "--nat=none"];
/** geth's configuration file. It is needed because no command-line option closes the peer-to-peer port. */
export const NO_PEER_PORT = '[Node.P2P]\nListenAddr = ""\nNoDial = true\n';
const IN_USE = "finds its database in use by another geth";
/** How long to wait for a geth process left by a killed `swarmkeep up`, which writes its state before exiting. */
const RELEASE_MILLISECONDS = 30_000;
/** How long to wait for geth's exit reason, which is more informative than the failed request's error. */
const EXIT_MILLISECONDS = 2_000;

/**
 * Starts geth and a block a second, and resolves once it answers with all blocks of earlier starts.
 * @throws SwarmkeepError `geth-missing`, `node-ended`, `journal-damaged`, `port-in-use`
 */
export async function startGethNode({ folder, port, clock }: GethOptions): Promise<LocalNode> {
  await expectGeth();
  await makeFolder(folder);
  const genesis = join(folder, "genesis.json");
  if ((await readIfPresent(genesis)) === undefined) await writeAtomically(genesis, await localGenesis());
  await writeAtomically(join(folder, "settings.toml"), NO_PEER_PORT);
  const recent = await RecentBlocks.open(join(folder, "recent"));
  let child: NodeProcess | undefined;
  let socket: GethSocket | undefined;
  let relay: Relay | undefined;
  const close = async (): Promise<void> => {
    await relay?.close();
    socket?.close();
    await child?.stop();
    await recent.close();
  };
  try {
    // Put the IPC socket into a private temporary folder: socket paths have at most 107 bytes, which the data folder's
    // path may exceed.
    const meeting = await mkdtemp(join(tmpdir(), "swarmkeep-geth-"));
    try {
      child = await startGeth(folder, genesis, join(meeting, "ipc"));
      socket = await openGethSocket(join(meeting, "ipc"));
    } finally {
      await rm(meeting, { recursive: true, force: true });
    }
    const producer = await BlockProducer.resume(socket, recent, clock);
    // geth answers requests for receipts with an error until a first block has started its indexer.
    await producer.produce();
    const [gethPort = 0] = await freePorts(1);
    await serveOnLoopback(socket, gethPort);
    const first = await askGeth(socket, v.object({ hash: v.string() }), "eth_getBlockByNumber", "0x0", false);
    relay = await startRelay({ port, gethPort, metadata: () => hardhatMetadata(first.hash, producer.head) });
    const stopping = new AbortController();
    const ended = supervise(producer.run(stopping.signal), child).finally(close);
    return {
      kind: "geth",
      url: `http://${LOOPBACK}:${port}`,
      webSocketUrl: `ws://${LOOPBACK}:${port}`,
      pid: child.pid,
      ended,
      stop: async () => {
        stopping.abort();
        await ended;
      },
    };
  } catch (error) {
    await close();
    throw error;
  }
}

function startGeth(folder: string, genesis: string, socket: string): Promise<NodeProcess> {
  const words = [
    `--config=${join(folder, "settings.toml")}`,
    `--datadir=${join(folder, "data")}`,
    `--override.genesis=${genesis}`,
    `--networkid=${LOCAL_CHAIN_ID}`,
    `--ipcpath=${socket}`,
    // The authenticated RPC port is unused but cannot be disabled. Pick a free port, since the default may be taken.
    `--authrpc.addr=${LOOPBACK}`,
    "--authrpc.port=0",
    ...ALONE,
    "--datadir.minfreedisk=256",
    "--syncmode=full",
    ...GETH_OPTIONS,
  ];
  const start = (): Promise<NodeProcess> =>
    startNodeProcess({
      kind: GETH,
      program: GETH,
      words,
      env: gethEnvironment(),
      ready: /IPC endpoint opened/,
      explain: (line) => (/datadir already used/.test(line) ? IN_USE : undefined),
    });
  const delayAfter = (error: unknown) => (error instanceof Error && error.message.endsWith(IN_USE) ? 500 : undefined);
  return retry(start, { milliseconds: RELEASE_MILLISECONDS, delayAfter });
}

/** Resolves when no more blocks are produced: with undefined if that was asked for, otherwise with the reason. */
async function supervise(producing: Promise<void>, child: NodeProcess): Promise<LedgerError | undefined> {
  try {
    await producing;
    return undefined;
  } catch (cause) {
    const exit = await Promise.race([child.ended, pause(EXIT_MILLISECONDS)]);
    if (exit !== undefined) return exit;
    const [message, advice] = cause instanceof SwarmkeepError ? [cause.message, cause.advice] : [String(cause)];
    return new LedgerError("node-ended", `the local chain has stopped: ${message}`, {}, cause, advice);
  }
}
