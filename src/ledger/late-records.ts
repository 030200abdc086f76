/**
 * During a move to new contracts, finds the records (candidates, revocations, holds and shard maps) that changed at the
 * old contracts after they were copied, and builds the calls that copy them again (docs/protocol/ledger.md, section
 * 1.9). The old contracts keep accepting changes and have no change counter, so their events identify the records to
 * compare. Values are read from one node without proofs: the contracts copy directly from each other, so a wrong
 * response can only delay a copy or waste gas.
 */
import { type Provider, ZeroAddress, ZeroHash, dataLength, dataSlice, toNumber } from "ethers";

import { inParallel } from "../base/runtime/in-parallel.js";
import { INTERFACES, type MeshAddresses, type MeshContracts, contractsAt } from "./contracts.js";
import { LedgerError } from "./errors.js";
import { RELEASES, type Release, releaseOf } from "./compat/release.js";
import type { Call } from "./sender.js";
import { MeshRecords } from "./mesh-records.js";
import { RECENT_BLOCKS } from "./node-history.js";
import type { Projection } from "./projection.js";

/**
 * Records per transaction, chosen to stay well below the limit of 2^24 gas (EIP-7825). Approximate gas costs: 120,000
 * for a candidate, up to 85,000 for a revocation word, 25,000 for a word of uncopied devices, and up to 270,000 for two
 * versions of a shard map.
 */
export const AT_ONCE = { candidates: 64, words: 128, uncopied: 256, maps: 40 } as const;
/** Records compared at the same time. */
const PARALLEL = 16;
/** The size of an entry in a revocation event, and of the word number at its start. */
const [ENTRY_BYTES, WORD_BYTES] = [36, 4];
const WORD_BITS = 256;
/** Revocation words read in one call, at about 5,000 gas each. */
const WORDS_IN_CALL = 1_024;

export interface LateCall extends Call {
  readonly to: string;
  readonly kind: "candidates" | "revocations" | "uncopied" | "maps";
  /** Number of candidates, words or maps. */
  readonly count: number;
}

export interface Differences {
  /** Whether the next contracts have taken over, in the newest block. */
  readonly isMoved: boolean;
  readonly calls: readonly LateCall[];
  /** Changes that the next contracts cannot copy any more, each as a sentence with the remedy. */
  readonly lost: readonly string[];
}

/** State of one comparison. */
interface Look {
  readonly isMoved: boolean;
  /**
   * Whether the new contracts' release can copy holds, jail terms and shard map limits that were set after the first
   * copy.
   */
  readonly copiesLate: boolean;
  /**
   * Whether the new contracts still copy registrars' holds and shard map restrictions. A committee decision on the new
   * contracts ends that.
   */
  readonly trustsRegistrars: boolean;
  /** Time of the newest block. */
  readonly now: bigint;
  readonly lost: string[];
}

export class LateRecords {
  readonly #provider: Provider;
  readonly #former: MeshContracts;
  readonly #next: MeshContracts;
  readonly #addresses: MeshAddresses;
  readonly #state: () => Promise<Projection>;
  /** The first block whose events are read by the next comparison. */
  #from: number;
  #release: Release | undefined;
  // Records that events have marked as changed. Each stays here until both contract sets agree on it.
  readonly #accounts = new Set<string>();
  readonly #words = new Set<number>();
  readonly #maps = new Map<bigint, Set<bigint>>();
  /** Devices whose holds registrars have released on the new contracts, as a bit mask per word. */
  readonly #released = new Map<number, bigint>();

  /**
   * @param from the first block with changes at the former contracts that may be missing at the next ones
   * @param state returns the state of the mesh with `MeshRecords`, which replaces events that nodes may have dropped
   */
  constructor(
    provider: Provider,
    former: MeshAddresses,
    next: MeshAddresses,
    from: number,
    state: () => Promise<Projection>,
  ) {
    this.#state = state;
    this.#provider = provider;
    this.#former = contractsAt(former, provider);
    this.#next = contractsAt(next, provider);
    this.#addresses = next;
    this.#from = from;
  }

  /**
   * Compares the old and the new contracts at the newest block.
   * @param finalised events after this block are read again next time, since the chain may replace them
   */
  async differences(finalised = Infinity): Promise<Differences> {
    const newest = await this.#provider.getBlock("latest");
    if (newest === null) throw new LedgerError("bad-answer", "the node returned no newest block");
    this.#release ??= await releaseOf(this.#addresses.anchor, this.#provider);
    const { copiesLateRecords } = RELEASES[this.#release];
    const look: Look = {
      isMoved: (await this.#next.groupKeys.epoch()) !== 0n,
      copiesLate: copiesLateRecords,
      trustsRegistrars: await this.#trustsRegistrars(this.#release),
      now: BigInt(newest.timestamp),
      lost: [],
    };
    if (this.#from < newest.number - RECENT_BLOCKS) {
      await this.#noteAll();
      this.#from = newest.number - RECENT_BLOCKS;
    }
    if (this.#from <= newest.number) await this.#readEvents(this.#from, newest.number, look);
    this.#from = Math.max(this.#from, Math.min(finalised, newest.number) + 1);
    const calls = [
      ...(await this.#wordCalls(look)),
      ...(await this.#mapCalls(look)),
      ...(look.copiesLate ? [...(await this.#candidateCalls(look)), ...(await this.#uncopiedCalls())] : []),
    ];
    return { isMoved: look.isMoved, calls, lost: look.lost };
  }

  /** Returns whether the new contracts still copy the changes that registrars make at the old ones. */
  async #trustsRegistrars(release: Release): Promise<boolean> {
    const { guardsMoves, hasRemedies } = RELEASES[release];
    if (guardsMoves) return this.#next.fleets.trustsFormerRegistrars();
    return !hasRemedies || (await this.#next.fleets.decisionCount()) === 0n;
  }

  /** Marks every record that could differ for comparison, as a substitute for reading old events. */
  async #noteAll(): Promise<void> {
    const projection = await this.#state();
    const { fleets, revocations, groupKeys } = this.#former;
    for (const [fleetId, subjects] of projection.stateOf(MeshRecords).subjects) {
      this.#maps.set(fleetId, new Set([...(this.#maps.get(fleetId) ?? []), ...subjects]));
    }
    for (const { account, jailedUntil } of projection.members()) if (jailedUntil !== 0n) this.#accounts.add(account);
    // Also compare the old contracts' last committee. They can still jail its members, which the state does not show
    // after the move.
    for (const account of await groupKeys.committee()) if (account !== ZeroAddress) this.#accounts.add(account);
    const words = Math.ceil(Number(await fleets.nextIndex()) / WORD_BITS);
    for (let first = 0; first < words; first += WORDS_IN_CALL) {
      const values = await revocations.effectiveRange(first, Math.min(WORDS_IN_CALL, words - first));
      for (const [i, value] of values.entries()) if (value !== 0n) this.#words.add(first + i);
    }
  }

  async #readEvents(from: number, to: number, { copiesLate, lost }: Look): Promise<void> {
    const { registry, revocations, shards } = this.#former;
    for (const { args } of await registry.queryFilter(registry.filters.Jailed, from, to)) {
      this.#accounts.add(args.account);
    }
    // Read the argument by position, because its name `entries` collides with the array method.
    for (const { args } of [
      ...(await revocations.queryFilter(revocations.filters.Revoked, from, to)),
      ...(await revocations.queryFilter(revocations.filters.Held, from, to)),
    ]) {
      for (const [word] of entriesOf(args[2])) this.#words.add(word);
    }
    for (const { args } of [
      ...(await shards.queryFilter(shards.filters.MapAdopted, from, to)),
      ...(await shards.queryFilter(shards.filters.MapRotated, from, to)),
      ...(await shards.queryFilter(shards.filters.MapShortened, from, to)),
      ...(await shards.queryFilter(shards.filters.MapInvalidated, from, to)),
      ...(await shards.queryFilter(shards.filters.HoldersReplaced, from, to)),
    ]) {
      this.#maps.set(args.fleetId, (this.#maps.get(args.fleetId) ?? new Set<bigint>()).add(args.subject));
    }
    if (copiesLate) return;
    const { revocations: list, fleets } = this.#next;
    for (const { args } of await list.queryFilter(list.filters.Released, from, to)) {
      for (const [word, mask] of entriesOf(args[2])) {
        this.#released.set(word, (this.#released.get(word) ?? 0n) | mask);
      }
    }
    for (const { args } of await fleets.queryFilter(fleets.filters.AdoptionClosed, from, to)) {
      const [copied, end] = args;
      const first = Math.ceil(Number(copied) / WORD_BITS) * WORD_BITS;
      if (first >= end) continue;
      lost.push(
        `devices ${first} to ${end - 1n} were registered too late, and their certificates are valid until they expire: register them again`,
      );
    }
  }

  async #wordCalls(look: Look): Promise<readonly LateCall[]> {
    const [former, next] = [this.#former.revocations, this.#next.revocations];
    const isClosed = look.isMoved && !(await this.#hasSameKeys());
    // Once the group keys differ, the new contracts copy no more words, so stop comparing them. If their release cannot
    // copy late holds at all, keep comparing: those holds are reported as lost, for their registrar to place again.
    if (isClosed && look.copiesLate) this.#words.clear();
    const { end } = await next.adoption();
    const stale = await keepStale(this.#words, async (word) => {
      // Words from `end` on belong to devices that were not copied.
      if (word >= end) return false;
      const [revoked, held, revokedHere, heldHere] = await Promise.all([
        former.revoked(word),
        former.held(word),
        next.revoked(word),
        look.copiesLate ? next.adoptedHolds(word) : next.held(word),
      ]);
      const holds = look.trustsRegistrars ? held & ~heldHere : 0n;
      if (!look.isMoved || look.copiesLate) return ((revoked & ~revokedHere) | holds) !== 0n;
      const missing = isClosed ? 0n : revoked & ~revokedHere;
      const devices = devicesOf(word, holds & ~(missing | revokedHere | (this.#released.get(word) ?? 0n)));
      if (devices.length > 0) {
        look.lost.push(`holds were not copied: their registrar runs \`revoke --hold --device ${devices.join(" ")}\``);
      }
      return missing !== 0n;
    });
    const runs: { readonly first: number; count: number }[] = [];
    for (const word of stale.toSorted((a, b) => a - b)) {
      const run = runs.at(-1);
      if (run !== undefined && word === run.first + run.count && run.count < AT_ONCE.words) run.count++;
      else runs.push({ first: word, count: 1 });
    }
    return runs.map(({ first, count }) => ({
      kind: "revocations",
      count,
      to: this.#addresses.revocations,
      data: INTERFACES.revocations.encodeFunctionData("adopt", [first, count]),
      action: "copy late revocations and holds",
    }));
  }

  /**
   * Whether both contract sets have the same group key. If not, the new contracts no longer copy revocations or shard
   * maps.
   */
  async #hasSameKeys(): Promise<boolean> {
    const [former, next] = await Promise.all([this.#former.groupKeys.office(), this.#next.groupKeys.office()]);
    return former.blsKey.every((word, i) => word === next.blsKey[i]);
  }

  async #mapCalls(look: Look): Promise<readonly LateCall[]> {
    const calls: LateCall[] = [];
    const isClosed = this.#maps.size > 0 && look.isMoved && look.copiesLate && !(await this.#hasSameKeys());
    if (!look.trustsRegistrars || isClosed) this.#maps.clear();
    for (const [fleetId, subjects] of this.#maps) {
      // A fleet registered too late is not copied, and after the move its id may belong to a different fleet.
      const isCopied = look.isMoved
        ? fleetId <= (await this.#next.fleets.adoptedFleets())
        : (await this.#next.fleets.fleetOf(fleetId)).grantId !== 0n;
      const isStale = (subject: bigint): Promise<boolean> => this.#isMapStale(fleetId, subject, look);
      const stale = isCopied ? await keepStale(subjects, isStale) : [];
      if (stale.length === 0) this.#maps.delete(fleetId);
      for (const part of partsOf(stale, AT_ONCE.maps)) {
        const data = INTERFACES.shards.encodeFunctionData("adopt", [fleetId, part]);
        calls.push({ kind: "maps", count: part.length, to: this.#addresses.shards, data, action: "copy shard maps" });
      }
    }
    return calls;
  }

  async #isMapStale(fleetId: bigint, subject: bigint, { isMoved, copiesLate, lost }: Look): Promise<boolean> {
    const [former, next] = [this.#former.shards, this.#next.shards];
    const newest = await (isMoved && copiesLate
      ? next.adoptedVersion(fleetId, subject)
      : former.latestVersion(fleetId, subject));
    for (const version of [newest - 1n, newest].filter((one) => one > 0n)) {
      const [there, here] = await Promise.all([
        former.mapOf(fleetId, subject, version),
        next.mapOf(fleetId, subject, version),
      ]);
      const isRestricted =
        (there.invalidated && !here.invalidated) ||
        there.terms.validUntil < here.terms.validUntil ||
        there.terms.graceSeconds < here.terms.graceSeconds;
      const isSameVersion = there.terms.root === here.terms.root;
      if (!isMoved) {
        if (isRestricted || !isSameVersion || there.holdersHash !== here.holdersHash) return true;
      } else if (isRestricted && isSameVersion) {
        if (copiesLate) return true;
        if (here.invalidated) continue;
        const whose = subject === 0n ? `fleet ${fleetId}` : `device ${subject - 1n}`;
        const change = there.invalidated ? "invalidation" : "shortening";
        lost.push(
          `the ${change} of version ${version} of the shard map of ${whose} was not copied: its registrar repeats it`,
        );
      }
    }
    return false;
  }

  /**
   * Returns the calls that copy changed candidates again. It selects them by the same rules as
   * `ValidatorRegistry.adoptAgain`, so that no gas is spent on a call that changes nothing.
   */
  async #candidateCalls({ isMoved, now }: Look): Promise<readonly LateCall[]> {
    const [former, next] = [this.#former.registry, this.#next.registry];
    const seated = new Set(isMoved ? [] : await this.#former.groupKeys.committee());
    for (const account of seated) if (account !== ZeroAddress) this.#accounts.add(account);
    if (this.#accounts.size === 0) return [];
    const { unbondingSeconds } = await this.#former.anchor.parameters();
    const lastTerm = isMoved ? (await this.#next.groupKeys.move()).time + 2n * unbondingSeconds : Infinity;
    const progress = await next.adoption();
    const isListCopied = progress.end !== 0n && progress.next === progress.end;
    const stale = await keepStale(this.#accounts, async (account) => {
      const [there, here] = await Promise.all([former.validator(account), next.validator(account)]);
      if (here.state === 0n) {
        // A removed member has no operator, and is not copied.
        if (there.operator === ZeroHash) return false;
        return isListCopied && seated.has(account) && (await next.candidateOf(there.operator)) === ZeroAddress;
      }
      return there.jailedUntil > here.jailedUntil && there.jailedUntil > now && there.jailedUntil <= lastTerm;
    });
    return partsOf(stale, AT_ONCE.candidates).map((part) => ({
      kind: "candidates",
      count: part.length,
      to: this.#addresses.registry,
      data: INTERFACES.registry.encodeFunctionData("adoptAgain", [part]),
      action: "copy new members and jail terms",
    }));
  }

  async #uncopiedCalls(): Promise<readonly LateCall[]> {
    const { next, end } = await this.#next.revocations.uncopied();
    const calls: LateCall[] = [];
    for (let left = Math.ceil(Number(end - next) / WORD_BITS); left > 0; left -= AT_ONCE.uncopied) {
      const count = Math.min(left, AT_ONCE.uncopied);
      calls.push({
        kind: "uncopied",
        count,
        to: this.#addresses.revocations,
        data: INTERFACES.revocations.encodeFunctionData("revokeUncopied", [count]),
        action: "revoke devices that were registered too late to be copied",
      });
    }
    return calls;
  }
}

/** Removes up-to-date items from the set, and returns the stale items. */
async function keepStale<T>(items: Set<T>, isStale: (item: T) => Promise<boolean>): Promise<readonly T[]> {
  await inParallel([...items], PARALLEL, async (item) => (await isStale(item)) || items.delete(item));
  return [...items];
}

function partsOf<T>(items: readonly T[], size: number): readonly (readonly T[])[] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, i) => items.slice(i * size, (i + 1) * size));
}

function entriesOf(entries: string): readonly (readonly [word: number, mask: bigint])[] {
  return Array.from({ length: dataLength(entries) / ENTRY_BYTES }, (_, i) => {
    const entry = `0x${entries.slice(2 + 2 * i * ENTRY_BYTES, 2 + 2 * (i + 1) * ENTRY_BYTES)}`;
    return [toNumber(dataSlice(entry, 0, WORD_BYTES)), BigInt(dataSlice(entry, WORD_BYTES))];
  });
}

function devicesOf(word: number, bits: bigint): readonly number[] {
  const indexes = Array.from({ length: WORD_BITS }, (_, bit) => word * WORD_BITS + bit);
  return indexes.filter((_, bit) => ((bits >> BigInt(bit)) & 1n) === 1n);
}
