/**
 * Reads customers' directories of custody keys from the ledger, and checks records against them. What was read is kept in the client's
 * folder: only later updates are fetched, and an outage of the ledger does not stop the use of keys.
 */
import { join } from "node:path";

import { KeyDirectory__factory } from "../../../typechain-types/factories/KeyDirectory__factory.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { bytes, extendedTuple, list, tuple, uint } from "../../base/encoding/reader.js";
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
import { INTERFACES } from "../../base/ledger/contracts.js";
import { Endpoint } from "../../base/ledger/endpoint.js";
import { LedgerError, isPassing } from "../../base/ledger/errors.js";
import { expectNoFalseNaming } from "../../base/ledger/false-naming.js";
import { signatureBytes } from "../../base/ledger/points.js";
import { hexNumber } from "../../base/ledger/source.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { untilAborted } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { DirectoryMesh } from "./key-folder.js";
import { ListedRecords, basesOf, withDigest } from "./listed-records.js";
import { type DirectoryHead, type Update, updatesAfter } from "./directory-updates.js";
import type { DirectoryCopies } from "./directory-copies.js";
import { isHistoryMissing } from "../../base/ledger/pruning.js";
import { expectNotPruned } from "../../base/ledger/node-history.js";

/** The records of one customer at one update. */
export interface DirectoryState {
  /** 0 before the first update. */
  readonly version: number;
  /** By the key's id in hexadecimal. Files of earlier programs have no versions of keys. */
  readonly entries: ReadonlyMap<string, DirectoryEntry>;
}

export type DirectoryEntry = KeyEntry & Partial<ListedEntry>;

/** `current`: the directory has this record. `other`: it has another version of the key. `unlisted`: it has none. */
export type Listing = "current" | "other" | "unlisted";

/** The directory is read again after this time: custodians refuse outdated versions by themselves. */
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

/** @param prefix the part of the root that the contract stores */
function hasRoot(entries: DirectoryState["entries"], prefix: string): boolean {
  return toHex0x(KeyTree.of(entries.values()).root).startsWith(prefix);
}

function isUntrusted(error: unknown): boolean {
  return error instanceof SwarmkeepError && (error.code === "false-successor" || error.code === "move-unproven");
}

export class DirectoryReader {
  readonly records: ListedRecords;
  /** Digest of the listed record that this process has kept last, by the key's id. */
  readonly #kept = new Map<string, string>();
  #hasWarned = false;
  readonly #mesh: DirectoryMesh;
  readonly #folder: string;
  readonly #copies: Pick<DirectoryCopies, "note" | "fetch"> | undefined;
  readonly #endpoints: readonly Endpoint[];
  readonly #known = new Map<string, { readonly state: DirectoryState; readonly at: number }>();

  /**
   * @param folder for what was read
   * @param copies replace events that the node has dropped
   */
  constructor(mesh: DirectoryMesh, folder: string, copies?: Pick<DirectoryCopies, "note" | "fetch">) {
    this.#copies = copies;
    this.records = new ListedRecords(join(folder, "records"));
    this.#mesh = mesh;
    this.#folder = folder;
    this.#endpoints = mesh.rpc.map((url) => new Endpoint({ url, chainId: mesh.chainId }));
  }

  /** Whether the directory has a record. @throws LedgerError if it cannot be read and was never read before */
  async listingOf(record: KeyRecord): Promise<Listing> {
    const entry = await this.entryOf(record);
    if (entry === undefined) return "unlisted";
    if (!equalBytes(entry.digest, recordDigest(record))) return "other";
    const [id, digest] = [toHex0x(entry.keyId), toHex0x(entry.digest)];
    if (this.#kept.get(id) !== digest) await this.records.keepListed(record);
    this.#kept.set(id, digest);
    return "current";
  }

  /** Returns the directory's entry for the key of a record. @throws LedgerError as `listingOf` */
  async entryOf(record: KeyRecord): Promise<DirectoryEntry | undefined> {
    const { customer, keyId } = record.plan;
    this.#copies?.note(record.plan);
    const state = await this.#recent(customer, FRESH_MILLISECONDS);
    // The record may be newer than what was read.
    const newest = listingIn(state, record) === "current" ? state : await this.#recent(customer, 0);
    return newest.entries.get(toHex0x(keyId));
  }

  /** Whether a record that the client has, or that custodians have made from it, may be used. @throws LedgerError as `listingOf` */
  async accepts(record: KeyRecord): Promise<boolean> {
    return (await this.listingOf(record)) !== "other" || this.#keepsTerms(record);
  }

  /**
   * @param isNew whether the record comes from another client: then the directory has to list it
   * @throws SwarmkeepError `record-outdated`, `record-unlisted`; LedgerError as `listingOf`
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
          ? "On the client that owns the key, run `swarmkeep keys rotate`. Other clients get the newest record from it (`swarmkeep keys show --out`), and add it with `swarmkeep keys add`."
          : "Ask the client that owns the key to run `swarmkeep keys rotate`, which lists it, and for the new record.",
        details: { version: record.plan.version },
      },
    );
  }

  /** Whether a record is later than the listed one, and has terms that the customer has set. It is usable before it is listed. */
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

  /** Returns the ledger's evidence of a listed record; undefined if the endpoint does not have the event any more. @throws LedgerError */
  async shortRecordOf(customer: Uint8Array, entry: KeyEntry): Promise<ShortRecord | undefined> {
    const { keyId, digest } = entry;
    const stored = await this.records.shortOf(keyId, digest);
    const records = stored ?? (await this.#updateWith(customer, entry))?.records;
    if (records === undefined) return undefined;
    if (stored === undefined) await this.records.keepShort(keyId, digest, records);
    return shortRecordIn(records, keyId);
  }

  /**
   * The update that listed a record, with the committee's signature; undefined if the endpoint does not have it, or another contract sent it.
   * @throws LedgerError
   */
  async signedListing(customer: Uint8Array, entry: KeyEntry): Promise<SignedListing | undefined> {
    const update = await this.#updateWith(customer, entry);
    if (update === undefined) return undefined;
    // Nodes keep blocks longer than their index of transactions.
    const block = await update.endpoint.provider.getBlock(update.block, true);
    const data = block?.prefetchedTransactions.find(({ hash }) => hash === update.transaction)?.data;
    const call = data === undefined ? null : INTERFACES.directory.parseTransaction({ data });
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
      if (decodeShortEntries(update.records).some((one) => equalBytes(one.digest, digest)))
        return { ...update, endpoint };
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

  /** Returns the newest state, or the last one that was read if the ledger fails or does not answer within this time. */
  async promptly(customer: Uint8Array, milliseconds: number): Promise<DirectoryState> {
    const name = toHex0x(customer);
    return untilAborted(this.newest(customer), AbortSignal.timeout(milliseconds)).catch(
      () => this.#known.get(name)?.state ?? this.#stored(name),
    );
  }

  /**
   * Whether the directory has a record, and had the same root in a final block. A reorganisation can take the record out again.
   * @param finalityBlocks genesis parameter
   */
  async isFinal(record: KeyRecord, finalityBlocks: number): Promise<boolean> {
    const { customer } = record.plan;
    const state = await this.newest(customer);
    if (listingIn(state, record) !== "current") return false;
    const { endpoint, block } = await this.#read(toHex0x(customer));
    const final = finalityBlocks === 0 ? "finalized" : hexNumber(Math.max(0, block - finalityBlocks));
    const { rootPrefix } = await this.#contract(endpoint).directoryOf(customer, { blockTag: final });
    return hasRoot(state.entries, rootPrefix);
  }

  close(): void {
    for (const endpoint of this.#endpoints) endpoint.close();
  }

  /** As `newest`, but returns the known state if it is recent enough or the ledger cannot be reached or trusted. */
  async #recent(customer: Uint8Array, milliseconds: number): Promise<DirectoryState> {
    const name = toHex0x(customer);
    const known = this.#known.get(name);
    if (known !== undefined && performance.now() - known.at < milliseconds) return known.state;
    try {
      return await this.newest(customer);
    } catch (error) {
      const before = known?.state ?? (await this.#stored(name));
      if (before === NOTHING || !(isPassing(error) || isHistoryMissing(error) || isUntrusted(error))) throw error;
      this.#known.set(name, { state: before, at: performance.now() });
      return before;
    }
  }

  /** Warns once, since readers go on with the directory that they know. @throws as `expectNoFalseNaming` */
  async #expectTrusted(endpoints: readonly Endpoint[]): Promise<void> {
    try {
      await Promise.all(endpoints.map(({ provider }) => expectNoFalseNaming(this.#mesh, provider)));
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

  /** Reads the root at one block from all endpoints that answer. Unless the only one is the reader's own, two have to agree. */
  async #read(customer: string) {
    const heads = await Promise.allSettled(
      this.#endpoints.map(async (endpoint) => ({ endpoint, head: Number(await endpoint.send("eth_blockNumber")) })),
    );
    const answering = heads.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
    const [first] = answering;
    if (first === undefined || (answering.length < 2 && !this.#mesh.ownNode)) {
      const failed = heads.find((one) => one.status === "rejected");
      throw failed?.reason ?? new LedgerError("too-few-endpoints", "a directory is read from two endpoints that agree");
    }
    const block = Math.min(...answering.map(({ head }) => head));
    const found = await Promise.all(
      answering.map(({ endpoint }) => this.#contract(endpoint).directoryOf(customer, { blockTag: block })),
    );
    const [directory] = found;
    if (directory !== undefined && found.every((one) => one.join() === directory.join())) {
      const known = this.#known.get(customer)?.state ?? (await this.#stored(customer));
      const isKnown =
        Number(directory.version) === known.version &&
        (known.version === 0 || hasRoot(known.entries, directory.rootPrefix));
      if (!isKnown) await this.#expectTrusted(answering.map(({ endpoint }) => endpoint));
      return { endpoint: first.endpoint, block, directory };
    }
    throw new LedgerError("endpoints-disagree", `the endpoints disagree on the directory at block ${block}`, { block });
  }

  /**
   * Applies the newest updates to the first state with which they lead to the root on the ledger: the known one, none,
   * or a custodian's copy.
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
      const later = updates.toReversed().flatMap(({ records }) => decodeShortEntries(records));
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

  /** @param oldest of the updates that the node returned */
  async #refuse(endpoint: Endpoint, newest: DirectoryHead, oldest: Update | undefined, what: string): Promise<never> {
    const missing = oldest === undefined ? Number(newest.version) : oldest.version - 1;
    const block = oldest?.previousBlock ?? Number(newest.blockNumber);
    const advice =
      "Run `swarmkeep keys rotate` on the client that owns the keys, which stores the directory at their custodians, or name a node that has this block in `rpc` of the mesh file.";
    if (missing > 0)
      await expectNotPruned(endpoint, block, `it does not return update ${missing} of the key directory`, advice);
    throw new LedgerError("bad-answer", `the events of the directory ${this.#mesh.keyDirectory} do not have ${what}`);
  }

  /** Keeps the anchors in force, since audits need them after the node has dropped their events. */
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

  /** Positions of a key's logs that the directory has; undefined if it has none. @throws LedgerError */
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
