/**
 * During a move to new contracts, finds the records (candidates, revocations, holds and shard maps) that changed at the
 * old contracts after they were copied, and builds the calls that copy them again (docs/protocol/ledger.md, section
 * 1.9). Values are read from one node without proofs: the contracts check every copy themselves, so a wrong response
 * can only delay a copy or waste gas. Only the items that members confirm come from the mesh's state.
 */
import type { Provider } from "ethers";

import { RELEASES, type ReleaseRules, releaseOf } from "./release.js";
import { type MeshAddresses, type MeshContracts, contractsAt } from "./contracts.js";
import { LedgerError } from "./errors.js";
import { candidateCalls, reportLostRemovals } from "./late/candidates.js";
import { Changes } from "./late/changes.js";
import type { Comparison, LateCall, ShardRecords } from "./late/comparison.js";
import { type LateItem, LateItems } from "./late/confirmations.js";
import { limitCalls, mapCalls } from "./late/maps.js";
import { statementCalls } from "./late/statements.js";
import { uncopiedCalls, wordCalls } from "./late/words.js";
import { RECENT_BLOCKS } from "./node-history.js";
import type { Projection } from "./projection.js";

export interface Differences {
  /** Whether the next contracts have taken over, in the newest block. */
  readonly isMoved: boolean;
  /** Calls that any account may send. */
  readonly calls: readonly LateCall[];
  /** Changes from before the move that members in office have to confirm. */
  readonly unconfirmed: readonly LateItem[];
  /** Changes that the next contracts cannot copy any more, each as a sentence with the remedy. */
  readonly lost: readonly string[];
}

export interface LateRecordsOptions {
  readonly provider: Provider;
  readonly former: MeshAddresses;
  readonly next: MeshAddresses;
  /** The first block with changes at the former contracts that may be missing at the next ones. */
  readonly from: number;
  /** Returns the state of the mesh with `MeshRecords` and `Shards`. It replaces events that nodes may have dropped. */
  readonly state: () => Promise<Projection>;
  readonly Shards: new () => ShardRecords;
}

export class LateRecords {
  readonly #options: LateRecordsOptions;
  readonly #former: MeshContracts;
  readonly #next: MeshContracts;
  readonly #changes = new Changes();
  readonly #items = new LateItems();
  /** The first block whose events are read by the next comparison. */
  #from: number;
  #rules: ReleaseRules | undefined;

  constructor(options: LateRecordsOptions) {
    this.#options = options;
    this.#former = contractsAt(options.former, options.provider);
    this.#next = contractsAt(options.next, options.provider);
    this.#from = options.from;
  }

  /**
   * Compares the old and the new contracts at the newest block.
   * @param finalised events after this block are read again next time, since the chain may replace them
   */
  async differences(finalised = Infinity): Promise<Differences> {
    const { provider, state, Shards } = this.#options;
    const newest = await provider.getBlock("latest");
    if (newest === null) throw new LedgerError("bad-answer", "the node returned no newest block");
    const comparison = await this.#comparison(BigInt(newest.timestamp));
    const { isMoved, rules, lost } = comparison;
    const isClosed = isMoved && rules.ignoresPredecessor;
    const changes = this.#changes;
    const isOld = this.#from < newest.number - RECENT_BLOCKS;
    const projection = isOld || isClosed ? await state() : undefined;
    if (isOld && !isClosed && projection) await changes.markAll(comparison, projection, projection.stateOf(Shards));
    this.#from = Math.max(this.#from, newest.number - RECENT_BLOCKS);
    if (this.#from <= newest.number) await changes.read(comparison, this.#from, newest.number);
    this.#from = Math.max(this.#from, Math.min(finalised, newest.number) + 1);
    if (!isClosed || !projection) return { isMoved, calls: await this.#copies(comparison), unconfirmed: [], lost };
    await reportLostRemovals(comparison, changes);
    const calls = [...(await statementCalls(comparison, changes, provider)), ...(await uncopiedCalls(comparison))];
    const unconfirmed = await this.#items.missing(comparison, projection, projection.stateOf(Shards));
    return { isMoved, calls, unconfirmed, lost };
  }

  async #comparison(now: bigint): Promise<Comparison> {
    const { provider, next: addresses } = this.#options;
    const [former, next] = [this.#former, this.#next];
    const rules = (this.#rules ??= RELEASES[await releaseOf(addresses.anchor, provider)]);
    const isMoved = (await next.groupKeys.epoch()) !== 0n;
    const trustsRegistrars = rules.guardsMoves
      ? await next.fleets.trustsFormerRegistrars()
      : !rules.hasRemedies || (await next.fleets.decisionCount()) === 0n;
    return { former, next, addresses, rules, isMoved, trustsRegistrars, now, lost: [] };
  }

  /** Returns the calls with which the next contracts read changed records from the former ones. */
  async #copies(comparison: Comparison): Promise<readonly LateCall[]> {
    const [{ rules }, changes] = [comparison, this.#changes];
    return [
      ...(await wordCalls(comparison, changes)),
      ...(await mapCalls(comparison, changes)),
      ...(rules.ignoresPredecessor ? await limitCalls(comparison, changes) : []),
      ...(rules.copiesLateRecords ? await candidateCalls(comparison, changes) : []),
      ...(rules.copiesLateRecords ? await uncopiedCalls(comparison) : []),
    ];
  }
}
