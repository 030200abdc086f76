/**
 * Collects partial results ("parts") from `threshold` shares in two rounds: custodians first authorise the operation,
 * and then perform it. A seat here is the number of one share; a custodian may hold several.
 */
import { gather } from "../../committee/core/gather.js";
import type { KeyRecord } from "./record.js";
import type { Selection } from "./selection.js";
import { type ShareFailure, type ShareHolder, asTooFew, holdersToAsk } from "./share-holders.js";

export interface PartRounds<Part> {
  /** Round one: a custodian admits the operation, and returns its session. */
  begin(holder: ShareHolder, signal: AbortSignal): Promise<Uint8Array>;
  /** Round two: the share's part. */
  perform(holder: ShareHolder, session: Uint8Array): Promise<Part>;
  /** Called for each excluded share with the reason. */
  leftOut?(holder: ShareHolder, error: unknown): void;
  readonly selection?: Selection;
  readonly signal?: AbortSignal;
}

export class ShareParts<Part> {
  readonly #record: KeyRecord;
  readonly #rounds: PartRounds<Part>;
  readonly #failures: ShareFailure[] = [];

  constructor(record: KeyRecord, rounds: PartRounds<Part>) {
    this.#record = record;
    this.#rounds = rounds;
  }

  /**
   * Returns the parts by seat. If a custodian fails in the second round, both rounds start again without it.
   * @throws SwarmkeepError `custody-too-few`; the signal's abort reason
   */
  async collect(): Promise<ReadonlyMap<number, Part>> {
    const { begin, perform, selection, signal } = this.#rounds;
    const { members, ...options } = holdersToAsk(this.#record, selection);
    for (;;) {
      const { parts: admitted } = await gather({
        members: members.filter(({ seat }) => !this.#failures.some(({ member }) => member.seat === seat)),
        ...options,
        ask: (holder, abort) => begin(holder, abort),
        ...(signal === undefined ? {} : { signal }),
      }).catch((error: unknown) => {
        throw asTooFew(this.#record, error, this.#failures);
      });
      const parts = new Map<number, Part>();
      await Promise.all(
        admitted.map(async ({ member, part: session }) => {
          try {
            parts.set(member.seat, await perform(member, session));
          } catch (error) {
            signal?.throwIfAborted();
            this.leaveOut(member, error);
          }
        }),
      );
      if (parts.size === admitted.length) return parts;
    }
  }

  /** Excludes a share from all further rounds. */
  leaveOut(member: ShareHolder, error: unknown): void {
    this.#failures.push({ member, error });
    this.#rounds.leftOut?.(member, error);
  }
}
