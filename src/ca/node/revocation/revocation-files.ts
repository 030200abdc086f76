/**
 * Certificate revocation lists for TLS software, created with every head (docs/protocol/certificates.md, section 4.1)
 * from the ledger at the head's block and the agreed set of individually revoked certificates, so that all members
 * build the same bytes. The complete list has the head's number and times; the delta CRL has the changes since an
 * earlier scheduled head.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { Pace } from "../../../base/runtime/pace.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import type { DrlHead } from "../../core/drl.js";
import { type CrlEntry, crlEntryPieces, crlOfPieces } from "../../core/x509/x509-crl.js";
import type { ListedBit } from "../../../ledger/bitmap.js";
import type { Fleet, Projection } from "../../../ledger/projection.js";
import type { TickClock } from "../../../ledger/ticks.js";
import { type ListedDevice, crlEntries, datedEntries, isX509Offered, listChanges } from "../../core/crl.js";
import type { Lifetimes } from "../../core/periods.js";
import { FROST_KIND } from "../../../committee/core/member-messages.js";
import { neededAuthority } from "../issuing/authority.js";
import type { FinalisedBlock } from "../../../committee/node/published.js";
import type { Listed } from "./list-agreement.js";
import { crlTimesOf } from "../issuing/fleet-periods.js";

export type ListKind = typeof FROST_KIND.crl | typeof FROST_KIND.deltaCrl;

/** Minimum age of a delta CRL's base, in scheduled heads. */
const DELTA_HEADS = 6;
/**
 * Seconds by which the revocation time of a single certificate may predate the first CRL that lists it, to allow for
 * clock skew and replication.
 */
const LATE_SECONDS = 300;
const NONE: Listed = { records: [], digest: undefined };

export interface RevocationFilesOptions {
  readonly projection: Projection;
  readonly ticks: TickClock;
  readonly generation: number;
  readonly meshId: Uint8Array;
  /** Returns the time of a finalised block in seconds since 1970. */
  readonly timeOf: (block: number) => Promise<number>;
}

export class RevocationFiles {
  readonly #options: RevocationFilesOptions;
  /** Caches the latest CRLs, since members request each several times. */
  readonly #made = new BoundedMap<string, Promise<Uint8Array | undefined>>(4);

  constructor(options: RevocationFilesOptions) {
    this.#options = options;
  }

  /**
   * Returns the TBSCertList of a head; undefined for a delta CRL whose base would be before the mesh began. @throws
   * SwarmkeepError `no-bundle` before the root has certified the group keys
   */
  toSign(kind: ListKind, head: DrlHead, finalised: FinalisedBlock, single = NONE): Promise<Uint8Array | undefined> {
    const name = `${kind} ${head.number} ${bytesToHex(single.digest ?? new Uint8Array())}`;
    return this.#made.remember(name, () => {
      const list = this.#make(kind, head, finalised, single);
      // Do not cache failures.
      list.catch(() => this.#made.delete(name));
      return list;
    });
  }

  async #make(
    kind: ListKind,
    head: DrlHead,
    finalised: FinalisedBlock,
    single: Listed,
  ): Promise<Uint8Array | undefined> {
    const { projection, generation, meshId, ticks } = this.#options;
    const { authority } = neededAuthority(projection, generation);
    const { number, issued: thisUpdate, expires: nextUpdate } = head;
    const times = crlTimesOf(projection);
    const after = await this.#listed(head.blockNumber);
    const entriesOf = (devices: readonly ListedDevice[], reason?: "removeFromCRL"): Iterable<CrlEntry> =>
      crlEntries(meshId, devices, thisUpdate, times, reason, nativeSha256);
    const encode = async (base: number | undefined, entries: Iterable<CrlEntry>): Promise<Uint8Array> => {
      const pieces = await new Pace("urgent").collect(crlEntryPieces(datedEntries(entries, thisUpdate, times)));
      return crlOfPieces({ number, thisUpdate, nextUpdate, base }, pieces, authority);
    };
    if (kind === FROST_KIND.crl) return encode(undefined, withSingle([entriesOf(after)], single, 0));
    const base = this.#base(number);
    if (base < 1) return undefined;
    const baseBlock = await ticks.referenceBlock(base, finalised);
    const before = await this.#listed(baseBlock);
    const released = await this.#released(baseBlock, head.blockNumber);
    const { added, removed } = listChanges({ before, after, released }, thisUpdate, times);
    const since = thisUpdate - (number - base) * ticks.parameters.tickSeconds - LATE_SECONDS;
    return encode(base, withSingle([entriesOf(added), entriesOf(removed, "removeFromCRL")], single, since));
  }

  #base(number: number): number {
    const { tickSeconds, headSeconds } = this.#options.ticks.parameters;
    const each = headSeconds / tickSeconds;
    return (Math.floor(number / each) - DELTA_HEADS) * each;
  }

  /** Returns devices that are revoked or held at the end of `block`. */
  #listed(block: number): Promise<ListedDevice[]> {
    return this.#devices((word) => this.#options.projection.bitmap.listedSince(word, block));
  }

  /** Returns devices that were held after any block from `from` to `to` and are released at the end of `to`. */
  #released(from: number, to: number): Promise<ListedDevice[]> {
    const { bitmap } = this.#options.projection;
    return this.#devices((word) => bitmap.releasedBetween(word, from, to).map((bit) => ({ ...bit, held: true })));
  }

  /** Returns the devices of these bits that can have X.509 certificates, ascending. */
  async #devices(bitsOf: (word: number) => readonly ListedBit[]): Promise<ListedDevice[]> {
    const { projection } = this.#options;
    const times = crlTimesOf(projection);
    const lifetimesOf = lifetimesByIndex(projection);
    const [devices, pace] = [[] as ListedDevice[], new Pace("urgent")];
    for (const word of projection.bitmap.touchedWords()) {
      await pace.step();
      for (const { bit, since, held } of bitsOf(word)) {
        const index = 256 * word + bit;
        const policy = lifetimesOf(index);
        // Skip fleets without X.509, and bits without a device at the end of a batch's last word.
        if (policy === undefined || !isX509Offered(policy, times)) continue;
        devices.push({ index, since: await this.#options.timeOf(since), held, ...policy });
      }
    }
    return devices;
  }
}

/** Returns a function that finds the limits of a device's certificates, also if a move did not copy its batch. */
function lifetimesByIndex(projection: Projection): (index: number) => Lifetimes | undefined {
  let uncopied: readonly Fleet[] | undefined;
  const fleetOf = (index: bigint): Fleet | undefined => {
    const batch = projection.batchOf(index);
    if (batch !== undefined) return projection.fleets.get(batch.fleetId);
    uncopied ??= projection.uncopiedFleets();
    return uncopied.find(({ batches }) => batches.some(({ base, count }) => base <= index && index < base + count));
  };
  return (index) => {
    const policy = fleetOf(BigInt(index))?.policy;
    return policy && { maximumLifetime: Number(policy.maximumLifetime), quota: Number(policy.quota) };
  };
}

/**
 * Appends the certificates that were individually revoked from `since` on. Their serials are removed from the device
 * entries, since a serial may appear only once, and releasing a hold must not unrevoke it.
 */
function* withSingle(
  ofDevices: readonly Iterable<CrlEntry>[],
  { records }: Listed,
  since: number,
): Generator<CrlEntry> {
  const serials = new Set(records.map(({ serial }) => bytesToHex(serial)));
  for (const entries of ofDevices) {
    for (const entry of entries) if (serials.size === 0 || !serials.has(bytesToHex(entry.serial))) yield entry;
  }
  // Omit the reason code: verifiers of older versions accept only the reasons for holds.
  for (const { serial, revoked } of records) if (revoked >= since) yield { serial, revoked, reason: undefined };
}
