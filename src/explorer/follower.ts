/**
 * Follows the chain continuously: updates the index with each new block, and reports problems as a status. The mesh's
 * addresses are read from its anchor, and again after an outage, since the node may then serve another chain. The index
 * is the explorer's SQLite database of the mesh's blocks, transactions and events.
 */
import { isDeepStrictEqual } from "node:util";

import * as v from "../base/encoding/schema.js";
import { MESH_ADDRESSES } from "../ledger/address-schema.js";
import { type MeshAddresses, contractsAt } from "../ledger/contracts.js";
import type { Endpoint } from "../ledger/endpoint.js";
import { LedgerError, isTransientLedgerError } from "../ledger/errors.js";
import { HeadSignal } from "../ledger/heads.js";
import { readOpenRecovery } from "../ledger/open-recovery.js";
import { type Places, type MoveEvidence, placesOf } from "../ledger/places.js";
import { type Release, releaseOf } from "../ledger/release.js";
import { pause } from "../base/runtime/clock.js";
import { Chain } from "./chain.js";
import type { CompanionAddresses } from "../base/runtime/mesh-file.js";
import { migrateIndex } from "./index-migration.js";
import type { Database } from "./database.js";
import { Decoder, type KnownMove, type MeshContracts } from "./decoding.js";
import { Indexer } from "./indexer.js";
import { keepCopy } from "./kept-index.js";
import { ROOT_KEY, readRootKey } from "./root-key.js";
import { CORE_TABLES, INDEX_FORMAT, META_TABLE, NAMED_SUCCESSOR, readMeta, writeMeta, eventsFrom } from "./schema.js";
import type { IndexStatus, Phase } from "./status.js";
import { storedJson } from "./stored-json.js";
import { storeRecovery } from "./stored-recovery.js";
import type { IndexedEvent, ViewServer } from "./view.js";
import { isHistoryMissing } from "../ledger/pruning.js";
import { type DatedSnapshot, type SnapshotOptions, newestSnapshot } from "../committee/client/mesh-snapshot.js";
import { startOf } from "./snapshot-start.js";

export interface FollowerOptions extends Pick<SnapshotOptions, "servers"> {
  readonly endpoint: Endpoint;
  readonly anchor: string;
  /** The mesh file's data for authenticating the successor contracts to which the mesh has moved. */
  readonly moveEvidence?: MoveEvidence | undefined;
  readonly companions?: CompanionAddresses;
  readonly database: Database;
  readonly views: readonly ViewServer[];
  readonly firstBlock: number;
  readonly retained?: number | undefined;
  readonly pollMs: number;
  /** Called after each change of status and each update. */
  onChange(status: IndexStatus, events: readonly IndexedEvent[]): void;
}

/** The current, former and next contracts of a mesh. */
interface KnownContracts {
  readonly addresses: MeshContracts;
  /** The contract addresses of the original deployment, before any move. */
  readonly first: MeshAddresses;
  readonly others: readonly MeshAddresses[];
  /** The contract release of each deployment, keyed by anchor address. */
  readonly releases: Readonly<Record<string, Release>>;
  /** Missing in an index of an older version, until the node has answered. */
  readonly moves?: readonly KnownMove[] | undefined;
}

/** The contracts and views of the mesh, once they have been found on the chain. */
export interface FoundMesh {
  readonly addresses: MeshContracts;
  readonly first: MeshAddresses;
  readonly decoder: Decoder;
  /** Views whose contracts the mesh has. */
  readonly views: readonly ViewServer[];
}

const RETRY_MILLISECONDS = 1_000;
/** Name under which the index stores the contracts. */
const CONTRACTS = "contracts";
/** Events that may precede a move to other contracts. */
const MOVING: ReadonlySet<string> = new Set(["SuccessorNamed", "OfficeTaken"]);

export class Follower {
  readonly #options: FollowerOptions;
  readonly #stop = new AbortController();
  readonly #chain: Chain;
  #mesh: FoundMesh | undefined;
  #indexer: Indexer | undefined;
  /** Whether the mesh is moving to other contracts. */
  #isMoving = false;
  /** Whether a request for a recovery is open, or may have appeared since the contract was last read. */
  #mayRecover = true;
  #status: IndexStatus;

  constructor(options: FollowerOptions) {
    this.#options = options;
    this.#chain = new Chain(options.endpoint);
    const { endpoint, anchor, database } = options;
    prepare(database, `${endpoint.chainId}/${anchor.toLowerCase()}`, options.views);
    const tip = database.get<{ number: number; time: number }>(
      "SELECT number, time FROM blocks ORDER BY number DESC LIMIT 1",
    );
    this.#status = {
      phase: "connecting",
      chainId: endpoint.chainId.toString(),
      anchor,
      node: endpoint.label,
      block: tip?.number ?? -1,
      blockTime: tip?.time ?? 0,
      head: tip?.number ?? -1,
      reorganisations: 0,
      resets: 0,
    };
    this.#mesh = this.#remembered();
  }

  get status(): IndexStatus {
    return this.#status;
  }

  get mesh(): FoundMesh | undefined {
    return this.#mesh;
  }

  close(): void {
    this.#stop.abort();
  }

  /** Indexes each new block, and retries after errors, until `close`. */
  async run(): Promise<void> {
    const { signal } = this.#stop;
    const heads = new HeadSignal([this.#options.endpoint], this.#options.pollMs);
    signal.addEventListener("abort", () => heads.close());
    while (!signal.aborted) {
      try {
        const more = await this.#step().catch((error: unknown) => this.#startAfter(error));
        if (!more) await heads.wait(signal);
      } catch (error) {
        if (signal.aborted) return;
        this.#fail(error);
        await pause(RETRY_MILLISECONDS, signal);
      }
    }
  }

  /** Indexes the next blocks, and updates the status. Returns whether there is more to do immediately. */
  async #step(): Promise<boolean> {
    const indexer = await this.#ready();
    const { blocks, events, newest, wentBackTo, head } = await indexer.advance();
    this.#mayRecover ||= wentBackTo !== undefined || events.some(({ name }) => name === "RecoveryRequested");
    if (wentBackTo !== undefined) {
      // Without a common block it is another chain, possibly with another mesh at the same address.
      if (wentBackTo < 0) this.#forgetMesh();
      const counter = wentBackTo < 0 ? "resets" : "reorganisations";
      const time = indexer.tip()?.time ?? 0;
      this.#set(
        { phase: "indexing", block: wentBackTo, blockTime: time, head, [counter]: this.#status[counter] + 1 },
        [],
      );
      return true;
    }
    const block = newest?.number ?? this.#status.block;
    const blockTime = newest?.time ?? this.#status.blockTime;
    const phase: Phase = block >= head ? "live" : "indexing";
    if (phase === "live" && (blocks > 0 || phase !== this.#status.phase)) await this.#followRecovery();
    // During a move, read the contract addresses again in the next step.
    if (this.#isMoving || events.some(({ name }) => MOVING.has(name))) this.#forgetMesh();
    if (blocks > 0 || phase !== this.#status.phase) this.#set({ phase, block, blockTime, head }, events);
    return blocks > 0;
  }

  async #followRecovery(): Promise<void> {
    if (!this.#mayRecover || this.#mesh === undefined) return;
    const [{ addresses, decoder }, { endpoint, database }] = [this.#mesh, this.#options];
    const contracts = contractsAt(addresses, endpoint.provider);
    try {
      const open = await readOpenRecovery({ contracts, release: () => decoder.releaseAt(addresses.anchor) });
      storeRecovery(database, open);
      this.#mayRecover = open !== undefined;
    } catch {
      // A node that refuses calls must not stop the index. The last result stays until the next block.
    }
  }

  /**
   * Restarts the index from the committee's snapshot if the node has pruned the needed blocks. Otherwise rethrows
   * `error`.
   */
  async #startAfter(error: unknown): Promise<true> {
    const [indexer, mesh] = [this.#indexer, this.#mesh];
    if (!isHistoryMissing(error) || indexer === undefined || mesh === undefined) throw error;
    const { endpoint, anchor, database, servers } = this.#options;
    const places = await placesOf(anchor, endpoint.provider, this.#options.moveEvidence);
    let snapshot: DatedSnapshot;
    try {
      snapshot = await newestSnapshot({ endpoint, places, servers, signal: this.#stop.signal });
    } catch (cause) {
      throw new LedgerError(error.code, `${error.message}; ${(cause as Error).message}`, error.details, cause);
    }
    // Use the snapshot only if it is newer than what the index already has.
    if (snapshot.block.number <= (indexer.tip()?.number ?? (eventsFrom(database) ?? 0) - 1)) throw error;
    await indexer.startAt(startOf(snapshot, mesh.addresses));
    this.#mayRecover = true;
    this.#set({ phase: "indexing", block: snapshot.block.number, blockTime: snapshot.time }, []);
    return true;
  }

  async #ready(): Promise<Indexer> {
    if (this.#indexer !== undefined) return this.#indexer;
    const { endpoint, anchor, database, views, firstBlock, retained } = this.#options;
    const places = await placesOf(anchor, endpoint.provider, this.#options.moveEvidence);
    this.#isMoving = places.next !== undefined;
    const known = await contractsOf(places, endpoint, this.#options.companions);
    const rootKey = await readRootKey(known.first.anchor, endpoint);
    const before = knownIn(database);
    // The set of contracts has changed, and the index lacks the past events of the new ones. Back it up and rebuild it.
    if (before !== undefined && !isDeepStrictEqual(identifying(before), identifying(known))) {
      keepCopy(database);
      database.clear();
      prepare(database, `${endpoint.chainId}/${anchor.toLowerCase()}`, views);
    }
    writeMeta(database, CONTRACTS, JSON.stringify(known));
    const movedTo = places.all.length > 1 ? places.current.addresses.anchor.toLowerCase() : undefined;
    writeMeta(database, NAMED_SUCCESSOR, JSON.stringify({ ...places.next, movedTo }));
    writeMeta(database, ROOT_KEY, rootKey);
    this.#mesh = meshOf(known, views);
    this.#mayRecover = true;
    const { decoder } = this.#mesh;
    this.#indexer = new Indexer({
      chain: this.#chain,
      database,
      decoder,
      views: this.#mesh.views,
      firstBlock,
      retained,
    });
    return this.#indexer;
  }

  #remembered(): FoundMesh | undefined {
    const known = knownIn(this.#options.database);
    return known && meshOf(known, this.#options.views);
  }

  #forgetMesh(): void {
    this.#indexer = undefined;
  }

  #fail(error: unknown): void {
    const { code, message, advice } =
      error instanceof LedgerError
        ? error
        : new LedgerError("bad-answer", `the node's answer is invalid: ${String(error)}`);
    // Forget the contract addresses, so that they are read again after the outage: the node may then serve another
    // chain.
    this.#forgetMesh();
    const phase: Phase = code === "wrong-chain" ? "wrong-network" : code === "no-mesh" ? "no-mesh" : "rpc-gone";
    if (!isTransientLedgerError(error) && phase === "rpc-gone" && this.#stop.signal.aborted) return;
    this.#set({ phase, problem: { message, advice } }, []);
  }

  #set(change: Partial<IndexStatus>, events: readonly IndexedEvent[]): void {
    const { problem: _, eventsFrom: __, ...rest } = this.#status;
    const from = eventsFrom(this.#options.database);
    const before = this.#status;
    this.#status = { ...rest, ...(from !== undefined && { eventsFrom: from }), ...change };
    const same = events.length === 0 && JSON.stringify(before) === JSON.stringify(this.#status);
    if (!same) this.#options.onChange(this.#status, events);
  }
}

const KNOWN = v.object({
  addresses: MESH_ADDRESSES,
  first: MESH_ADDRESSES,
  others: v.array(MESH_ADDRESSES),
  releases: v.record(v.custom<Release>(Number.isInteger, "the number of a release")),
  moves: v.optional(v.array(v.object({ from: MESH_ADDRESSES, to: MESH_ADDRESSES, block: v.optional(v.integer()) }))),
});

/** The contracts from which an index was built. */
function knownIn(database: Database): KnownContracts | undefined {
  const text = readMeta(database, CONTRACTS);
  return text === undefined ? undefined : storedJson(KNOWN, text);
}

/** Addresses whose change makes an index incomplete. */
function identifying({ addresses, others }: KnownContracts): readonly string[] {
  const { directory, attestations } = addresses;
  return [...[addresses, ...others].map(({ anchor }) => anchor), directory ?? "", attestations ?? ""].sort();
}

async function contractsOf(
  { all, first, current, next }: Places,
  { provider }: Endpoint,
  { keyDirectory: directory, attestationLog: attestations }: CompanionAddresses = {},
): Promise<KnownContracts> {
  const addresses = {
    ...current.addresses,
    ...(directory === undefined ? {} : { directory }),
    ...(attestations === undefined ? {} : { attestations }),
  };
  const former = all.filter((place) => place !== current).map((place) => place.addresses);
  const others = next?.addresses === undefined ? former : [...former, next.addresses];
  const anchors = [addresses, ...others].map(({ anchor }) => anchor);
  const releases = await Promise.all(
    anchors.map(async (anchor) => [anchor, await releaseOf(anchor, provider)] as const),
  );
  const moves = all.flatMap(({ addresses: from }, i) => {
    const to = all[i + 1]?.addresses ?? next?.addresses;
    return to === undefined ? [] : [{ from, to, block: all[i + 1]?.move?.blockNumber }];
  });
  return { addresses, first: first.addresses, others, releases: Object.fromEntries(releases), moves };
}

function meshOf(
  { addresses, first, others, releases, moves }: KnownContracts,
  views: readonly ViewServer[],
): FoundMesh {
  return {
    addresses,
    first,
    decoder: new Decoder(addresses, others, releases, moves),
    views: views.filter(({ present }) => present?.(addresses) ?? true),
  };
}

/** Creates the tables; an index of another format, mesh or set of views is copied and emptied first. */
function prepare(database: Database, subject: string, views: readonly ViewServer[]): void {
  const identity = `${INDEX_FORMAT}/${subject}/${views.map(({ manifest }) => manifest.name).join(",")}`;
  database.exec(META_TABLE);
  migrateIndex(database);
  const found = readMeta(database, "identity");
  if (found !== undefined && found !== identity) {
    keepCopy(database);
    database.clear();
  }
  database.exec(CORE_TABLES);
  for (const { tables } of views) if (tables !== undefined) database.exec(tables);
  writeMeta(database, "identity", identity);
}
