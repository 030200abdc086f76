/**
 * Produces the persistent chain's blocks, and writes each to disk before announcing it. anvil keeps all blocks in
 * memory, so it is regularly replaced by a new process that starts from a saved state. The new process replays the
 * later blocks before taking over, as after a crash, and so can serve proofs for recent states.
 */
import { LedgerError } from "../../ledger/errors.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import type { KeptBlock, SavedState } from "./blocks.js";
import type { ChainStore } from "./chain-store.js";
import { Engine, type Outcome } from "./engine.js";

/** Retention limits, all measured in blocks. */
export interface Retention {
  /** The interval between saved states. Crash recovery replays at most `saveEvery + states` blocks. */
  readonly saveEvery: number;
  /** Past states that can always be read while the chain runs. */
  readonly states: number;
  /** Number of newest blocks that are stored with all transactions. Older ones may be reduced to their headers. */
  readonly whole: number;
}

export interface ProducerOptions {
  readonly store: ChainStore;
  readonly retention: Retention;
  readonly accounts?: number | undefined;
  /** Seconds since 1970. */
  readonly now: () => number;
  readonly onBlock: (block: KeptBlock) => void;
  /** Called for errors after which no block is produced. */
  readonly onFailure: (error: unknown) => void;
}

/** Distance of the `finalized` block from the newest. */
export const FINALITY_LAG = 2;

export class Producer {
  readonly #options: ProducerOptions;
  readonly #queue = new WorkQueue();
  #engine: Engine;
  /** The queued mining job, which all callers share until it starts. */
  #next: Promise<void> | undefined;
  /** Resolves when every mined block is on disk. */
  #stored: Promise<unknown> = Promise.resolve();
  #savedAt: number;
  /** The state from which the next engine will start, once enough blocks follow it. */
  #candidate: SavedState | undefined;
  /** The running background task: replacing the anvil process, or reducing old blocks to their headers. */
  #background: Promise<void> | undefined;
  #failure: unknown;
  #isStopping = false;

  private constructor(options: ProducerOptions, engine: Engine, savedAt: number) {
    this.#options = options;
    this.#engine = this.#watched(engine);
    this.#savedAt = savedAt;
  }

  /** Continues the stored chain. @throws LedgerError `node-ended` */
  static async start(options: ProducerOptions): Promise<Producer> {
    const { store } = options;
    const state = store.state();
    const engine = await Engine.startAt((store.block(state.number) as KeptBlock).block, state, options.accounts);
    try {
      const { number } = await catchUp(engine, store, state.number);
      // Save the replayed state; otherwise each consecutive crash would make the next start slower.
      if (number > state.number) await store.save({ number, accounts: await engine.accounts() });
      const producer = new Producer(options, engine, number);
      await producer.#finaliseOwnBlock();
      producer.#inBackground(producer.#thin());
      return producer;
    } catch (error) {
      await engine.stop();
      throw error;
    }
  }

  get pid(): number {
    return this.#engine.node.pid;
  }

  /** Resolves when a block that begins after this call is on disk. */
  mine(): Promise<void> {
    return (this.#next ??= this.#inTurn(async () => {
      this.#next = undefined;
      await this.#mine();
      await this.#maintain();
    }));
  }

  /** Answers a request that changes nothing, once the state that it has seen is on disk. */
  async read(method: string, params: readonly unknown[]): Promise<Outcome> {
    const outcome = await this.#engine.ask(method, params);
    await this.#stored;
    return outcome;
  }

  /** Submits a transaction, and mines a block for it. */
  async submit(method: string, params: readonly unknown[]): Promise<Outcome> {
    const outcome = await this.#inTurn(() => this.#engine.ask(method, params));
    if ("result" in outcome) await this.mine();
    return outcome;
  }

  /**
   * Changes the state without a transaction, such as a balance. Replaying blocks would not reproduce such a change, so
   * the whole state is saved with the next block.
   */
  async alter(method: string, params: readonly unknown[]): Promise<Outcome> {
    return this.#inTurn(async () => {
      const outcome = await this.#engine.ask(method, params);
      if ("error" in outcome) return outcome;
      this.#candidate = undefined;
      await this.#mine(true);
      // Finalise a new block: the change also altered the engine's state for the previous block, which breaks its
      // proofs.
      await this.#finaliseOwnBlock();
      return outcome;
    });
  }

  /** Saves the newest state unless the chain has failed, so that the next start executes no block. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#background;
    try {
      await this.#queue.run(async () => {
        if (this.#failure !== undefined) return;
        this.#failure = new Error("the chain has stopped");
        const { store } = this.#options;
        // The blocks are on disk, so a failure only makes the next start longer.
        const accounts = await this.#engine.accounts().catch(() => undefined);
        if (accounts !== undefined) await store.save({ number: store.newest, accounts }).catch(() => undefined);
      });
    } finally {
      await this.#engine.stop();
    }
  }

  /** Runs work sequentially. Rejects all work after a failure, since the engine may then be ahead of the disk. */
  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.#queue.run(async () => {
      if (this.#failure !== undefined) throw this.#failure;
      try {
        return await work();
      } catch (error) {
        this.#fail(error);
        throw error;
      }
    });
  }

  #fail(error: unknown): void {
    this.#failure ??= error;
    this.#options.onFailure(error);
  }

  #watched(engine: Engine): Engine {
    void engine.node.ended.then((failure) => failure && this.#fail(failure));
    return engine;
  }

  async #mine(savesState = false): Promise<void> {
    const { store, now, onBlock } = this.#options;
    const number = store.newest + 1;
    const timestamp = Math.max(now(), Number(store.block(number - 1)?.block.timestamp));
    const stored = this.#engine.mine(number, timestamp).then(async (block) => {
      await store.append([block], savesState ? { number, accounts: await this.#engine.accounts() } : undefined);
      return block;
    });
    this.#stored = stored;
    onBlock(await stored);
    if (savesState) this.#savedAt = number;
  }

  /**
   * Mines `FINALITY_LAG + 1` blocks, so that the finalised block is newly mined. Validators request state proofs at the
   * finalised block, and anvil may be unable to produce them for earlier blocks.
   */
  async #finaliseOwnBlock(): Promise<void> {
    for (let i = 0; i <= FINALITY_LAG; i++) await this.#mine();
  }

  async #maintain(): Promise<void> {
    const { store, retention } = this.#options;
    if (this.#isStopping || this.#background !== undefined) return;
    const candidate = this.#candidate;
    if (candidate === undefined && store.newest >= this.#savedAt + retention.saveEvery) {
      this.#candidate = { number: store.newest, accounts: await this.#engine.accounts() };
    } else if (candidate !== undefined && store.newest >= candidate.number + retention.states) {
      this.#inBackground(this.#renew(candidate).then(() => this.#thin()));
    }
  }

  #inBackground(work: Promise<void>): void {
    this.#background = work.catch((error: unknown) => this.#fail(error)).finally(() => (this.#background = undefined));
  }

  async #thin(): Promise<void> {
    const { store, retention } = this.#options;
    let isLeft = true;
    while (isLeft && !this.#isStopping)
      isLeft = await store.thin(Math.min(this.#savedAt, store.newest - retention.whole));
  }

  /**
   * Replaces the engine with one started from `state`. On failure the current engine stays, and a later state is tried.
   */
  async #renew(state: SavedState): Promise<void> {
    const { store, accounts } = this.#options;
    let spare: Engine | undefined;
    try {
      const next = (spare = await Engine.startAt((store.block(state.number) as KeptBlock).block, state, accounts));
      const early = await catchUp(next, store, state.number);
      await this.#queue.run(async () => {
        // The state was altered meanwhile, or the chain has failed.
        if (this.#candidate !== state || this.#failure !== undefined) return;
        const late = await catchUp(next, store, early.number);
        if (!early.isExact || !late.isExact) return;
        for (const signed of await this.#engine.waiting()) await next.ask("eth_sendRawTransaction", [signed]);
        await store.save(state);
        [this.#engine, spare, this.#savedAt] = [this.#watched(next), this.#engine, state.number];
      });
    } catch (error) {
      if (!(error instanceof LedgerError)) throw error;
    } finally {
      if (this.#candidate === state) this.#candidate = undefined;
      await spare?.stop();
    }
  }
}

/** Has the engine execute the blocks after `number` that are stored now. */
async function catchUp(
  engine: Engine,
  store: ChainStore,
  number: number,
): Promise<{ readonly number: number; readonly isExact: boolean }> {
  const { newest } = store;
  let isExact = true;
  for (let next = number + 1; next <= newest; next++) {
    if (!(await engine.repeat(store.block(next) as KeptBlock))) isExact = false;
  }
  return { number: newest, isExact };
}
