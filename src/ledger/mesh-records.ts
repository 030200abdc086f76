/**
 * Event data that only CLI commands need. Validators keep it so that snapshots include it, because the contracts store
 * at most its hashes. It grows with the number of key generations, gateways and devices, not with time.
 */
import type { LedgerEvent, LedgerEventNamed } from "./events.js";
import type { PartState } from "./projection.js";

export type GatewayOffer = LedgerEventNamed<"HolderAdded">["args"];

/** The newest version of a fleet's shard map, with the parameters as originally posted. */
export interface MapPosting {
  readonly terms: LedgerEventNamed<"MapRotated">["args"]["terms"];
  /** The map's current holders, as hex-encoded CBOR. */
  readonly holders: string;
  readonly blockNumber: number;
}

export class MeshRecords implements PartState {
  readonly name = "records";
  /** The block in which the keys of each generation first took office. */
  generationBlocks = new Map<bigint, number>();
  /** The gateways added as shard holders, by fleet id and device index. */
  offers = new Map<string, GatewayOffer>();
  /** For each fleet, the subjects that have a shard map. Subject 0 is the whole fleet, and any other is one device. */
  subjects = new Map<bigint, Set<bigint>>();
  /**
   * The two newest versions of each fleet-wide shard map. If a move does not copy the newest, the one before is needed.
   */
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
