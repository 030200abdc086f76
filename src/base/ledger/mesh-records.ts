/**
 * Facts from events that only commands need. Validators keep them so that they are in snapshots: the contracts have
 * only hashes of them, or nothing. They grow with generations of keys, gateways and devices, and not with time.
 */
import type { LedgerEvent, LedgerEventNamed } from "./events.js";
import type { PartState } from "./projection.js";

export type GatewayOffer = LedgerEventNamed<"HolderAdded">["args"];

/** The newest version of a fleet's shard map, with the terms that it had at first. */
export interface MapPosting {
  readonly terms: LedgerEventNamed<"MapRotated">["args"]["terms"];
  /** The current ones: CBOR, in hexadecimal digits. */
  readonly holders: string;
  readonly blockNumber: number;
}

export class MeshRecords implements PartState {
  readonly name = "records";
  /** The block in which the keys of each generation first took office. */
  generationBlocks = new Map<bigint, number>();
  /** By fleet and device. */
  offers = new Map<string, GatewayOffer>();
  /** Subjects that have a shard map, by fleet. */
  subjects = new Map<bigint, Set<bigint>>();
  /** By fleet: the two newest, since a move can leave the newest behind. */
  postings = new Map<bigint, readonly MapPosting[]>();

  apply(event: LedgerEvent): void {
    const { name, args, blockNumber } = event;
    if (name === "OfficeTaken") {
      if (!this.generationBlocks.has(args.generation)) this.generationBlocks.set(args.generation, blockNumber);
    } else if (name === "HolderAdded") {
      this.offers.set(`${args.fleetId}/${args.index}`, args);
    } else if (name === "HolderRemoved") {
      this.offers.delete(`${args.fleetId}/${args.index}`);
    } else if (name === "MapRotated") {
      const { fleetId, subject, terms, holders } = args;
      this.subjects.set(fleetId, (this.subjects.get(fleetId) ?? new Set<bigint>()).add(subject));
      if (subject !== 0n) return;
      const earlier = (this.postings.get(fleetId) ?? []).filter((one) => one.terms.version < terms.version);
      this.postings.set(fleetId, [...earlier.slice(-1), { terms, holders, blockNumber }]);
    } else if (name === "HoldersReplaced" && args.subject === 0n) {
      const replaced = (one: MapPosting): MapPosting =>
        one.terms.version === args.version ? { ...one, holders: args.holders } : one;
      this.postings.set(args.fleetId, (this.postings.get(args.fleetId) ?? []).map(replaced));
    }
  }

  save() {
    const { generationBlocks, offers, subjects, postings } = this;
    return { generationBlocks, offers, subjects, postings };
  }

  restore(saved: ReturnType<MeshRecords["save"]>): void {
    Object.assign(this, saved);
  }
}
