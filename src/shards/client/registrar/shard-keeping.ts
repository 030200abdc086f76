/**
 * Verifies that holders store their shards: each has to return some shards, selected at random, which are compared with
 * the entries. Replaces a holder that fails, copies its shards from others, and updates the map.
 */
import { randomInt } from "node:crypto";

import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { type Holder, decodeHolders, encodeHolders } from "../../core/shard-map.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { MAXIMUM_IDS } from "../../core/messages.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { sha256, wipe } from "../../../base/runtime/kdf.js";
import { deviceRoot, deviceShardKeys, shardId } from "../../keys/derivation.js";
import { type ShardEntry, checkEntry, decodeEntry, decodePlacedEntry } from "../../keys/entry.js";
import { holdersOf } from "../../keys/placement.js";
import { OPENING_INDEX, retentionOf } from "../../keys/retention.js";
import { rootSignatureId, signingMaster } from "../../keys/root-signature.js";
import { sealedRootId } from "../../keys/sealed-root.js";
import { openShard } from "../../keys/shard.js";
import { type EntryFile, type Run, openEntryFile, runFolder, saveRun } from "./shard-folder.js";
import { type OpenHolders, type ShardRow, openHolders, reachableHolders, registeredHolders } from "./shard-holders.js";
import { type RootRecipient, fleetRecipients, rootRows } from "./shard-roots.js";
import { type Generator, countOf, entryIdOf } from "./shard-runs.js";

/** Shards that a holder has to return in one challenge. */
const SAMPLE = 8;
/** Devices whose shards are copied at once. */
const COPIED_AT_ONCE = 64;

export interface HolderCheck {
  readonly holder: Holder;
  readonly isGood: boolean;
  /** Number of stored shards of the version, as reported by the holder. */
  readonly shards: number;
  readonly bytes: number;
  readonly problem: string | undefined;
}

interface Drawn {
  readonly id: Uint8Array;
  readonly hash: Uint8Array;
}

/** Challenges each holder of a version. */
export async function checkHolders(generator: Generator, run: Run): Promise<readonly HolderCheck[]> {
  const entries = await openEntryFile(runFolder(generator.folder, run), run);
  const holders = openHolders(generator, decodeHolders(fromHex0x(run.holders)));
  try {
    const drawn = await drawShards(entries, holders.list, run);
    return await Promise.all(
      holders.list.map((holder, i) => challenge(holders, holder, run, drawn[i] as readonly Drawn[])),
    );
  } finally {
    holders.close();
    await entries.close();
  }
}

/** Selects for each holder some of the shards that it should have, from random devices. */
async function drawShards(entries: EntryFile, list: readonly Holder[], run: Run): Promise<readonly Drawn[][]> {
  const drawn = list.map((): Drawn[] => []);
  for (let tries = 0; tries < SAMPLE * list.length && drawn.some((own) => own.length < SAMPLE); tries++) {
    const [entry] = await entries.read(randomInt(countOf(run)), 1);
    for (const shard of entry === undefined ? [] : decodeEntry(entry).shards) {
      for (const holder of holdersOf(shard.id, list, run.replicas)) {
        const own = drawn[list.indexOf(holder)] as Drawn[];
        if (own.length < SAMPLE) own.push(shard);
      }
    }
  }
  return drawn;
}

async function challenge(
  holders: OpenHolders,
  holder: Holder,
  run: Run,
  drawn: readonly Drawn[],
): Promise<HolderCheck> {
  try {
    const ids = drawn.map(({ id }) => id);
    const { shards, count, bytes } = await holders.sample(holder, run, ids);
    const wrong = drawn.filter(({ hash }, i) => !isCopy(shards[i], hash)).length;
    const problem = wrong === 0 ? undefined : `${wrong} of ${drawn.length} shards are missing or wrong`;
    return { holder, isGood: wrong === 0, shards: count, bytes, problem };
  } catch (error) {
    const problem = error instanceof Error ? error.message : String(error);
    return { holder, isGood: false, shards: 0, bytes: 0, problem };
  }
}

function isCopy(shown: Uint8Array | null | undefined, hash: Uint8Array): shown is Uint8Array {
  return shown !== undefined && shown !== null && equalBytes(sha256(shown), hash);
}

/**
 * Removes failed holders from a version: delivers their shards to the holders that replace them, from verified copies
 * of others, and then updates the ledger. One valid copy of each shard is sufficient.
 * @throws SwarmkeepError `too-few-holders`; `shards-lost` if no holder has a valid copy. The map is then unchanged.
 */
export async function replaceHolders(generator: Generator, run: Run, failed: readonly Holder[]): Promise<Run> {
  const { ledger, sender } = generator;
  const isFailed = namedIn(failed);
  const before = decodeHolders(fromHex0x(run.holders));
  const wasThere = namedIn(before);
  const remaining = before.filter((holder) => !isFailed(holder));
  const registered = await registeredHolders(ledger, run.fleetId);
  const added = await reachableHolders(registered.filter((holder) => !isFailed(holder) && !wasThere(holder)));
  const after = decodeHolders(encodeHolders([...remaining, ...added]));
  if (after.length < run.replicas) {
    throw new SwarmkeepError(`only ${after.length} holders remain, but each shard needs ${run.replicas}`, {
      kind: "refused",
      code: "too-few-holders",
      advice: "Wait for more validators, or generate the next version with fewer replicas.",
      details: { holders: after.length, replicas: run.replicas },
    });
  }
  const path = runFolder(generator.folder, run);
  const entries = await openEntryFile(path, run);
  const open = openHolders(generator, after);
  try {
    const total = countOf(run);
    const recipient = await fleetRecipients(generator, run.fleetId);
    for (let at = 0; at < total; at += COPIED_AT_ONCE) {
      const chunk = await entries.read(at, Math.min(COPIED_AT_ONCE, total - at));
      await copyShards({ generator, run, open, before, after, isFailed, recipient }, chunk);
    }
    const holders = toHex0x(encodeHolders(after));
    const values = [run.fleetId, run.subject, run.version, holders] as const;
    const data = ledger.contracts.shards.interface.encodeFunctionData("replaceHolders", [...values]);
    await sender.send({ to: ledger.addresses.shards, data, action: "replace the holders" });
    return await saveRun(path, { ...run, holders });
  } finally {
    open.close();
    await entries.close();
  }
}

function namedIn(holders: readonly Holder[]): (holder: Holder) => boolean {
  const pins = new Set(holders.map(({ tlsPin }) => toHex0x(tlsPin)));
  return ({ tlsPin }) => pins.has(toHex0x(tlsPin));
}

interface Copying {
  readonly generator: Generator;
  readonly run: Run;
  readonly open: OpenHolders;
  readonly before: readonly Holder[];
  readonly after: readonly Holder[];
  readonly isFailed: (holder: Holder) => boolean;
  readonly recipient: RootRecipient;
}

/** A shard or an entry to fetch from holders. */
export interface Wanted {
  readonly id: Uint8Array;
  readonly device: number;
  /** Verifies a copy that a holder returned. May throw if the copy is invalid. */
  readonly isGood: (shown: Uint8Array) => boolean;
  /** The remaining holders that should have it, in the order in which to ask them. */
  readonly from: readonly Holder[];
}

/** A shard or an entry that moves to other holders. */
interface Moving extends Wanted {
  readonly to: readonly Holder[];
}

async function copyShards(copying: Copying, chunk: readonly Uint8Array[]): Promise<void> {
  const { run, open } = copying;
  const moving = (await Promise.all(chunk.map((encoded) => movingOf(copying, encoded)))).flat();
  const copies = await goodCopies(open, run, moving);
  const rows = new Map<Holder, ShardRow[]>();
  const hand = (row: ShardRow, to: readonly Holder[]): void => {
    for (const holder of to) rows.set(holder, [...(rows.get(holder) ?? []), row]);
  };
  for (const [i, { id, device, to }] of moving.entries()) hand({ id, device, bytes: copies[i] as Uint8Array }, to);
  for (const row of await sealedAnew(copying, chunk)) hand(row, newHoldersOf(copying, row.id));
  await Promise.all([...rows].map(([holder, own]) => open.deliverTo(holder, run, own)));
}

/**
 * Encrypts devices' root secrets afresh for their new holders. They are not copied from another holder, because only
 * the device can decrypt and so verify them.
 */
async function sealedAnew(copying: Copying, chunk: readonly Uint8Array[]): Promise<readonly ShardRow[]> {
  const { generator, run, recipient } = copying;
  const { meshId } = generator.ledger.mesh;
  const contexts = chunk.map((encoded) => ({ meshId, device: decodeEntry(encoded).device, version: run.version }));
  const changing = contexts.filter((context) =>
    [sealedRootId(context), rootSignatureId(context)].some((id) => newHoldersOf(copying, id).length > 0),
  );
  const master = await signingMaster(generator.source);
  return (await Promise.all(changing.map((one) => rootRows(master, recipient(one.device), one)))).flat();
}

/** Returns the holders that store this id only after the change. */
function newHoldersOf({ run, before, after }: Copying, id: Uint8Array): readonly Holder[] {
  const hadIt = namedIn(holdersOf(id, before, run.replicas));
  return holdersOf(id, after, run.replicas).filter((holder) => !hadIt(holder));
}

/** Returns the shards and the entry of one device that move. */
async function movingOf(copying: Copying, encoded: Uint8Array): Promise<Moving[]> {
  const { generator, run, before, isFailed } = copying;
  const { meshId } = generator.ledger.mesh;
  const entry = decodeEntry(encoded);
  const { device, shards } = entry;
  const isOwnEntry = (shown: Uint8Array): boolean => {
    checkEntry(decodePlacedEntry(shown), fromHex0x(run.root), { meshId, device, version: run.version });
    return true;
  };
  const wanted = [
    ...shards.map(({ id, hash }) => ({ id, isGood: (shown: Uint8Array) => equalBytes(sha256(shown), hash) })),
    { id: await entryIdOf(generator.source, meshId, device, run.version), isGood: isOwnEntry },
    ...(await openingRows(generator, entry)),
  ];
  return wanted.flatMap(({ id, isGood }) => {
    const to = newHoldersOf(copying, id);
    const from = holdersOf(id, before, run.replicas).filter((holder) => !isFailed(holder));
    return to.length === 0 ? [] : [{ id, device, isGood, from, to }];
  });
}

/**
 * Returns the id and validity check of the device's opening key, if its version has one. That key lets the registrar
 * decrypt the device's sealed data, and holders store it like a shard. A copy is valid if it decrypts under the device
 * root.
 */
async function openingRows(
  { source, ledger }: Generator,
  { device, version, salt }: ShardEntry,
): Promise<Pick<Wanted, "id" | "isGood">[]> {
  if (retentionOf(salt) === undefined) return [];
  const context = { meshId: ledger.mesh.meshId, device, version };
  const root = await deviceRoot(source, context.meshId, device);
  const { naming, sealing } = deviceShardKeys(root);
  const id = shardId(naming, version, OPENING_INDEX);
  wipe(root, naming);
  const isGood = (shown: Uint8Array): boolean => {
    wipe(openShard(sealing, context, salt, OPENING_INDEX, shown));
    return true;
  };
  return [{ id, isGood }];
}

/**
 * Fetches each wanted item from the first holder with a valid copy, and returns them in order. @throws SwarmkeepError
 * `shards-lost`
 */
export async function goodCopies(
  open: OpenHolders,
  run: Run,
  moving: readonly Wanted[],
): Promise<readonly Uint8Array[]> {
  const copies: (Uint8Array | undefined)[] = moving.map(() => undefined);
  for (let place = 0; place < run.replicas; place++) {
    const asked = new Map<Holder, number[]>();
    for (const [i, { from }] of moving.entries()) {
      const holder = from[place];
      if (copies[i] !== undefined || holder === undefined) continue;
      asked.set(holder, [...(asked.get(holder) ?? []), i]);
    }
    await Promise.all(
      [...asked].map(async ([holder, places]) => {
        for (let at = 0; at < places.length; at += MAXIMUM_IDS) {
          const some = places.slice(at, at + MAXIMUM_IDS);
          const ids = some.map((i) => (moving[i] as Wanted).id);
          // A holder that is unavailable or sends invalid data has no valid copy.
          const { shards } = await open.sample(holder, run, ids).catch(() => ({ shards: [] }));
          for (const [j, i] of some.entries())
            if (isGoodCopy(moving[i] as Wanted, shards[j])) copies[i] = shards[j] ?? undefined;
        }
      }),
    );
  }
  const lost = moving.find((_, i) => copies[i] === undefined);
  if (lost === undefined) return copies as readonly Uint8Array[];
  throw new SwarmkeepError(`no holder has a valid copy of shard ${toHex0x(lost.id).slice(0, 18)}...`, {
    kind: "refused",
    code: "shards-lost",
    advice: "Generate the next version: the device's key of this version is lost.",
    details: { id: toHex0x(lost.id), device: lost.device },
  });
}

function isGoodCopy({ isGood }: Wanted, shown: Uint8Array | null | undefined): boolean {
  try {
    return shown !== undefined && shown !== null && isGood(shown);
  } catch {
    return false;
  }
}
