/**
 * A local chain on an installed geth, with its database. geth runs as on a public chain, with its default limits, but
 * without peers and on loopback only. Its development mode is not used, since it loses final blocks in a crash.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { LedgerError } from "../../base/ledger/errors.js";
import { LOCAL_CHAIN_ID, type LocalNode } from "../../base/ledger/local-node.js";
import { type NodeProcess, startNodeProcess } from "../../base/ledger/node-process.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { type Clock, pause } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { retry } from "../../base/runtime/retry.js";
import { BlockProducer } from "./block-producer.js";
import { GETH, expectGeth, gethEnvironment, localGenesis } from "./geth-program.js";
import { type GethSocket, openGethSocket } from "./geth-socket.js";
import { RecentBlocks } from "./recent-blocks.js";

export interface GethOptions {
  /** Gets genesis and settings, geth's own folder `data`, and the journal `recent`. */
  readonly folder: string;
  readonly port: number;
  readonly clock?: Clock;
}

const LOOPBACK = "127.0.0.1";
const INTERFACES = "eth,net,web3";
const ALONE = ["--nodiscover", "--maxpeers=0", "--nat=none"];
/** No option of the command line closes the port for peers. */
const SETTINGS = '[Node.P2P]\nListenAddr = ""\nNoDial = true\n';
const STORAGE = [
  "--syncmode=full",
  "--cache=128",
  // Without a write buffer, a crash loses the state of 128 blocks, instead of all since the buffer was last full.
  "--cache.gc=0",
  "--datadir.minfreedisk=256",
  // Dealings and the explorer's pages are found by the hashes of their transactions, which geth forgets after 27 days
  // of such blocks.
  "--history.transactions=0",
  "--history.logs=0",
];
const IN_USE = "finds its database in use by another geth";
/** The geth of a killed `up` writes its state before it exits. */
const RELEASE_MILLISECONDS = 30_000;
/** Time for the reason of geth's exit, which says more than the request that it broke. */
const EXIT_MILLISECONDS = 2_000;

/**
 * Starts geth and a block a second, and resolves once it answers with all blocks of earlier starts.
 * @throws SwarmkeepError `geth-missing`, `node-ended`, `journal-damaged`
 */
export async function startGethNode({ folder, port, clock }: GethOptions): Promise<LocalNode> {
  await expectGeth();
  await makeFolder(folder);
  const genesis = join(folder, "genesis.json");
  if ((await readIfPresent(genesis)) === undefined) await writeAtomically(genesis, await localGenesis());
  await writeAtomically(join(folder, "settings.toml"), SETTINGS);
  const recent = await RecentBlocks.open(join(folder, "recent"));
  let child: NodeProcess | undefined;
  let socket: GethSocket | undefined;
  const close = async (): Promise<void> => {
    socket?.close();
    await child?.stop();
    await recent.close();
  };
  try {
    // Paths of sockets have at most 107 bytes, which the data folder may exceed. Only its owner can enter this one.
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
    await serve(socket, port);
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
    // Not used, but it cannot be switched off, and its usual port may belong to another node.
    `--authrpc.addr=${LOOPBACK}`,
    "--authrpc.port=0",
    ...ALONE,
    ...STORAGE,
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

/** Opens the port, which geth does not do by itself, so that no client sees the chain before it is complete. */
async function serve(geth: GethSocket, port: number): Promise<void> {
  await geth.send("admin_startHTTP", LOOPBACK, port, null, INTERFACES, "localhost");
  await geth.send("admin_startWS", LOOPBACK, port, null, INTERFACES);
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
