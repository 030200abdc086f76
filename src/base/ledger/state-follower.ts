/**
 * Keeps a projection at the finalised block without reading all history (docs/protocol.md, section 10.2). It starts
 * from the first of these that leads to the proven state of the contracts: its own file, a snapshot that the swarm has
 * signed, and the node's history. Then it follows the chain, prunes the projection, and replaces the file.
 */
import { toHex0x } from "../encoding/hex.js";
import type { Logger } from "../runtime/log.js";
import { SwarmkeepError } from "../statements/errors.js";
import { adoptAddedLog } from "./added-log.js";
import { LedgerError, isPassing } from "./errors.js";
import type { LedgerEvent } from "./events.js";
import { doubtfulChanges } from "./false-naming.js";
import { type Batch, type Cursor, Follower, type FollowerHealth } from "./follower.js";
import { MeshHistory, type MeshHistoryOptions } from "./mesh-history.js";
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

export type StateOrigin = "file" | "swarm" | "history";

/** A mesh of at most this age is read from the node before members are asked: reth with `--full` keeps 10,064 blocks. */
const YOUNG_BLOCKS = 8_192;
/**
 * After a gap of more blocks, which a node might have dropped in silence, the state is compared again. After a shorter
 * one from its own file, a start does not prove a list of more words, which takes seconds.
 */
const SHORT = { blocks: 1_024, words: 512 } as const;

export interface StateOptions extends MeshHistoryOptions, Pick<SnapshotFetch, "bls" | "servers" | "signal"> {
  readonly mesh: MeshHistoryOptions["mesh"] & { readonly deployedBlock: number };
  /** With the states of its parts registered. */
  readonly projection: Projection;
  /** The file of the newest snapshot. Without one, none is made and nothing is pruned. */
  readonly path?: string | undefined;
  /** Called with each snapshot that is in the file and was checked. */
  readonly onSnapshot?: (snapshot: EncodedSnapshot) => void;
  readonly onHealth?: (health: FollowerHealth) => void;
  readonly log?: Pick<Logger, "info" | "warn">;
  readonly pollMs?: number;
}

/** A reason why an origin cannot be used, which is not a fault of the node. */
class Unusable extends Error {}

export class StateFollower implements AsyncIterable<Batch<LedgerEvent>> {
  readonly #options: StateOptions;
  readonly #scope: SnapshotScope;
  #start: { readonly origin: StateOrigin; readonly from: number } | undefined;
  /** The last block at which the projection was up to date; undefined until its start was checked. */
  #trusted: number | undefined;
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

  /** The origin of the state, and the last block that it had. */
  get start(): { readonly origin: StateOrigin; readonly from: number } | undefined {
    return this.#start;
  }

  /**
   * Batches whose events are in the projection. None is up to date before the state was checked.
   * @throws LedgerError `history-missing` with the reason for each origin, and those of `Follower`
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<Batch<LedgerEvent>, void, undefined> {
    const { source, mesh, signal, log } = this.#options;
    const reasons: string[] = [];
    try {
      const { number } = await this.#patiently(() => source.finalised());
      const isYoung = number - mesh.deployedBlock <= YOUNG_BLOCKS;
      for (const origin of isYoung
        ? (["file", "history", "swarm"] as const)
        : (["file", "swarm", "history"] as const)) {
        try {
          const cursor = await this.#patiently(() => this.#open(origin));
          if (cursor === undefined) continue;
          this.#start = { origin, from: cursor.number };
          return yield* this.#follow(cursor);
        } catch (error) {
          if (this.#trusted !== undefined || !(error instanceof Unusable || isHistoryMissing(error))) throw error;
          const reason = `${this.#nameOf(origin)}: ${error.message}`;
          reasons.push(reason);
          log?.warn({ origin }, `cannot start from ${reason}`);
        }
      }
      const message = `the state of the mesh cannot be read from ${reasons.join("; nor from ")}`;
      throw new LedgerError("history-missing", message, { endpoint: source.endpoints[0]?.label, reasons });
    } catch (error) {
      if (signal?.aborted !== true) throw error;
    } finally {
      await this.#storing;
    }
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
    return whenReachable(work, { signal, onWait: (error) => this.#report(error) });
  }

  #report(error: unknown, finalised?: VerifiedHeader): void {
    this.#options.onHealth?.({ ok: false, finalised, error: error as LedgerError });
  }

  /** Puts the state of an origin into the projection. @returns undefined if there is no file */
  async #open(origin: StateOrigin): Promise<Cursor | undefined> {
    const { projection, mesh, path } = this.#options;
    this.#due = undefined;
    if (origin === "history") {
      projection.restore();
      return { number: Math.max(0, mesh.deployedBlock - 1) };
    }
    let opened: OpenedSnapshot | undefined;
    if (origin === "swarm") {
      // The members of the recovery would carry the thief's state into the next generation, and sign it.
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
      // The chain has lost final blocks. For a snapshot of the swarm, the node is only behind.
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
    const { source, projection, path, onHealth, signal, pollMs } = this.#options;
    const history = new MeshHistory(this.#options);
    const follower = new Follower<LedgerEvent>({
      source,
      logs: (from, to) => history.logs(from, to),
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
      const doubtful = await this.#patiently(() => doubtfulChanges(this.#options, events));
      for (const event of events) {
        if (!doubtful.has(event) || event.name !== "AttestationReleased") projection.apply(event);
        if (doubtful.has(event)) projection.attestation.distrust(event);
      }
      // While it catches up, only the newest of these blocks is of use.
      const isNewest = through.number + SNAPSHOT_BLOCKS > (follower.health.finalised?.number ?? 0);
      const isDue = path !== undefined && through.number % SNAPSHOT_BLOCKS === 0 && through.number > last && isNewest;
      last = through.number;
      if (isDue) await this.#begin(through);
      const upToDate = batch.upToDate && (await this.#isChecked(through, cursor));
      if (upToDate && path !== undefined) this.#store(path);
      yield { events, through, upToDate };
    }
  }

  /** @returns false before the genesis, or if the node cannot tell at the moment @throws LedgerError `history-missing` */
  async #isChecked(block: VerifiedHeader, start: Cursor): Promise<boolean> {
    const { source, mesh, log } = this.#options;
    const from = this.#trusted ?? start.number;
    const isShort = block.number - from <= SHORT.blocks;
    if (this.#trusted === undefined || !isShort) {
      const maximumWords = isShort && this.#start?.origin === "file" ? SHORT.words : Infinity;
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
        throw historyMissing({ label: source.endpoints.map(({ label }) => label).join(" and ") }, from + 1, evidence);
      }
    }
    if (this.#trusted === undefined)
      log?.info({ ...this.#start, to: block.number }, "the state of the ledger was read");
    this.#trusted = block.number;
    return true;
  }

  /** A failure only leaves the previous snapshot in place. */
  async #begin(block: VerifiedHeader): Promise<void> {
    try {
      const complete = await beginSnapshot({ ...this.#options, scope: this.#scope }, block);
      if (complete !== undefined) this.#due = { complete, isStored: false };
    } catch (error) {
      this.#options.log?.warn({ error, block: block.number }, "no snapshot was made");
    }
  }

  /** Runs in the background: the first snapshot of an old mesh needs the time of each revocation. */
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
        onSnapshot?.(encoded);
      } catch (error) {
        if (isPassing(error)) this.#due ??= due;
        if (signal?.aborted !== true) log?.warn({ error }, "the snapshot was not stored");
      }
    };
    this.#storing = run().finally(() => (this.#storing = undefined));
  }
}

/** An invalid proof keeps a validator silent, as at any other time, and the next block may have a valid one. */
function isWorthRepeating(error: unknown): boolean {
  return isPassing(error) || (error instanceof LedgerError && error.code === "bad-proof");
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
    if (isWorthRepeating(error) && error?.code !== "rate-limited") stop.abort(error);
  };
  const follower = new StateFollower({ ...options, onHealth, signal: stop.signal });
  for await (const { through, upToDate } of follower) {
    if (upToDate && follower.start !== undefined) return { finalised: through, ...follower.start };
  }
  throw stop.signal.reason;
}
