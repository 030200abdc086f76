/**
 * Reads customers' directories of custody keys from the ledger, and checks records against them. What was read is kept
 * in the client's folder: only later updates are fetched, and an outage of the ledger does not stop the use of keys.
 */
import { join } from "node:path";

import { isError } from "ethers";

import { KeyDirectory__factory } from "../../../typechain-types/factories/KeyDirectory__factory.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { bytes, extendedTuple, list, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { type AnchoredPositions, anchorId, decodeAnchors } from "../core/audit-anchor.js";
import {
  type ListedEntry,
  type ShortRecord,
  type SignedListing,
  decodeShortEntries,
  keepsListedTerms,
  shortRecordIn,
} from "../core/directory.js";
import { type KeyEntry, KeyTree } from "../core/key-tree.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import { isWithinMandate } from "../core/succession.js";
import { INTERFACES } from "../../ledger/contracts.js";
import type { Endpoint } from "../../ledger/endpoint.js";
import { transactionsIn } from "../../ledger/block-transactions.js";
import { LedgerError, isTransientLedgerError } from "../../ledger/errors.js";
import { expectNoFalseNaming } from "../../ledger/false-naming.js";
import { signatureBytes } from "../../ledger/points.js";
import { hexNumber } from "../../ledger/source.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { untilAborted } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { DirectoryMesh } from "./key-folder.js";
import { ListedRecords, basesOf, withDigest } from "./listed-records.js";
import { type DirectoryHead, type Update, updatesAfter } from "./directory-updates.js";
import type { DirectoryCopies } from "./directory-copies.js";
import { isHistoryMissing } from "../../ledger/pruning.js";
import { expectNotPruned } from "../../ledger/node-history.js";
import { openEndpoints } from "../../ledger/endpoints/group.js";

/** A snapshot of one customer's directory. */
export interface DirectoryState {
  /** Number of updates so far. */
  readonly version: number;
  /** Entries by hexadecimal key id. Cache files written by older software lack the keys' version numbers. */
  readonly entries: ReadonlyMap<string, DirectoryEntry>;
}

export type DirectoryEntry = KeyEntry & Partial<ListedEntry>;

/** `current`: the directory has this record. `other`: it has another version of the key. `unlisted`: it has none. */
export type Listing = "current" | "other" | "unlisted";

/**
 * Lifetime of the cached directory. A stale cache is harmless, because custodians reject outdated versions themselves.
 */
const FRESH_MILLISECONDS = 30_000;
const MAXIMUM_BYTES = 1 << 26;
const NOTHING: DirectoryState = { version: 0, entries: new Map() };

const readKnown = tuple({
  version: uint(),
  entries: list(
    extendedTuple<KeyEntry, { version: number }>({ keyId: bytes(16), digest: bytes(32) }, { version: uint() }),
    0,
    1_000_000,
  ),
});

function listingIn({ entries }: DirectoryState, record: KeyRecord): Listing {
  const entry = entries.get(toHex0x(record.plan.keyId));
  if (entry === undefined) return "unlisted";
  return equalBytes(entry.digest, recordDigest(record)) ? "current" : "other";
}

/**
 * Whether the Merkle root of these entries matches the one on the ledger.
 * @param prefix the part of the root that the contract stores
 */
function hasRoot(entries: DirectoryState["entries"], prefix: string): boolean {
  return toHex0x(KeyTree.of(entries.values()).root).startsWith(prefix);
}

/**
 * Returns the entries that updates list, oldest first. Returns undefined if one cannot be decoded: the contract does not
 * check what the group keys sign.
 */
function entriesOf(updates: readonly Update[]): ListedEntry[] | undefined {
  try {
    return updates.toReversed().flatMap(({ records }) => decodeShortEntries(records));
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}

function isUntrusted(error: unknown): boolean {
  return error instanceof SwarmkeepError && (error.code === "false-successor" || error.code === "move-unproven");
}

export class DirectoryReader {
  readonly records: ListedRecords;
  /** Digest of the listed record that this process last saved, by key id. Avoids saving it again. */
  readonly #kept = new Map<string, string>();
  #hasWarned = false;
  readonly #mesh: DirectoryMesh;
  readonly #folder: string;
  readonly #copies: Pick<DirectoryCopies, "note" | "fetch"> | undefined;
  #endpoint: Endpoint | undefined;
  #isClosed = false;
  readonly #known = new Map<string, { readonly state: DirectoryState; readonly at: number }>();

  /**
   * @param folder caches the data read from the ledger
   * @param copies custodians' copies of the directory, used if the ledger node has pruned its events
   */
  constructor(mesh: DirectoryMesh, folder: string, copies?: Pick<DirectoryCopies, "note" | "fetch">) {
    this.#copies = copies;
    this.records = new ListedRecords(join(folder, "records"));
    this.#mesh = mesh;
    this.#folder = folder;
  }

  /**
   * Compares a record with the key directory's entry for its key.
   * @throws LedgerError if it cannot be read and was never read before
   */
  async listingOf(record: KeyRecord): Promise<Listing> {
    const entry = await this.entryOf(record);
    if (entry === undefined) return "unlisted";
    if (!equalBytes(entry.digest, recordDigest(record))) return "other";
    const [id, digest] = [toHex0x(entry.keyId), toHex0x(entry.digest)];
    if (this.#kept.get(id) !== digest) await this.records.keepListed(record);
    this.#kept.set(id, digest);
    return "current";
  }

  /** Returns the directory's entry for the key of a record. @throws LedgerError from `listingOf` */
  async entryOf(record: KeyRecord): Promise<DirectoryEntry | undefined> {
    const { customer, keyId } = record.plan;
    this.#copies?.note(record.plan);
    const state = await this.#recent(customer, FRESH_MILLISECONDS);
    // On a mismatch, bypass the cache: the record may be newer than the cached state.
    const newest = listingIn(state, record) === "current" ? state : await this.#recent(customer, 0);
    return newest.entries.get(toHex0x(keyId));
  }

  /**
   * Whether a record may be used: it is listed, its key is unlisted, or it is a newer version with the customer's
   * settings.
   * @throws LedgerError from `listingOf`
   */
  async accepts(record: KeyRecord): Promise<boolean> {
    return (await this.listingOf(record)) !== "other" || this.#keepsTerms(record);
  }

  /**
   * Checks that the key directory does not contradict a record.
   * @param isNew whether the record comes from another client: then the directory has to list it
   * @throws SwarmkeepError `record-outdated`, `record-unlisted`; LedgerError from `listingOf`
   */
  async expectListed(record: KeyRecord, isNew = false): Promise<void> {
    const listing = await this.listingOf(record);
    if (listing === "current" || (listing === "unlisted" && !isNew)) return;
    if (!isNew && (await this.#keepsTerms(record))) return;
    const isOther = listing === "other";
    throw new SwarmkeepError(
      `the directory on the ledger has ${isOther ? "another version" : "no record"} of this key, whose record here has version ${record.plan.version}`,
      {
        kind: "refused",
        code: isOther ? "record-outdated" : "record-unlisted",
        advice: isOther
          ? "On the client that owns the key, run `swarmkeep keys rotate NAME`. Other clients get the newest record from it (`swarmkeep keys show --out`), and add it with `swarmkeep keys add`."
          : "Ask the client that owns the key to run `swarmkeep keys rotate NAME`, which lists it, and for the new record.",
        details: { version: record.plan.version },
      },
    );
  }

  /**
   * Whether a record is newer than the listed one and keeps the settings that the customer chose. Such a record may be
   * used before it is listed.
   */
  async #keepsTerms(record: KeyRecord): Promise<boolean> {
    const { plan } = record;
    const entry = (await this.#recent(plan.customer, FRESH_MILLISECONDS)).entries.get(toHex0x(plan.keyId));
    if (entry === undefined) return false;
    const kept = await this.records.of(plan.keyId);
    const listed = withDigest(kept, entry.digest);
    const version = listed?.plan.version ?? entry.version ?? Infinity;
    if (plan.version <= version) return false;
    const bases = listed === undefined ? kept.filter((one) => one.plan.version > version) : basesOf(listed, kept);
    if (bases.some((one) => isWithinMandate(plan, one.plan))) return true;
    const short = listed === undefined ? await this.shortRecordOf(plan.customer, entry) : undefined;
    return short !== undefined && keepsListedTerms(record, short);
  }

  /**
   * Returns the summary of a listed record from the ledger's event, or undefined if the node has pruned that event.
   * @throws LedgerError
   */
  async shortRecordOf(customer: Uint8Array, entry: KeyEntry): Promise<ShortRecord | undefined> {
    const { keyId, digest } = entry;
    const stored = await this.records.shortOf(keyId, digest);
    const records = stored ?? (await this.#updateWith(customer, entry))?.records;
    if (records === undefined) return undefined;
    if (stored === undefined) await this.records.keepShort(keyId, digest, records);
    return shortRecordIn(records, keyId);
  }

  /**
   * Returns the update that listed a record, with the committee's signature from the transaction data. Returns
   * undefined if the node has pruned it, or if it was sent through another contract.
   * @throws LedgerError
   */
  async signedListing(customer: Uint8Array, entry: KeyEntry): Promise<SignedListing | undefined> {
    const update = await this.#updateWith(customer, entry);
    if (update === undefined) return undefined;
    // Look up the transaction through its block, because nodes keep blocks longer than their transaction index.
    const [sent] = await transactionsIn(update.endpoint, update.block, { hash: update.transaction });
    const call = sent === undefined ? null : INTERFACES.directory.parseTransaction({ data: sent.input });
    if (call?.name !== "changeRecords") return undefined;
    const { version, previousRoot, root, signature } = call.args;
    return {
      version: Number(version),
      previousRoot: fromHex0x(previousRoot),
      root: fromHex0x(root),
      records: update.records,
      signature: signatureBytes(signature),
    };
  }

  async #updateWith(
    customer: Uint8Array,
    { digest }: KeyEntry,
  ): Promise<(Update & { endpoint: Endpoint }) | undefined> {
    const name = toHex0x(customer);
    const { endpoint, directory } = await this.#read(name);
    for await (const update of this.#updates(endpoint, name, directory, 0)) {
      if (entriesOf([update])?.some((one) => equalBytes(one.digest, digest))) return { ...update, endpoint };
    }
    return undefined;
  }

  /** Reads the newest state from the ledger. @throws LedgerError; SwarmkeepError `false-successor` */
  async newest(customer: Uint8Array): Promise<DirectoryState> {
    const name = toHex0x(customer);
    const before = this.#known.get(name)?.state ?? (await this.#stored(name));
    const state = await this.#update(customer, before);
    if (state !== before) await this.#store(name, state);
    this.#known.set(name, { state, at: performance.now() });
    return state;
  }

  /**
   * Returns the newest state, or the last one that was read if the ledger fails or does not answer within this time.
   */
  async promptly(customer: Uint8Array, milliseconds: number): Promise<DirectoryState> {
    const name = toHex0x(customer);
    return untilAborted(this.newest(customer), AbortSignal.timeout(milliseconds)).catch(
      () => this.#known.get(name)?.state ?? this.#stored(name),
    );
  }

  /**
   * Whether the record is listed and the directory's root is the same in a final block. Until then, a chain
   * reorganisation can undo the listing.
   * @param finalityBlocks the mesh's confirmation depth; 0 selects the chain's `finalized` block
   */
  async isFinal(record: KeyRecord, finalityBlocks: number): Promise<boolean> {
    const { customer } = record.plan;
    const state = await this.newest(customer);
    if (listingIn(state, record) !== "current") return false;
    const { endpoint, block } = await this.#read(toHex0x(customer));
    const final = finalityBlocks === 0 ? "finalized" : hexNumber(Math.max(0, block - finalityBlocks));
    try {
      const { rootPrefix } = await this.#contract(endpoint).directoryOf(customer, { blockTag: final });
      return hasRoot(state.entries, rootPrefix);
    } catch (error) {
      // A contract that was deployed after the final block gives an empty answer.
      if (isError(error, "BAD_DATA")) return false;
      throw error;
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#endpoint?.close();
  }

  /**
   * Returns the cached state if it is recent enough, or if the ledger is unreachable or untrusted. Otherwise calls
   * `newest`.
   */
  async #recent(customer: Uint8Array, milliseconds: number): Promise<DirectoryState> {
    const name = toHex0x(customer);
    const known = this.#known.get(name);
    if (known !== undefined && performance.now() - known.at < milliseconds) return known.state;
    try {
      return await this.newest(customer);
    } catch (error) {
      const before = known?.state ?? (await this.#stored(name));
      if (before === NOTHING || !(isTransientLedgerError(error) || isHistoryMissing(error) || isUntrusted(error)))
        throw error;
      this.#known.set(name, { state: before, at: performance.now() });
      return before;
    }
  }

  /**
   * Checks that the mesh's contracts do not name successor contracts that this client cannot authenticate. Also warns
   * once, because callers fall back silently to the cached directory.
   * @throws errors from `expectNoFalseNaming`
   */
  async #expectTrusted({ provider }: Endpoint): Promise<void> {
    try {
      await expectNoFalseNaming(this.#mesh, provider);
    } catch (error) {
      if (error instanceof SwarmkeepError && isUntrusted(error) && !this.#hasWarned) {
        this.#hasWarned = true;
        process.emitWarning(`changes of the key directory are ignored: ${error.message}. ${error.advice}`);
      }
      throw error;
    }
  }

  #contract({ provider }: Endpoint): ReturnType<typeof KeyDirectory__factory.connect> {
    return KeyDirectory__factory.connect(this.#mesh.keyDirectory, provider);
  }

  /** Reads the customer's directory root at the newest block, from the client's own node or a quorum of endpoints. */
  async #read(customer: string) {
    const endpoint = (this.#endpoint ??= openEndpoints(this.#mesh));
    if (this.#isClosed) endpoint.close();
    const block = await endpoint.newestBlock();
    const directory = await this.#contract(endpoint).directoryOf(customer, { blockTag: block });
    const known = this.#known.get(customer)?.state ?? (await this.#stored(customer));
    const isKnown =
      Number(directory.version) === known.version &&
      (known.version === 0 || hasRoot(known.entries, directory.rootPrefix));
    if (!isKnown) await this.#expectTrusted(endpoint);
    return { endpoint, block, directory };
  }

  /**
   * Rebuilds the current directory by replaying updates. Tries the cached state, an empty state and custodians' copies
   * as starting points, until the result matches the root on the ledger.
   * @throws LedgerError `history-missing`, `bad-answer`
   */
  async #update(customer: Uint8Array, before: DirectoryState): Promise<DirectoryState> {
    const name = toHex0x(customer);
    const { endpoint, directory } = await this.#read(name);
    const version = Number(directory.version);
    let updates: Update[] = [];
    const read = async (after: number): Promise<void> => {
      updates = [];
      for await (const update of this.#updates(endpoint, name, directory, after)) updates.push(update);
    };
    const appliedTo = async (base: Iterable<DirectoryEntry>): Promise<DirectoryState | undefined> => {
      const later = entriesOf(updates);
      if (later === undefined) return undefined;
      const entries = new Map([...base, ...later].map((entry) => [toHex0x(entry.keyId), entry]));
      if (!hasRoot(entries, directory.rootPrefix)) return undefined;
      await this.#keepAnchors(updates, entries);
      return { version, entries };
    };
    const known = [...before.entries.values()];
    if (before !== NOTHING && known.every((entry) => entry.version !== undefined)) {
      await read(before.version);
      const state = await appliedTo(known);
      if (state !== undefined) return version === before.version && updates.length === 0 ? before : state;
    }
    await read(0);
    let state = await appliedTo([]);
    if (state === undefined && updates.length < version) {
      state = await appliedTo(known);
      const copies = state === undefined ? await this.#copies?.fetch(customer) : undefined;
      for (const copy of copies ?? []) state ??= await appliedTo(copy);
    }
    return state ?? this.#refuse(endpoint, directory, updates.at(-1), "its root");
  }

  /**
   * Throws the error that explains why the node's events do not suffice to rebuild the directory.
   * @param oldest the oldest update that the node returned
   */
  async #refuse(endpoint: Endpoint, newest: DirectoryHead, oldest: Update | undefined, what: string): Promise<never> {
    const missing = oldest === undefined ? Number(newest.version) : oldest.version - 1;
    const block = oldest?.previousBlock ?? Number(newest.blockNumber);
    const advice =
      "Run `swarmkeep keys rotate NAME` on the client that owns the keys, which stores the directory at their custodians, or name a node that has this block in `rpc` of the mesh file.";
    if (missing > 0)
      await expectNotPruned(endpoint, block, `it does not return update ${missing} of the key directory`, advice);
    throw new LedgerError(
      "bad-answer",
      `the events of the directory ${this.#mesh.keyDirectory} do not have ${what}`,
      {},
      undefined,
      "Use another node. If the group keys were stolen, have the founder run `swarmkeep mesh directory --replace` after the recovery, and give the new mesh file to `swarmkeep keys init --mesh`.",
    );
  }

  /**
   * Saves the updates with the current audit log anchors (each log's length and latest hash), because audits need them
   * after the node has pruned their events.
   */
  async #keepAnchors(updates: readonly Update[], entries: DirectoryState["entries"]): Promise<void> {
    for (const { records } of updates) {
      for (const { id, digest } of decodeAnchors(records)) {
        const listed = entries.get(toHex0x(id));
        if (listed !== undefined && equalBytes(listed.digest, digest))
          await this.records.keepAnchor(id, digest, records);
      }
    }
  }

  #updates(endpoint: Endpoint, customer: string, newest: DirectoryHead, after: number): AsyncGenerator<Update> {
    return updatesAfter(this.#contract(endpoint), customer, newest, { after, first: this.#mesh.deployedBlock });
  }

  /** Returns the audit log positions that the directory records for a key, if any. @throws LedgerError */
  async anchorOf({ plan }: KeyRecord): Promise<AnchoredPositions | undefined> {
    const id = anchorId(plan.keyId);
    this.#copies?.note(plan);
    const listed = (await this.newest(plan.customer)).entries.get(toHex0x(id));
    if (listed === undefined) return undefined;
    const anchorIn = (records: Uint8Array | undefined): AnchoredPositions | undefined =>
      records && decodeAnchors(records).find(({ digest }) => equalBytes(digest, listed.digest));
    const kept = anchorIn(await this.records.shortOf(id, listed.digest));
    if (kept !== undefined) return kept;
    const customer = toHex0x(plan.customer);
    const { endpoint, directory } = await this.#read(customer);
    let update: Update | undefined;
    for await (update of this.#updates(endpoint, customer, directory, 0)) {
      const found = anchorIn(update.records);
      if (found === undefined) continue;
      await this.records.keepAnchor(id, listed.digest, update.records);
      return found;
    }
    return this.#refuse(endpoint, directory, update, "an anchor");
  }

  #file(customer: string): string {
    return join(this.#folder, `${customer.slice(2)}.cbor`);
  }

  async #stored(customer: string): Promise<DirectoryState> {
    const content = await readIfPresent(this.#file(customer), MAXIMUM_BYTES);
    if (content === undefined) return NOTHING;
    const limits = { maximumLength: MAXIMUM_BYTES, maximumDepth: 3 };
    const { version, entries } = readKnown(decodeCbor(Uint8Array.from(content), "directory", limits), "directory");
    return { version, entries: new Map(entries.map((entry) => [toHex0x(entry.keyId), entry])) };
  }

  async #store(customer: string, { version, entries }: DirectoryState): Promise<void> {
    await makeFolder(this.#folder);
    const rows = [...entries.values()].map((one) => [
      one.keyId,
      one.digest,
      ...(one.version === undefined ? [] : [one.version]),
    ]);
    await writeAtomically(this.#file(customer), encodeCbor([version, rows]));
  }
}
