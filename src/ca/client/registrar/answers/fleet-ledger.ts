/**
 * A registrar's fleets on the ledger, up to the newest block. The events go through the validators' projection, so that both
 * agree on holds, and on the records that a move of the mesh copied.
 */
import { RevocationBitmap } from "../../../../base/ledger/bitmap.js";
import { BlockRanges } from "../../../../base/ledger/block-ranges.js";
import { INTERFACES } from "../../../../base/ledger/contracts.js";
import type { LedgerEvent, LedgerEventNamed } from "../../../../base/ledger/events.js";
import { type LogReader, logsOfPlaces, placesDecoder } from "../../../../base/ledger/mesh-history.js";
import { type Fleet, type PartState, Projection } from "../../../../base/ledger/projection.js";
import { logsOf } from "../../../../base/ledger/source.js";
import { REVOCATION_REASON } from "../../../../base/statements/cose.js";
import { type MeshLedger, blockTime } from "../../../../committee/client/ledger.js";
import { WORD_BITS } from "../../../core/drl.js";
import type { Revocation } from "./answers.js";

/** Leaves out heads, ceremonies and records of attestation, which are nearly all events of an old mesh. */
const FOLLOWED: ReadonlySet<string> = new Set<LedgerEvent["name"]>([
  "GenesisAccepted",
  "GrantGiven",
  "FleetRegistered",
  "FleetAdopted",
  "BatchAppended",
  "Revoked",
  "Held",
  "Released",
  "AttestationHeld",
  "AttestationReleased",
  "MapRotated",
  "MapAdopted",
  "MapShortened",
  "MapInvalidated",
  "ScopeLimited",
  "DeviceLimited",
]);

const LISTED_BY = { revoked: "Revoked", held: "Held", "held-for-attestation": "AttestationHeld" } as const;
type Listing = LedgerEventNamed<(typeof LISTED_BY)[Revocation["kind"]]>;

interface ListingInWord {
  readonly event: Listing;
  /** The devices of this event alone. */
  readonly devices: RevocationBitmap;
}

export class FleetLedger {
  readonly projection = new Projection();
  /** By number. */
  readonly fleets: readonly Fleet[];
  readonly #events: readonly LedgerEvent[];
  readonly #timeOf: (block: number) => Promise<number>;
  /** By block: a list asks for the revocation of each of its devices. */
  readonly #times = new Map<number, number>();
  #byWord: ReadonlyMap<number, readonly ListingInWord[]> | undefined;

  /** @param parts states of optional parts, for `projection.stateOf` */
  constructor(
    registrar: string,
    events: readonly LedgerEvent[],
    timeOf: (block: number) => Promise<number>,
    parts: readonly (new () => PartState)[] = [],
  ) {
    for (const part of parts) this.projection.register(part);
    for (const event of events) this.projection.apply(event);
    this.fleets = [...this.projection.fleets.values()]
      .filter((fleet) => fleet.registrar.toLowerCase() === registrar.toLowerCase())
      .toSorted((a, b) => Number(a.fleetId - b.fleetId));
    this.#events = events;
    this.#timeOf = timeOf;
  }

  /** Returns the seconds from the start of a period until all its certificates in a fleet have ended. */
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

  async revocation(index: number): Promise<Revocation | null> {
    const kind = this.listing(index);
    if (kind === undefined) return null;
    this.#byWord ??= listingsByWord(this.#events);
    const all = (this.#byWord.get(Math.floor(index / WORD_BITS)) ?? [])
      .filter(({ event, devices }) => event.name === LISTED_BY[kind] && devices.lists(index))
      .map(({ event }) => event);
    // A move repeats revocations without their reasons, and holds without their fleets.
    const latest = all.findLast((event) => event.name !== "Held" || event.args.fleetId !== 0n);
    const event = ((kind === "revoked" ? undefined : latest) ?? all[0]) as Listing;
    const reason = event.name === "Revoked" ? reasonName(Number(event.args.reason)) : null;
    const block = event.blockNumber;
    const time = this.#times.get(block) ?? (await this.#timeOf(block));
    this.#times.set(block, time);
    return { kind, reason, block, time };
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
  { endpoint, places, mesh }: MeshLedger,
  registrar: string,
  parts?: readonly (new () => PartState)[],
): Promise<FleetLedger> {
  const topics = new Set<string>();
  for (const abi of Object.values(INTERFACES)) {
    abi.forEachEvent(({ name, topicHash }) => void (FOLLOWED.has(name) && topics.add(topicHash)));
  }
  const read: LogReader = (addresses, from, to) => logsOf(endpoint, addresses, from, to, [...topics]);
  const companions = mesh.attestationLog === undefined ? [] : [mesh.attestationLog];
  const decode = placesDecoder(places, mesh.attestationLog);
  const newest = Number(await endpoint.send("eth_blockNumber"));
  const events: LedgerEvent[] = [];
  const ask = (from: number, to: number) => logsOfPlaces(places.all, read, from, to, companions);
  // These events are rare, so one request suffices if the endpoint allows it.
  for await (const logs of new BlockRanges(newest + 1).read(mesh.deployedBlock, newest, ask)) {
    for (const log of logs) events.push(decode(log));
  }
  return new FleetLedger(registrar, events, (block) => blockTime(endpoint, block), parts);
}
