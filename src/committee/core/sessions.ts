/**
 * Signing sessions of FROST (RFC 9591): between the two rounds, a signer keeps the secret nonces of its commitments,
 * only in memory. A session can be used once, so that no nonce is used twice; after a restart all are lost, which only
 * costs the client a new first round (docs/protocol/certificates.md, section 3).
 */
export interface Session<Nonces> {
  /** The bytes to sign, built by this member in the first round. */
  readonly message: Uint8Array;
  readonly nonces: Nonces;
  /**
   * Records on disk what is being signed, such as a certificate's serial, before the signature share is sent. Set only
   * if FROST's first round has not done so.
   */
  readonly claim?: (() => Promise<void>) | undefined;
}

export interface SessionStoreOptions<Nonces> {
  /** 16 random bytes. */
  readonly randomId: () => Uint8Array;
  readonly nowMilliseconds: () => number;
  /** Overwrites unused nonces. */
  readonly wipe: (nonces: Nonces) => void;
  /** Maximum number of open sessions. Beyond it, the owner with the most sessions loses its oldest session. */
  readonly capacity?: number;
  /** Maximum number of open sessions of one owner; the oldest is dropped first. */
  readonly capacityOfEach?: number;
  readonly lifetimeMilliseconds?: number;
}

const DEFAULT_CAPACITY = 16_384;
const DEFAULT_CAPACITY_OF_EACH = 8;
const DEFAULT_LIFETIME_MILLISECONDS = 30_000;

export class SessionStore<Nonces> {
  readonly #options: SessionStoreOptions<Nonces>;
  readonly #sessions = new Map<string, Session<Nonces> & { readonly until: number; readonly asker: string }>();
  /** Ids of open sessions by owner, the oldest first. */
  readonly #askers = new Map<string, Set<string>>();
  /** Owners by their number of open sessions, from 1. */
  readonly #byCount: Set<string>[] = [];

  constructor(options: SessionStoreOptions<Nonces>) {
    this.#options = options;
  }

  /**
   * Opens a session and returns its id, 16 bytes. The oldest session is dropped if there are too many.
   * @param asker owner of the session, so that nobody can replace the sessions of all others
   */
  open(session: Session<Nonces>, asker: string): Uint8Array {
    const { capacity = DEFAULT_CAPACITY, capacityOfEach = DEFAULT_CAPACITY_OF_EACH } = this.#options;
    this.dropExpired();
    if ((this.#askers.get(asker)?.size ?? 0) >= capacityOfEach) this.#dropOldest(asker);
    else if (this.#sessions.size >= capacity) this.#dropOldest(this.#busiest());
    const id = this.#options.randomId();
    const until =
      this.#options.nowMilliseconds() + (this.#options.lifetimeMilliseconds ?? DEFAULT_LIFETIME_MILLISECONDS);
    this.#sessions.set(key(id), { ...session, until, asker });
    const own = (this.#askers.get(asker) ?? new Set<string>()).add(key(id));
    this.#askers.set(asker, own);
    this.#recount(asker, own.size - 1, own.size);
    return id;
  }

  /** Returns the owner with the most sessions. On a tie, returns the owner that reached that count first. */
  #busiest(): string | undefined {
    const [busiest] = this.#byCount.findLast((askers) => askers.size > 0) ?? [];
    return busiest;
  }

  #recount(asker: string, before: number, after: number): void {
    this.#byCount[before - 1]?.delete(asker);
    if (after > 0) (this.#byCount[after - 1] ??= new Set()).add(asker);
  }

  #dropOldest(asker: string | undefined): void {
    const [oldest] = this.#askers.get(asker ?? "") ?? [];
    const old = oldest === undefined ? undefined : this.#remove(oldest);
    if (old !== undefined) this.#options.wipe(old.nonces);
  }

  /** Overwrites the nonces of expired sessions, which otherwise stay until the next one is opened. */
  dropExpired(): void {
    const now = this.#options.nowMilliseconds();
    for (const [id, old] of this.#sessions) {
      if (old.until > now) return;
      this.#remove(id);
      this.#options.wipe(old.nonces);
    }
  }

  /** Removes and returns a session. Undefined if it is unknown, used or expired. */
  take(id: Uint8Array): Session<Nonces> | undefined {
    const session = this.#remove(key(id));
    if (session === undefined) return undefined;
    if (session.until > this.#options.nowMilliseconds()) return session;
    this.#options.wipe(session.nonces);
    return undefined;
  }

  #remove(id: string): (Session<Nonces> & { readonly until: number }) | undefined {
    const session = this.#sessions.get(id);
    if (session === undefined) return undefined;
    this.#sessions.delete(id);
    const own = this.#askers.get(session.asker) as Set<string>;
    own.delete(id);
    this.#recount(session.asker, own.size + 1, own.size);
    if (own.size === 0) this.#askers.delete(session.asker);
    return session;
  }
}

function key(id: Uint8Array): string {
  return id.join(",");
}
