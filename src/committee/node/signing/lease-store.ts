/**
 * Persistent state of instance leases (docs/protocol/http.md, section 2): this validator's own number, committee
 * terms with a dispute, and the newest lease of each other member.
 */
import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { boolean, bytes, list, text, tuple, uint } from "../../../base/encoding/reader.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { NONCE_LENGTH, type ShownLease } from "../../core/instance-lease.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";

/** Maximum number of members whose leases are stored. The least recently updated lease is evicted first. */
const KEPT = 256;
/** Number of committee terms that are stored as disputed. */
const DISPUTED = 8;
const LIMITS: CborLimits = { maximumLength: 262_144, maximumDepth: 4 };

export interface KnownLease extends ShownLease {
  readonly number: number;
  readonly nonce: Uint8Array;
}

interface StoredLease extends KnownLease {
  /** 20 bytes. */
  readonly account: Uint8Array;
}

interface Stored {
  /** Whether this process was silenced by another one, and has not signed since. */
  readonly isSilenced: boolean;
  readonly number: number;
  readonly disputed: readonly string[];
  readonly known: readonly StoredLease[];
}

const readStored = tuple<Stored>({
  isSilenced: boolean,
  number: uint(),
  disputed: list(
    text("the name of a committee term", (name) => name.length <= 100),
    0,
    DISPUTED,
  ),
  known: list(
    tuple<StoredLease>({
      account: bytes(20),
      number: uint(),
      nonce: bytes(NONCE_LENGTH),
      encoded: bytes(1, 512),
      tlsKey: bytes(91),
    }),
    0,
    KEPT,
  ),
});

/** Adds the first field, `isSilenced`, to a lease file of Swarmkeep 0.1.0, which has only the other three. */
function withSilenceField(value: CborValue): CborValue {
  return Array.isArray(value) && value.length === 3 ? [false, ...value] : value;
}

export class LeaseStore {
  readonly #path: string;
  #number = 0;
  #disputed: readonly string[] = [];
  #isSilenced = false;
  /** The newest lease of each other member, by lower-case account, in the order of their updates. */
  readonly #known = new BoundedMap<string, StoredLease>(KEPT);
  readonly #writes = new WorkQueue();
  /** The queued write that has not started yet, and which further changes can therefore share. */
  #next: Promise<void> | undefined;

  private constructor(path: string) {
    this.#path = path;
  }

  /**
   * Loads the lease file, or starts empty if the file does not exist.
   * @throws SwarmkeepError `presence-file-damaged`
   */
  static async open(path: string): Promise<LeaseStore> {
    const store = new LeaseStore(path);
    const content = await readIfPresent(path, LIMITS.maximumLength);
    if (content === undefined) return store;
    try {
      const value = decodeCbor(content, "presences", LIMITS);
      const { isSilenced, number, disputed, known } = readStored(withSilenceField(value), "presences");
      store.#isSilenced = isSilenced;
      store.#number = number;
      store.#disputed = disputed;
      for (const one of known) store.#known.set(toHex0x(one.account), one);
    } catch (cause) {
      throw new SwarmkeepError(`${path} contains no valid number of this validator's instance lease`, {
        kind: "environment",
        code: "presence-file-damaged",
        advice: "Remove it: the other members know whether this folder is the newest one.",
        details: { path },
        cause,
      });
    }
    return store;
  }

  /** The last number that was or may have been sent. */
  get number(): number {
    return this.#number;
  }

  /** Returns whether another process is known to have signed for this validator in a committee term. */
  isDisputed(office: string): boolean {
    return this.#disputed.includes(office);
  }

  /** Whether this process was silenced by another one, in any committee term, and has not signed since. */
  get isSilenced(): boolean {
    return this.#isSilenced;
  }

  /** The newest lease of another member. */
  known(account: string): KnownLease | undefined {
    return this.#known.get(account.toLowerCase());
  }

  /** Stores another member's lease, durably. */
  async keep(account: string, { number, nonce, encoded, tlsKey }: KnownLease): Promise<void> {
    const name = account.toLowerCase();
    this.#known.set(name, { account: fromHex0x(name), number, nonce, encoded, tlsKey });
    await this.#write();
  }

  /** Returns the next number, stored first so that it is never used again. */
  async next(): Promise<number> {
    const number = ++this.#number;
    await this.#write();
    return number;
  }

  /** Continues from another process's number. The next write stores it; if that is lost, the dispute only repeats. */
  adopt(number: number): void {
    this.#number = Math.max(this.#number, number);
  }

  /** Records that another process has claimed `number` for this validator in a committee term. */
  async dispute(office: string, number: number): Promise<void> {
    this.#disputed = [...this.#disputed.filter((one) => one !== office), office].slice(-DISPUTED);
    this.adopt(number);
    this.#isSilenced = true;
    await this.#write();
  }

  /**
   * Marks the backup of a running validator as outdated, since it will lack the records of later signatures. Lowers the
   * lease number below the last accepted number, so that members detect a restored backup even if the original claims
   * no further lease. It subtracts 2 because the stored number may not have been sent yet.
   */
  async markAsOld(): Promise<void> {
    this.#number = Math.max(0, this.#number - 2);
    await this.#write();
  }

  /** Called when this process signs. */
  async endSilence(): Promise<void> {
    if (!this.#isSilenced) return;
    this.#isSilenced = false;
    await this.#write();
  }

  /** Ends the disputes of all terms: everything that the other process signed has expired. */
  async endDisputes(): Promise<void> {
    this.#disputed = [];
    await this.#write();
  }

  /**
   * Writes sequentially, each time the complete current state. Changes share the next write: all members send their
   * leases at the same time.
   */
  #write(): Promise<void> {
    this.#next ??= this.#writes.run(() => {
      this.#next = undefined;
      const known = [...this.#known.values()].map((one) => [
        one.account,
        one.number,
        one.nonce,
        one.encoded,
        one.tlsKey,
      ]);
      return writeAtomically(this.#path, encodeCbor([this.#isSilenced, this.#number, [...this.#disputed], known]));
    });
    return this.#next;
  }
}
