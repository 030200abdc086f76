/**
 * Limits concurrent requests. With a simple limit, a few addresses could occupy every slot by never finishing a body or
 * never reading a response. On a full server, a stalling client therefore loses its slot to the next request, and mesh
 * members have reserved slots.
 */
export interface RequestSlotsOptions {
  /** The number of slots shared by all clients. */
  readonly shared: number;
  /** The number of additional slots reserved for each member. */
  readonly ownOfEach: number;
  /**
   * How long a client may stall a full server before it is evicted. A client is evicted at once if its address has at
   * least two more stalled requests than the new request's address.
   */
  readonly patienceMilliseconds: number;
  /** Milliseconds; any clock that does not go backwards. */
  readonly now?: () => number;
}

export interface Visitor {
  /** `addressKey` of the client. */
  readonly address: string;
  /** Returns the client's member name, if it is a member. Called only when the server is full. */
  member(): string | undefined;
  /** Aborts the request, because its slot goes to another request. */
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
  /** The member for whom this slot is reserved. Undefined for a shared slot. */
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

  /** Takes a slot, which starts in the state of waiting for the client. Returns undefined if the server is full. */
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

  /** Tries to free a slot by evicting the longest-stalled request from the address with the most stalled requests. */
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
