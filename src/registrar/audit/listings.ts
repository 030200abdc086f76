/** Collects a fleet's revocations, holds, releases and versions of joint shards from the ledger's finalised events. */
import { ZeroHash, getAddress } from "ethers";

import { fromHex0x } from "../../base/encoding/hex.js";
import { findReason } from "../../base/statements/revocation-reason.js";
import { WORD_BITS } from "../../ca/core/drl.js";
import { digits } from "../../ca/record/entries.js";
import { bitsOf, entriesOf } from "../../ledger/bitmap.js";
import type { LedgerEvent, LedgerEventNamed } from "../../ledger/events.js";
import { isJoint } from "../../shards/core/joint/settings.js";
import type { Collection } from "./collection.js";
import { type AuditGap, BLANK, type StoredEntry } from "./entries.js";
import { rotationReference } from "./orders.js";
import { type AuditStore, NO_DEVICE, type Progress } from "./store.js";

const TYPES = {
  Revoked: "revocation",
  Held: "hold",
  Released: "release",
  AttestationHeld: "hold",
  AttestationReleased: "release",
} as const;
type Listing = LedgerEventNamed<keyof typeof TYPES>;
const isListing = (event: LedgerEvent): event is Listing => Object.hasOwn(TYPES, event.name);

/** The author of the entries that a move to new contracts has made. Most are copies, which are left out. */
const MOVE = "move";
const REGISTRAR = "registrar";
const DEVICES_PER_TURN = 8_192;

export const firstBlockOf = ({ batches }: Collection["fleet"]): number =>
  batches.reduce((first, { blockNumber }) => Math.min(first, blockNumber), Infinity);

/** Reads the blocks after `progress`, and stores how far it has come. @throws LedgerError; errors of `FleetRecord` */
export async function collectListings(collection: Collection, progress: Progress): Promise<void> {
  const { sources, fleet, withStore, signal } = collection;
  const { final } = sources;
  const firstBlock = firstBlockOf(fleet);
  // A block with another time shows that the chain was restored from a backup.
  const known = final.number < progress.block ? undefined : await sources.timeOf(progress.block);
  const isReplaced =
    final.number < progress.block
      ? final.timestamp > progress.blockTime
      : progress.block >= firstBlock && known !== undefined && known !== progress.blockTime;
  const from = isReplaced ? firstBlock : progress.block + 1;
  if (from > final.number) return;
  const { first, events } = await sources.eventsSince(from);
  const gaps: AuditGap[] = [];
  const lost = (until: number): void =>
    void gaps.push({ type: "gap", fleet: progress.fleet, reason: "ledger-pruned", time: progress.blockTime, until });
  if (first > from) lost((await sources.timeOf(Math.min(first, final.number))) ?? final.timestamp);
  for (const event of events.filter(({ blockNumber }) => blockNumber <= final.number)) {
    signal.throwIfAborted();
    const devices = isListing(event) ? devicesOf(event, fleet) : [];
    if (devices.length === 0 && !isJointRotation(event, fleet)) continue;
    const time = await sources.timeOf(event.blockNumber);
    if (time === undefined) lost(final.timestamp);
    else if (isListing(event)) await addEvent(collection, event, devices, time);
    else if (event.name === "MapRotated") await addRotation(collection, event, time);
  }
  await withStore((store) => store.advance({ ...progress, block: final.number, blockTime: final.timestamp }, gaps));
}

const idOf = ({ blockNumber, logIndex }: LedgerEvent): string => `l${digits(blockNumber, 6)}${digits(logIndex, 3)}`;

function isJointRotation({ name, args }: LedgerEvent, { fleetId }: Collection["fleet"]): boolean {
  return name === "MapRotated" && args.fleetId === fleetId && isJoint(fromHex0x(args.holders));
}

function addRotation(
  { withStore, cutoff }: Collection,
  event: LedgerEventNamed<"MapRotated">,
  time: number,
): Promise<void> {
  const [type, fleet, { terms }] = ["shard-rotation", Number(event.args.fleetId), event.args] as const;
  const details = { reason: `version ${terms.version}`, transaction: event.transactionHash };
  return withStore((store) => {
    const orderedBy = store.giverOf(fleet, type, rotationReference(terms));
    const entry = { ...BLANK, ...details, id: idOf(event), type, time, fleet, device: NO_DEVICE, orderedBy };
    return store.add([entry], (one) => one, cutoff);
  });
}

function devicesOf({ args }: Listing, { batches }: Collection["fleet"]): number[] {
  return [...entriesOf(args.entries)].flatMap(({ word, mask }) => {
    // Batches begin at multiples of the word's size.
    const start = word * WORD_BITS;
    const batch = batches.find(({ base, count }) => base <= start && start < base + count);
    if (batch === undefined) return [];
    return bitsOf(mask).flatMap((bit) => (start + bit < batch.base + batch.count ? start + bit : []));
  });
}

async function addEvent(collection: Collection, event: Listing, devices: number[], time: number): Promise<void> {
  const { sources, cutoff, withStore } = collection;
  const { blockNumber, transactionHash: transaction } = event;
  const { orderedBy, account } = await originOf(collection, event, devices, time);
  const common = {
    id: idOf(event),
    type: TYPES[event.name],
    time,
    fleet: Number(collection.fleet.fleetId),
    account,
    transaction,
    reason: event.name === "Revoked" && orderedBy !== MOVE ? (findReason(Number(event.args.reason)) ?? null) : null,
  };
  const isOwn = orderedBy === REGISTRAR && account?.toLowerCase() === sources.account.toLowerCase();
  const entryOf = (store: AuditStore, device: number): StoredEntry | undefined => {
    if (orderedBy === MOVE && store.isInForce({ ...common, device })) return undefined;
    const author = isOwn ? store.ordererOf({ ...common, device }, blockNumber) : null;
    return { ...BLANK, ...store.certified(device, time), ...common, device, orderedBy: author ?? orderedBy };
  };
  for (let at = 0; at < devices.length; at += DEVICES_PER_TURN) {
    const some = devices.slice(at, at + DEVICES_PER_TURN);
    await withStore((store) => store.add(some, (device) => entryOf(store, device), cutoff));
  }
}

async function originOf(
  { sources, record, signal }: Collection,
  event: Listing,
  [device = 0, ...others]: readonly number[],
  time: number,
): Promise<Pick<StoredEntry, "orderedBy" | "account">> {
  if (event.name === "Held" || event.name === "Released") {
    const { fleetId, registrar } = event.args;
    return fleetId === 0n ? { orderedBy: MOVE, account: null } : { orderedBy: REGISTRAR, account: registrar };
  }
  if (event.name !== "Revoked") return { orderedBy: "attestation", account: null };
  if (event.args.digest === ZeroHash) return { orderedBy: MOVE, account: null };
  const submission = await sources.submission(event, time);
  const account = submission.account && getAddress(submission.account);
  if (submission.isApproved) return { orderedBy: "operators", account };
  if (others.length === 0) {
    for await (const { revocations } of record.history({ from: device, to: device + 1, signal })) {
      const note = revocations.find(({ subject }) => event.args.digest.startsWith(subject, 2));
      if (note !== undefined) return { orderedBy: note.kind === "device" ? "device" : "acme-client", account };
    }
  }
  return { orderedBy: account?.toLowerCase() === sources.account.toLowerCase() ? REGISTRAR : null, account };
}
