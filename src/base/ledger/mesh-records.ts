/**
 * Facts from events that only commands need. Validators keep them so that they are in snapshots: the contracts have
 * only hashes of them, or nothing. They grow with generations of keys, gateways and devices, and not with time.
 */
import { RevocationBitmap } from "./bitmap.js";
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

const WORD_BITS = 256;

export class MeshRecords implements PartState {
  readonly name = "records";
  /** All cross-certificates of each generation in the order of their posting, DER in hex. */
  certificates = new Map<bigint, readonly string[]>();
  /** The block in which the keys of each generation first took office. */
  generationBlocks = new Map<bigint, number>();
  /** By fleet and device. */
  offers = new Map<string, GatewayOffer>();
  /** Subjects that have a shard map, by fleet. */
  subjects = new Map<bigint, Set<bigint>>();
  /** By fleet: the two newest, since a move can leave the newest behind. */
  postings = new Map<bigint, readonly MapPosting[]>();
  /** Revoked devices as words of bits, by the reason of their first revocation. */
  #reasons = new Map<number, Map<number, bigint>>();

  apply(event: LedgerEvent): void {
    const { name, args, blockNumber } = event;
    if (name === "KeysCertified") {
      this.certificates.set(args.generation, [...(this.certificates.get(args.generation) ?? []), args.certificate]);
    } else if (name === "OfficeTaken") {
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
    } else if (name === "Revoked") {
      this.#noteReason(Number(args.reason), args.entries);
    }
  }

  save() {
    const { certificates, generationBlocks, offers, subjects, postings } = this;
    return { certificates, generationBlocks, offers, subjects, postings, reasons: this.#reasons };
  }

  restore({ reasons, ...others }: ReturnType<MeshRecords["save"]>): void {
    Object.assign(this, others);
    this.#reasons = reasons;
  }

  /** Returns the reason of a device's first revocation: a move repeats revocations without their reasons. */
  reasonOf(index: number): number | undefined {
    const [word, bit] = [Math.floor(index / WORD_BITS), 1n << BigInt(index % WORD_BITS)];
    return [...this.#reasons].find(([, words]) => ((words.get(word) ?? 0n) & bit) !== 0n)?.[0];
  }

  #noteReason(reason: number, entries: string): void {
    const devices = new RevocationBitmap();
    devices.change(0, entries, (before, mask) => ({ revoked: before.revoked | mask, held: 0n }));
    for (const word of devices.touchedWords()) {
      const known = [...this.#reasons.values()].reduce((bits, words) => bits | (words.get(word) ?? 0n), 0n);
      const added = devices.at(word, 0).revoked & ~known;
      if (added === 0n) continue;
      const words = this.#reasons.get(reason) ?? new Map<number, bigint>();
      this.#reasons.set(reason, words.set(word, (words.get(word) ?? 0n) | added));
    }
  }
}
