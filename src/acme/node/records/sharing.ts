/**
 * Replicates individual ACME records among the members (docs/protocol/acme.md, section 5). A change is committed
 * once t members have it on disk. Any t members that later answer a lookup or sign a certificate then include an honest
 * member that knows the change.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { Committee, Peers, SigningStatus } from "../../../committee/node/published.js";
import {
  RECORD_LIMITS,
  type RecordExchange,
  decodeRecordList,
  encodeRecordExchange,
  encodeRecordList,
} from "../../core/records.js";
import { CA_PATH } from "../../../ca/core/paths.js";
import type { Held, AcmeRecordStore } from "./record-store.js";

/**
 * Rate limit for optional lookups, with one bucket for accounts and one for unauthenticated clients. Members rate-limit
 * each other, and signing needs most of that allowance.
 */
const LOOKING = { perSecond: 10, burst: 100 } as const;

export type Members = Pick<Peers, "seats" | "post" | "close">;

export interface SharingOptions {
  readonly signingStatus: SigningStatus;
  /** Opens connections to the members of any committee. */
  readonly connect: (accounts: ReadonlyMap<number, string>, own: number | undefined) => Members;
  /** Resolves when this validator has the records of earlier committees. */
  readonly ready: () => Promise<void>;
}

export interface Shared<Item> {
  /** Whether t members have answered, so that no change is missing. */
  readonly isComplete: boolean;
  /** Returns whether t members store a record that matches the predicate. */
  isHeld(has: (item: Item) => boolean): boolean;
  /** The records in all answers. */
  readonly reported: readonly Item[];
}

export class Sharing {
  readonly #options: SharingOptions;
  readonly #looking = new TokenBuckets(LOOKING);
  /** Connections are kept while the committee and this validator's seat stay the same. */
  #members: { readonly name: string; readonly peers: Members } | undefined;

  constructor(options: SharingOptions) {
    this.#options = options;
  }

  /**
   * Exchanges the records under a lookup name with the members. If that changes any, a second round sends the result.
   */
  async share<Item extends Held>(shelf: AcmeRecordStore<Item>, name: string): Promise<Shared<Item>> {
    await this.#options.ready();
    const before = summaryOf(shelf.named(name));
    const shared = await this.#round(shelf, name);
    return summaryOf(shelf.named(name)) === before ? shared : this.#round(shelf, name);
  }

  /** Calls `share` if the rate limit allows it. @returns undefined if the members were not asked */
  async lookUp<Item extends Held>(
    shelf: AcmeRecordStore<Item>,
    name: string,
    asker: "account" | "stranger",
  ): Promise<Shared<Item> | undefined> {
    await this.#options.ready();
    return this.#looking.take(asker) > 0 ? undefined : this.share(shelf, name);
  }

  close(): void {
    this.#members?.peers.close();
    this.#members = undefined;
  }

  #peersOf({ accounts }: Committee, own: number | undefined): Members {
    const name = [own, ...accounts].join();
    if (this.#members?.name !== name) this.close();
    return (this.#members ??= { name, peers: this.#options.connect(accounts, own) }).peers;
  }

  /**
   * Answers another validator.
   * @throws SwarmkeepError `other-committee`, and the errors of `SigningStatus.inOffice` and `ready`
   */
  async answer(shelf: AcmeRecordStore, { epoch, name, records }: RecordExchange): Promise<Uint8Array> {
    await this.#options.ready();
    const { committee } = this.#options.signingStatus.inOffice();
    shelf.take([records.flatMap((one) => shelf.verified(one) ?? [])], committee.quorum);
    const held = await stored(shelf, bytesToHex(name));
    // Check the epoch after storing: the next committee may already have copied this member's records.
    if (this.#options.signingStatus.committee?.epoch === epoch)
      return encodeRecordList(held.map(({ encoded }) => encoded));
    throw new SwarmkeepError(`the committee of epoch ${epoch} is not in office, according to this validator`, {
      kind: "network",
      code: "other-committee",
      advice: "Try again in a few seconds.",
    });
  }

  /**
   * Runs one exchange, until t members agree or all have answered or failed. Slower members still receive the records.
   */
  async #round<Item extends Held>(shelf: AcmeRecordStore<Item>, name: string): Promise<Shared<Item>> {
    const own = await stored(shelf, name);
    const { committee, signer } = this.#options.signingStatus;
    if (committee === undefined) {
      return { isComplete: false, reported: [], isHeld: () => false };
    }
    const { epoch, quorum } = committee;
    const records = own.map(({ encoded }) => encoded);
    const body = encodeRecordExchange({ kind: shelf.kind, epoch, name: hexToBytes(name), records });
    const reports: Item[][] = signer === undefined ? [] : [own];
    const peers = this.#peersOf(committee, signer?.seat);
    await new Promise<void>((resolve) => {
      const ask = async (seat: number): Promise<void> => {
        try {
          const limits = { maximumAnswerBytes: RECORD_LIMITS.messageBytes };
          const answer = decodeRecordList(await peers.post(seat, CA_PATH.acmeRecord, body, undefined, limits));
          const report = answer.flatMap((one) => shelf.verified(one) ?? []).filter(({ names }) => names.includes(name));
          reports.push(report);
          if (reports.filter((other) => summaryOf(other) === summaryOf(report)).length >= quorum.t) resolve();
        } catch {
          // A member that fails gives no report.
        }
      };
      void Promise.all(peers.seats.map(ask)).then(() => resolve());
    });
    const answers = [...reports];
    shelf.take(answers, quorum, name);
    await shelf.flush();
    return {
      isComplete: answers.length >= quorum.t,
      reported: answers.flat(),
      isHeld: (has) => answers.filter((report) => report.some(has)).length >= quorum.t,
    };
  }
}

/** Returns the records under a name, once they are on disk. */
async function stored<Item extends Held>(shelf: AcmeRecordStore<Item>, name: string): Promise<Item[]> {
  const held = shelf.named(name).slice(0, RECORD_LIMITS.named);
  await shelf.flush();
  return held;
}

const summaryOf = (items: readonly Held[]): string => items.map(({ digest }) => digest).join();
