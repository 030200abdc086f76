/**
 * Keeps the ledger state (the projection) at the finalised block without replaying all history
 * (docs/protocol/ledger.md, section 2.2). It starts from one of three origins: the local snapshot file, a snapshot
 * signed by the committee, or the node's event history. The first origin whose result matches the contracts' proven
 * storage is used. It then follows the chain, prunes the projection and updates the file.
 */
import { toHex0x } from "../base/encoding/hex.js";
import type { Logger } from "../base/runtime/log.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { adoptAddedLog } from "./added-log.js";
import { LedgerError, isTransientLedgerError } from "./errors.js";
import type { LedgerEvent } from "./events.js";
import { type Batch, type Cursor, Follower, type FollowerHealth } from "./follower.js";
import type { MeshHistoryOptions } from "./mesh-history.js";
import type { Projection } from "./projection.js";
import { historyMissing, isHistoryMissing } from "./pruning.js";
import { type SnapshotFetch, fetchSnapshot } from "./snapshot-client.js";
import { type SnapshotCompletion, beginSnapshot, restoreSnapshot } from "./snapshot-making.js";
import {
  type EncodedSnapshot,
  type OpenedSnapshot,
  SNAPSHOT_BLOCKS,
  SNAPSHOT_FILE,
  type SnapshotScope,
  readSnapshotFile,
  writeSnapshotFile,
} from "./snapshot.js";
import { areKeysStolen, isBeforeGenesis, stateDifference } from "./state-check.js";
import type { VerifiedHeader } from "./state-proof.js";
import { whenReachable } from "./when-reachable.js";
import { CheckedHistory, applyEvents } from "./checked-history.js";
import { NEEDED_BLOCKS } from "./node-history.js";
import { pause } from "../base/runtime/clock.js";
import { backoff } from "../base/runtime/retry.js";
import { readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { equalBytes } from "../base/crypto/bytes.js";

export type StateOrigin = "file" | "swarm" | "history";

/**
 * A mesh up to this many blocks old is replayed from the node before members are asked for a snapshot. reth with
 * `--full` keeps 10,064 blocks.
 */
const YOUNG_BLOCKS = 8_192;
/**
 * Proving more revocation words or batches than this takes seconds. Startup skips those proofs if the snapshot file was
 * verified earlier and receipts have proven all logs since.
 */
const QUICK_WORDS = 512;
/** The suffix of the file that stores the hash of the last snapshot that this daemon verified. */
const CHECKED_SUFFIX = ".checked";
/** Backoff between startup attempts, each of which may read the whole history. */
const START_AGAIN = { firstMilliseconds: 1_000, longestMilliseconds: 20_000 } as const;

export interface StateOptions extends MeshHistoryOptions, Pick<SnapshotFetch, "bls" | "servers" | "signal"> {
  readonly mesh: MeshHistoryOptions["mesh"] & { readonly deployedBlock: number };
  /** The projection to fill. All feature states must already be registered. */
  readonly projection: Projection;
  /** The path of the snapshot file. If it is absent, no snapshots are made and nothing is pruned. */
  readonly path?: string | undefined;
  /** Called with each snapshot once it is verified and stored. */
  readonly onSnapshot?: (snapshot: EncodedSnapshot) => void;
  readonly onHealth?: (health: FollowerHealth) => void;
  readonly log?: Pick<Logger, "info" | "warn">;
  readonly pollMs?: number;
  /** The number of newest final blocks whose receipts are read, default 1,024. */
  readonly provenBlocks?: number;
}

/** A reason why an origin cannot be used, which is not a fault of the node. */
class Unusable extends Error {}

export class StateFollower implements AsyncIterable<Batch<LedgerEvent>> {
  readonly #options: StateOptions;
  readonly #scope: SnapshotScope;
  #start: { readonly origin: StateOrigin; readonly from: number } | undefined;
  /**
   * The last block at which the projection was up to date; undefined until it was first verified against the contracts.
   */
  #trusted: number | undefined;
  #isFileChecked = false;
  #awaitsGenesis = false;
  /** The snapshot that has to be completed and stored next. */
  #due: { readonly complete: SnapshotCompletion; readonly isStored: boolean } | undefined;
  #storing: Promise<void> | undefined;
  #follower: Follower<LedgerEvent> | undefined;

  constructor(options: StateOptions) {
    this.#options = options;
    const { chainId, meshId, attestationLog } = options.mesh;
    const anchor = options.places.first.addresses.anchor.toLowerCase();
    this.#scope = { chainId, meshId: toHex0x(meshId), anchor, attestationLog: attestationLog?.toLowerCase() };
  }

  get health(): FollowerHealth {
    return this.#follower?.health ?? { ok: false, finalised: undefined, error: undefined };
  }

  /** Where the initial state came from, and the last block that it covered. */
  get start(): { readonly origin: StateOrigin; readonly from: number } | undefined {
    return this.#start;
  }

  /**
   * Yields event batches after applying them to the projection. No batch is marked `upToDate` until the state is
   * verified. If every origin fails, `onHealth` receives `history-missing` with the reasons, and all origins are
   * retried.
   * @throws LedgerError as `Follower` does
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<Batch<LedgerEvent>, void, undefined> {
    const { signal } = this.#options;
    try {
      for (let failures = 0; ; failures++) {
        signal?.throwIfAborted();
        const failure = yield* this.#fromAnyOrigin();
        if (failure === undefined) return;
        this.#report(failure);
        await pause(backoff(failures, START_AGAIN), signal);
      }
    } catch (error) {
      if (signal?.aborted !== true) throw error;
    } finally {
      await this.#storing;
    }
  }

  /** @returns the reason if no origin leads to the proven state */
  async *#fromAnyOrigin(): AsyncGenerator<Batch<LedgerEvent>, LedgerError | undefined, undefined> {
    const { source, mesh, log } = this.#options;
    const reasons: string[] = [];
    const { number } = await this.#patiently(() => source.finalised());
    const isYoung = number - mesh.deployedBlock <= YOUNG_BLOCKS;
    for (const origin of isYoung ? (["file", "history", "swarm"] as const) : (["file", "swarm", "history"] as const)) {
      try {
        const cursor = await this.#patiently(() => this.#open(origin));
        if (cursor === undefined) continue;
        this.#start = { origin, from: cursor.number };
        yield* this.#follow(cursor);
        return undefined;
      } catch (error) {
        if (this.#trusted !== undefined || !(error instanceof Unusable || isHistoryMissing(error))) throw error;
        const reason = `${this.#nameOf(origin)}: ${error.message}`;
        reasons.push(reason);
        log?.warn({ origin }, `cannot start from ${reason}`);
      }
    }
    const message = `the state of the mesh cannot be read from ${reasons.join("; nor from ")}`;
    return new LedgerError("history-missing", message, { endpoint: source.endpoint.label, reasons });
  }

  #nameOf(origin: StateOrigin): string {
    return {
      file: `the file ${this.#options.path}`,
      swarm: "a snapshot of the committee",
      history: "the node's history",
    }[origin];
  }

  #patiently<T>(work: () => Promise<T>): Promise<T> {
    const { signal = new AbortController().signal } = this.#options;
    return whenReachable(work, { signal, waitsFor: isWorthRepeating, onWait: (error) => this.#report(error) });
  }

  #report(error: unknown, finalised?: VerifiedHeader): void {
    this.#options.onHealth?.({ ok: false, finalised, error: error as LedgerError });
  }

  /** Puts the state of an origin into the projection. @returns undefined if there is no file */
  async #open(origin: StateOrigin): Promise<Cursor | undefined> {
    const { projection, mesh, path } = this.#options;
    [this.#due, this.#isFileChecked] = [undefined, false];
    if (origin === "history") {
      projection.restore();
      return { number: Math.max(0, mesh.deployedBlock - 1) };
    }
    let opened: OpenedSnapshot | undefined;
    if (origin === "swarm") {
      // Reject snapshots signed by stolen keys. The recovery committee would otherwise adopt a forged state and sign it
      // with the new keys.
      if (await areKeysStolen(this.#options)) {
        throw new Unusable(
          `the keys in office were declared stolen: copy ${SNAPSHOT_FILE} from a member that you trust`,
        );
      }
      opened = await fetchSnapshot({ ...this.#options, scope: this.#scope }).catch((error: unknown) => {
        throw error instanceof SwarmkeepError && error.code === "no-snapshot" ? unusable(error) : error;
      });
    } else if (path !== undefined) {
      opened = await readSnapshotFile(path).catch((error: unknown) => Promise.reject(unusable(error)));
      const checked = await readIfPresent(path + CHECKED_SUFFIX, 32).catch(() => undefined);
      this.#isFileChecked = opened !== undefined && checked !== undefined && equalBytes(checked, opened.encoded.hash);
    }
    return opened && this.#restore(opened, origin);
  }

  async #restore({ snapshot, encoded }: OpenedSnapshot, origin: StateOrigin): Promise<Cursor> {
    const { projection, source } = this.#options;
    const { scope, block } = snapshot;
    const own = this.#scope;
    if (scope.chainId !== own.chainId || scope.meshId !== own.meshId || scope.anchor !== own.anchor) {
      throw new Unusable(`it belongs to mesh ${scope.meshId} at ${scope.anchor} on chain ${scope.chainId}`);
    }
    const isLogAdded = scope.attestationLog === undefined && own.attestationLog !== undefined;
    if (!isLogAdded && scope.attestationLog !== own.attestationLog) {
      throw new Unusable(`it follows the attestation log ${scope.attestationLog}, which the mesh file does not name`);
    }
    const { hash } = await source.block(block.number).catch((error: unknown) => {
      // If the node does not have the local snapshot's block, the chain has lost finalised blocks. For a committee
      // snapshot, the node is merely behind.
      throw origin === "file" && error instanceof LedgerError && error.code === "behind" ? unusable(error) : error;
    });
    if (hash !== block.hash) throw new Unusable(`it has block ${block.number} as ${block.hash}, the chain as ${hash}`);
    try {
      restoreSnapshot(projection, snapshot);
    } catch (error) {
      throw unusable(error);
    }
    if (!isLogAdded) this.#due = { complete: () => Promise.resolve(encoded), isStored: origin === "file" };
    else if (!(await adoptAddedLog(this.#options, own.attestationLog ?? "", block.number))) {
      throw new Unusable(`it lacks the events of the attestation log ${own.attestationLog}`);
    }
    return block;
  }

  async *#follow(cursor: Cursor): AsyncGenerator<Batch<LedgerEvent>, void, undefined> {
    const { source, path, onHealth, signal, pollMs } = this.#options;
    const history = new CheckedHistory(this.#options);
    const follower = new Follower<LedgerEvent>({
      source,
      logs: (...range) => (this.#trusted === undefined ? history.logsOfStart(...range) : history.logs(...range)),
      waitsFor: (error) => isWorthRepeating(error) || this.#mayReturn(error),
      cursor,
      decode: history.decode,
      ...(path !== undefined && { stride: SNAPSHOT_BLOCKS }),
      ...(onHealth && { onHealth }),
      ...(signal && { signal }),
      ...(pollMs !== undefined && { pollMs }),
    });
    this.#follower = follower;
    let last = cursor.number;
    for await (const batch of follower) {
      const { events, through } = batch;
      await this.#patiently(async () => {
        await applyEvents(this.#options, events);
        this.#options.projection.time = through.timestamp;
      });
      // Snapshots are due every `SNAPSHOT_BLOCKS` blocks. While catching up, skip all but the most recent of these
      // blocks.
      const isNewest = through.number + SNAPSHOT_BLOCKS > (follower.health.finalised?.number ?? 0);
      const isDue = path !== undefined && through.number % SNAPSHOT_BLOCKS === 0 && through.number > last && isNewest;
      last = through.number;
      if (isDue) await this.#begin(through);
      const upToDate =
        batch.upToDate && (this.#trusted !== undefined || (await this.#isChecked(through, cursor, history)));
      if (upToDate) this.#trusted = through.number;
      if (upToDate && path !== undefined) this.#store(path);
      yield { events, through, upToDate };
    }
  }

  /**
   * Whether to wait for missing history, because it is recent enough that the node is required to have it. An older gap
   * needs a restart from a snapshot.
   */
  #mayReturn(error: LedgerError): boolean {
    const isOfNode = error.code === "history-missing" && error.details["endpoint"] !== undefined;
    return isOfNode && this.#options.source.lastFinal - (this.#trusted ?? -Infinity) <= NEEDED_BLOCKS;
  }

  /**
   * Verifies the projection against the contracts' proven storage.
   * @returns false before the genesis, or if the node cannot provide proofs at the moment
   * @throws LedgerError `history-missing`
   */
  async #isChecked(block: VerifiedHeader, start: Cursor, history: CheckedHistory): Promise<boolean> {
    const { source, mesh, log } = this.#options;
    const maximumWords = this.#isFileChecked && history.isProven ? QUICK_WORDS : Infinity;
    const check = { ...this.#options, attestationLog: mesh.attestationLog, maximumWords };
    let differs: string | undefined;
    try {
      if (await isBeforeGenesis(check, block)) {
        if (!this.#awaitsGenesis) log?.info({ finalised: block.number }, "waiting until the genesis is final");
        this.#awaitsGenesis = true;
        return false;
      }
      differs = await stateDifference(check, block);
    } catch (error) {
      if (!isWorthRepeating(error)) throw error;
      this.#report(error, block);
      return false;
    }
    if (differs !== undefined) {
      const evidence = `with its logs up to block ${block.number}, ${differs} differs from the proven state`;
      throw historyMissing(source.endpoint, start.number + 1, evidence);
    }
    log?.info({ ...this.#start, to: block.number }, "the state of the ledger was read");
    return true;
  }

  /** Starts a snapshot. A failure is only logged, and leaves the previous snapshot in place. */
  async #begin(block: VerifiedHeader): Promise<void> {
    try {
      const complete = await beginSnapshot({ ...this.#options, scope: this.#scope }, block);
      if (complete !== undefined) this.#due = { complete, isStored: false };
    } catch (error) {
      this.#options.log?.warn({ error, block: block.number }, "no snapshot was made");
    }
  }

  /**
   * Completes and stores the snapshot in the background, because an old mesh's first snapshot must fetch the timestamp
   * of every revocation.
   */
  #store(path: string): void {
    const { signal, onSnapshot, log } = this.#options;
    if (this.#storing !== undefined || this.#due === undefined) return;
    const run = async (): Promise<void> => {
      const due = this.#due;
      this.#due = undefined;
      try {
        const encoded = await due?.complete(signal);
        if (encoded === undefined) return;
        if (due?.isStored === false) await writeSnapshotFile(path, encoded);
        await writeAtomically(path + CHECKED_SUFFIX, encoded.hash);
        onSnapshot?.(encoded);
      } catch (error) {
        if (isTransientLedgerError(error)) this.#due ??= due;
        if (signal?.aborted !== true) log?.warn({ error }, "the snapshot was not stored");
      }
    };
    this.#storing = run().finally(() => (this.#storing = undefined));
  }
}

/**
 * Whether to retry. That includes an invalid proof: the validator does not sign meanwhile, and the next block's proof
 * may be valid.
 */
function isWorthRepeating(error: unknown): boolean {
  return isTransientLedgerError(error) || (error instanceof LedgerError && error.code === "bad-proof");
}

function unusable(cause: unknown): Unusable {
  return new Unusable((cause as Error).message, { cause });
}

export interface ReadState {
  readonly finalised: VerifiedHeader;
  readonly origin: StateOrigin;
  /** The last block of the snapshot, or the one before the deployment. */
  readonly from: number;
}

/** Fills a projection up to the finalised block, for a command. @throws LedgerError, without waiting for the node */
export async function readState(options: Omit<StateOptions, "onHealth" | "signal">): Promise<ReadState> {
  const stop = new AbortController();
  const onHealth = ({ error }: FollowerHealth): void => {
    const hasNoOrigin = error?.details["reasons"] !== undefined;
    if (hasNoOrigin || (isWorthRepeating(error) && error?.code !== "rate-limited")) stop.abort(error);
  };
  const follower = new StateFollower({ ...options, onHealth, signal: stop.signal });
  for await (const { through, upToDate } of follower) {
    if (upToDate && follower.start !== undefined) return { finalised: through, ...follower.start };
  }
  throw stop.signal.reason;
}
