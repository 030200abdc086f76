/**
 * A registrar's fleets on the ledger, up to the newest block. It uses the same `Projection` code as validators, so that
 * it agrees with them on holds, and on the data that a move to new contracts copied.
 */
import { RevocationBitmap, type ListedBit } from "../../ledger/bitmap.js";
import type { LedgerEvent, LedgerEventNamed } from "../../ledger/events.js";
import type { Fleet, PartState, Projection } from "../../ledger/projection.js";
import { REVOCATION_REASON } from "../../base/statements/cose.js";
import { type MeshLedger, blockTime } from "../../committee/client/ledger.js";
import { WORD_BITS } from "../../ca/core/drl.js";
import type { Revocation } from "./answers.js";
import { type MeshState, readMeshState } from "../../committee/client/mesh-state.js";

const LISTED_BY = { revoked: "Revoked", held: "Held", "held-for-attestation": "AttestationHeld" } as const;
type Listing = LedgerEventNamed<(typeof LISTED_BY)[Revocation["kind"]]>;

interface ListingInWord {
  readonly event: Listing;
  /** The devices that this event revoked or held. */
  readonly devices: RevocationBitmap;
}

export class FleetLedger {
  readonly projection: Projection;
  /** The registrar's fleets, sorted by number. */
  readonly fleets: readonly Fleet[];
  readonly #events: readonly LedgerEvent[];
  readonly #timeOf: (block: number) => Promise<number>;
  /** Caches block timestamps by block number, since a device list looks up the revocation time of every device. */
  readonly #times = new Map<number, number>();
  readonly #listed = new Map<number, readonly ListedBit[]>();
  #byWord: ReadonlyMap<number, readonly ListingInWord[]> | undefined;

  /**
   * @param timeOf returns the time of a block in which a device was listed
   * @param only leaves out the registrar's other fleets
   */
  constructor(
    registrar: string,
    { projection, events }: Pick<MeshState, "projection" | "events">,
    timeOf: (block: number) => Promise<number>,
    only?: readonly number[],
  ) {
    this.projection = projection;
    this.fleets = [...this.projection.fleets.values()]
      .filter((fleet) => fleet.registrar.toLowerCase() === registrar.toLowerCase())
      .filter(({ fleetId }) => only?.includes(Number(fleetId)) ?? true)
      .toSorted((a, b) => Number(a.fleetId - b.fleetId));
    this.#events = events;
    this.#timeOf = timeOf;
  }

  /**
   * Returns the seconds from the start of a period until all of a fleet's certificates for that period have expired.
   */
  longestFromPeriod(fleet: number): number {
    const { genesis, fleets } = this.projection;
    const lifetime = fleets.get(BigInt(fleet))?.policy.maximumLifetime ?? 0n;
    return Number((genesis?.parameters.certificatePeriodSeconds ?? 0n) + lifetime);
  }

  /** Returns the gravest reason for which verifiers refuse a device; undefined if there is none. */
  listing(index: number): Revocation["kind"] | undefined {
    const { bitmap } = this.projection;
    if (!bitmap.lists(index)) return undefined;
    if (bitmap.isRevoked(index)) return "revoked";
    return bitmap.isBarred(index) ? "held" : "held-for-attestation";
  }

  /** Returns those of the devices that are revoked for good. */
  revokedAmong(indexes: readonly number[]): readonly number[] {
    return indexes.filter((index) => this.projection.bitmap.isRevoked(index));
  }

  async revocation(index: number): Promise<Revocation | null> {
    const kind = this.listing(index);
    if (kind === undefined) return null;
    this.#byWord ??= listingsByWord(this.#events);
    const all = (this.#byWord.get(Math.floor(index / WORD_BITS)) ?? [])
      .filter(({ event, devices }) => event.name === LISTED_BY[kind] && devices.lists(index))
      .map(({ event }) => event);
    // A mesh move emits copies of earlier events without revocation reason or fleet, so prefer the original event.
    const latest = all.findLast((event) => event.name !== "Held" || event.args.fleetId !== 0n);
    const event = (kind === "revoked" ? undefined : latest) ?? all[0];
    const reason = kind === "revoked" ? reasonName(this.projection.bitmap.reasonOf(index) ?? 0) : null;
    const block = event?.blockNumber ?? this.#listedSince(index);
    return { kind, reason, block, time: await this.#blockTime(block) };
  }

  /** Returns when a cross-certificate was published; undefined if a snapshot has replaced the event. */
  async certifiedAt(certificate: string): Promise<number | undefined> {
    const event = this.#events.find((one) => one.name === "KeysCertified" && one.args.certificate === certificate);
    return event && this.#blockTime(event.blockNumber);
  }

  async #blockTime(block: number): Promise<number> {
    const time = this.#times.get(block) ?? (await this.#timeOf(block));
    this.#times.set(block, time);
    return time;
  }

  /**
   * Returns the block in which a device was revoked or held. It is the fallback if the event is unavailable, as after a
   * start from a snapshot, which has only this number.
   */
  #listedSince(index: number): number {
    const word = Math.floor(index / WORD_BITS);
    const bits = this.#listed.get(word) ?? this.projection.bitmap.listedSince(word, Infinity);
    this.#listed.set(word, bits);
    return bits.find(({ bit }) => bit === index % WORD_BITS)?.since ?? 0;
  }
}

function listingsByWord(events: readonly LedgerEvent[]): Map<number, ListingInWord[]> {
  const names: readonly string[] = Object.values(LISTED_BY);
  const byWord = new Map<number, ListingInWord[]>();
  for (const event of events.filter((one): one is Listing => names.includes(one.name))) {
    const devices = new RevocationBitmap();
    devices.change(0, event.args.entries, (before, mask) => ({ revoked: before.revoked | mask, held: 0n }));
    for (const word of devices.touchedWords()) {
      const listings = byWord.get(word) ?? [];
      listings.push({ event, devices });
      byWord.set(word, listings);
    }
  }
  return byWord;
}

function reasonName(reason: number): string {
  return Object.entries(REVOCATION_REASON).find(([, number]) => number === reason)?.[0] ?? `reason ${reason}`;
}

/** @throws LedgerError */
export async function readFleetLedger(
  ledger: MeshLedger,
  registrar: string,
  parts: readonly (new () => PartState)[] = [],
  only?: readonly number[],
): Promise<FleetLedger> {
  const state = await readMeshState(ledger, { contracts: ["revocations", "attestations", "shards"], parts });
  return new FleetLedger(
    registrar,
    state,
    async (block) => state.projection.times.get(block) ?? blockTime(ledger.endpoint, block),
    only,
  );
}
