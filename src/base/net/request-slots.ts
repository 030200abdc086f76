/**
 * Limits the requests in progress. Without more than a plain limit, a few addresses could use it up with bodies that never end or answers that they
 * never read. So a client that keeps a full server waiting loses its slot to the next request, and members of the mesh have slots reserved.
 */
export interface RequestSlotsOptions {
  /** Shared by all clients. */
  readonly shared: number;
  /** Reserved for each member, in addition. */
  readonly ownOfEach: number;
  /** Milliseconds for which a client may keep a full server waiting if its address has no more slots than that of the next request. */
  readonly patienceMilliseconds: number;
  /** Milliseconds; any clock that does not go backwards. */
  readonly now?: () => number;
}

export interface Visitor {
  /** `addressKey` of the client. */
  readonly address: string;
  /** The member that the client is. Called only if the server is full. */
  member(): string | undefined;
  /** Ends the request: its slot is given to another one. */
  drop(): void;
}

export interface Slot {
  /** The server waits for the client from now on: for the rest of the request, or until the answer is read. */
  await(): void;
  /** The client waits for the server from now on. */
  work(): void;
  leave(): void;
}

interface Taken {
  readonly visitor: Visitor;
  /** When the server began to wait for the client; undefined while the client waits. */
  waitedFor: number | undefined;
  /** The member whose reserved slot it is. */
  owner: string | undefined;
}

export class RequestSlots {
  readonly #options: RequestSlotsOptions;
  readonly #now: () => number;
  readonly #shared = new Set<Taken>();
  readonly #owned = new Map<string, number>();

  constructor(options: RequestSlotsOptions) {
    this.#options = options;
    this.#now = options.now ?? (() => performance.now());
  }

  /** Returns undefined if the server is full. The server waits for the client at first. */
  take(visitor: Visitor): Slot | undefined {
    const taken: Taken = { visitor, waitedFor: this.#now(), owner: undefined };
    const isFull = this.#shared.size >= this.#options.shared;
    if (isFull && !this.#moveToOwn(taken) && !this.#makeRoom(visitor.address)) return undefined;
    if (taken.owner === undefined) this.#shared.add(taken);
    return {
      await: () => (taken.waitedFor = this.#now()),
      work: () => (taken.waitedFor = undefined),
      leave: () => this.#leave(taken),
    };
  }

  #leave(taken: Taken): void {
    this.#shared.delete(taken);
    if (taken.owner === undefined) return;
    const left = (this.#owned.get(taken.owner) ?? 1) - 1;
    if (left === 0) this.#owned.delete(taken.owner);
    else this.#owned.set(taken.owner, left);
    taken.owner = undefined;
  }

  #moveToOwn(taken: Taken): boolean {
    const owner = taken.visitor.member();
    const held = owner === undefined ? 0 : (this.#owned.get(owner) ?? 0);
    if (owner === undefined || held >= this.#options.ownOfEach) return false;
    this.#shared.delete(taken);
    this.#owned.set(owner, held + 1);
    taken.owner = owner;
    return true;
  }

  /** Ends the request that has kept the server waiting longest, of the address that has most of these. */
  #makeRoom(newcomer: string): boolean {
    const counts = new Map<string, number>();
    for (const { visitor, waitedFor } of this.#shared) {
      if (waitedFor !== undefined) counts.set(visitor.address, (counts.get(visitor.address) ?? 0) + 1);
    }
    const most = Math.max(0, ...counts.values());
    let slowest: Taken | undefined;
    for (const taken of this.#shared) {
      const isOfMost = taken.waitedFor !== undefined && counts.get(taken.visitor.address) === most;
      if (isOfMost && (taken.waitedFor as number) < (slowest?.waitedFor ?? Infinity)) slowest = taken;
    }
    if (slowest?.waitedFor === undefined) return false;
    const isSlow = this.#now() - slowest.waitedFor >= this.#options.patienceMilliseconds;
    if (!isSlow && most <= (counts.get(newcomer) ?? 0) + 1) return false;
    if (this.#moveToOwn(slowest)) return true;
    this.#shared.delete(slowest);
    slowest.visitor.drop();
    return true;
  }
}
