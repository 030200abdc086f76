/** A local chain that survives crashes and losses of power, and stays small over years. README.md has the design. */
import { join } from "node:path";

import { LedgerError } from "../../ledger/errors.js";
import type { LocalNode } from "../../ledger/local-node.js";
import { makeFolder } from "../../base/runtime/atomic-file.js";
import { type Clock, pause, seconds, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { ChainStore } from "./chain-store.js";
import { provideFirstState } from "./first-state.js";
import { answer } from "./methods.js";
import { Producer, type Retention } from "./producer.js";
import { type RpcServer, startRpcServer } from "./rpc-server.js";

/** Retains 128 states, as geth does, and an hour of complete blocks. */
export const RETENTION: Retention = { saveEvery: 512, states: 128, whole: 3_600 };
const BLOCK_MILLISECONDS = 1_000;

export interface KeptChainOptions {
  /** The mesh's folder, whose lock the caller holds. The chain is in its subfolder `chain`. */
  readonly folder: string;
  /** The JSON-RPC port; 0 selects a free port. */
  readonly port: number;
  readonly retention?: Retention;
  /** Number of funded accounts for which anvil signs, default 20. */
  readonly accounts?: number;
  readonly clock?: Clock;
}

/**
 * Starts the chain with a block each second and for each transaction. `pid` is that of the current anvil.
 * @throws LedgerError `node-ended`; SwarmkeepError `database-failed` and those of files
 */
export async function startKeptChain(options: KeptChainOptions): Promise<LocalNode> {
  const { folder, port, retention = RETENTION, clock = systemClock } = options;
  await makeFolder(join(folder, "chain"));
  const store = await ChainStore.open(join(folder, "chain", "chain.sqlite"));
  const stopped = new AbortController();
  let [producer, server]: [Producer?, RpcServer?] = [];
  let settle: (failure: LedgerError | undefined) => void;
  const ended = new Promise<LedgerError | undefined>((resolve) => (settle = resolve));
  let closing: Promise<void> | undefined;
  const close = async (): Promise<void> => {
    stopped.abort();
    await server?.close();
    await producer?.stop();
    await store.close();
  };
  const end = (failure?: LedgerError): Promise<void> => (closing ??= close().finally(() => settle(failure)));
  try {
    await provideFirstState(store, join(folder, "chain.json"), seconds(clock));
    const started = await Producer.start({
      store,
      retention,
      accounts: options.accounts,
      now: () => seconds(clock),
      onBlock: (block) => server?.announce(block),
      onFailure: (failure) => void end(nodeEnded(failure)).catch(() => undefined),
    });
    producer = started;
    server = await startRpcServer(port, (method, params) => answer(store, started, method, params)).catch(
      (error: unknown) => {
        if (!(error instanceof SwarmkeepError) || error.code !== "port-in-use") throw error;
        const message = `the local chain cannot listen: port ${port} is used by another program`;
        throw new LedgerError("node-ended", message, { port }, error);
      },
    );
    void produce(started, clock, stopped.signal);
    return {
      kind: "anvil",
      url: `http://127.0.0.1:${server.port}`,
      webSocketUrl: `ws://127.0.0.1:${server.port}`,
      get pid() {
        return started.pid;
      },
      ended,
      stop: () => end(),
    };
  } catch (error) {
    await end();
    throw error;
  }
}

/**
 * Mines just after the start of each second, so that a block with the timestamp of a scheduled tick reaches the members
 * as early as possible.
 */
async function produce(producer: Producer, clock: Clock, signal: AbortSignal): Promise<void> {
  for (;;) {
    // Add 2 ms, because a timer can fire a millisecond early, which would still be in the previous second.
    await pause(BLOCK_MILLISECONDS - (clock.now() % BLOCK_MILLISECONDS) + 2, signal, clock);
    if (signal.aborted) return;
    // A failure is reported by `onFailure`, which aborts the signal.
    await producer.mine().catch(() => undefined);
  }
}

function nodeEnded(error: unknown): LedgerError {
  if (error instanceof LedgerError && error.code === "node-ended") return error;
  const advice = error instanceof SwarmkeepError && !(error instanceof LedgerError) ? error.advice : undefined;
  return new LedgerError("node-ended", `the local chain has stopped: ${(error as Error).message}`, {}, error, advice);
}
