/**
 * Maps transit API keys to custody keys in a client's folder. Later versions and MAC keys are subkeys with `@` in their
 * names, which API key names cannot contain.
 */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import { type Clock, seconds, systemClock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { KeyKind } from "../core/plan.js";
import type { KeyRecord } from "../core/record.js";
import { roleOf } from "../core/subkeys.js";
import { type KeyAccess, hasCustomerOf, isCustomerOf, usableRecord } from "../client/custody-keys.js";
import { expectKept, presentKeys, releaseName } from "../client/deleted-keys.js";
import { MAXIMUM_NAME_LENGTH } from "../client/key-folder.js";
import { addFirstCodes, addVersion } from "../client/whole-key/adding.js";
import { findSubkeys } from "../client/whole-key/finding.js";
import { isInferred } from "../client/whole-key/inferred.js";
import { isSubkeyOf, namedSlots, slotName, subkeysIn, isEarly } from "../client/whole-key/names.js";
import { timeInSettings } from "./timed-version.js";
import { DEFAULT_SETTINGS, type KeySettings, readSettings, removeSettings, writeSettings } from "./settings.js";
import { TransitError, type VersionedKind, shortened } from "./values.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import type { Target } from "../core/mandate.js";
import { learnNames } from "../client/restoring/learning.js";
import { FOLLOW_MILLISECONDS, VersionSearches } from "./version-search.js";

const NAMES_IN_SEARCH = 4_096;

export const DEFAULT_TYPE = "aes256-gcm96";
/**
 * Types of the API by kind of custody key. Data is encrypted with AES-256-GCM, by a key that is encrypted to the
 * custody key.
 */
const TYPE: Readonly<Record<KeyKind, string>> = {
  x25519: DEFAULT_TYPE,
  ed25519: "ed25519",
  prf: "hmac",
  bls: "bls12-381",
  p256: "ecdsa-p256",
  secp256k1: "ecdsa-secp256k1",
};

/**
 * Maps a Vault key type to a kind of custody key.
 * @throws TransitError for an unknown type
 */
export function kindOf(type: string): KeyKind {
  const kind = (Object.keys(TYPE) as KeyKind[]).find((one) => TYPE[one] === type);
  if (kind !== undefined) return kind;
  const advice = /^(aes|rsa|ecdsa|chacha|managed|ml-|slh-|hybrid)/.test(type)
    ? `: use ${Object.values(TYPE).join(", ")}`
    : "";
  throw new TransitError(`unknown key type ${shortened(type)}${advice}`);
}

/** Creates a key's first version at its custodians. The caller must hold the folder's lock. */
export type KeyMaker = (name: string, kind: KeyKind) => Promise<KeyRecord>;

export interface TransitKey {
  readonly name: string;
  readonly type: string;
  readonly latest: number;
  /** The record of the latest version. */
  readonly record: KeyRecord;
  /** The record of version 1, whose custodians and policy all versions share. */
  readonly main: KeyRecord;
  readonly settings: KeySettings;
}

export class TransitKeys {
  readonly access: KeyAccess;
  readonly #make: KeyMaker | undefined;
  readonly clock: Clock;
  readonly #custodians: readonly Target[];
  readonly #versionSearches: VersionSearches;
  readonly #searches = new WorkQueue();
  /** The queued search at custodians for unknown key names. Further names can be added until it starts. */
  #next: { readonly names: Set<string>; readonly failures: Promise<ReadonlyMap<string, unknown>> } | undefined;
  /** When custodians were last asked for a name. */
  readonly #searched = new BoundedMap<string, number>(4_096);
  /** Caches the re-checked highest version number, so that each request triggers at most one extra search. */
  readonly #newest = new WeakMap<TransitKey, Promise<number>>();

  /**
   * @param make undefined if no key may be created here
   * @param custodians those that `make` may use, which are asked for keys that the folder lacks
   */
  constructor(
    access: KeyAccess,
    make: KeyMaker | undefined,
    clock: Clock = systemClock,
    custodians: readonly Target[] = [],
  ) {
    this.access = access;
    this.#make = make;
    this.clock = clock;
    this.#custodians = custodians;
    this.#versionSearches = new VersionSearches(access, clock, (name) => this.#learn(name));
  }

  get creates(): boolean {
    return this.#make !== undefined;
  }

  /** Lists the keys of a mount, with the mount's prefix removed from their names. */
  async names(prefix = ""): Promise<string[]> {
    const all = await presentKeys(this.access, "noted");
    const names = all.filter(({ name }) => name.startsWith(prefix)).map(({ name }) => name.slice(prefix.length));
    return names.filter((name) => !name.includes("@"));
  }

  /** The latest version that all custodians have stored; undefined for an unknown key. */
  async find(name: string): Promise<TransitKey | undefined> {
    const { folder } = this.access;
    const main = (await folder.find(name))?.record;
    if (main === undefined) return undefined;
    const names = await folder.names();
    let latest = { version: 1, name };
    for (const slot of namedSlots(names, name).toReversed()) {
      const isFirst = slot.name === slotName(name, { ...slot, isMac: false });
      const record = isFirst && !isEarly(slot, this.clock) ? (await folder.find(slot.name))?.record : undefined;
      if (record === undefined || !isSubkeyOf({ name, record: main }, { ...slot, record }, names)) continue;
      latest = slot;
      break;
    }
    const record = await usableRecord(folder, latest.name);
    const settings = await readSettings(folder, name, main);
    return { name, type: TYPE[main.plan.kind], latest: latest.version, record, main, settings };
  }

  /**
   * Calls `find` after fetching keys and versions that the customer or another copy of this client added. May take the
   * folder's lock.
   */
  async current(name: string): Promise<TransitKey | undefined> {
    const isKnown = async (): Promise<boolean> => (await this.access.folder.find(name))?.record !== undefined;
    if (!(await isKnown())) {
      await this.#learn(name);
      if (!(await isKnown())) return undefined;
    }
    await this.#versionSearches.recent(name);
    return this.find(name);
  }

  /**
   * Searches custodians for an unknown name. Callers can ask for any name, so searches are batched and limited to one
   * per name in 10 s.
   */
  async #learn(name: string): Promise<void> {
    if ((this.#searched.get(name) ?? -Infinity) + FOLLOW_MILLISECONDS > this.clock.now()) return;
    const names = this.#next?.names ?? new Set<string>();
    if (names.size >= NAMES_IN_SEARCH)
      throw new TransitError("too many unknown keys are asked for: try again later", 503);
    names.add(name);
    this.#next ??= {
      names,
      failures: this.#searches.run(() => {
        this.#next = undefined;
        return learnNames(this.access, [...names], { custodians: this.#custodians });
      }),
    };
    const failures = await this.#next.failures;
    if (failures.has(name)) throw failures.get(name);
    this.#searched.set(name, this.clock.now());
  }

  /** Whether a version number exceeds all versions in the folder, even after a fresh search for new ones. */
  async #isTooNew(key: TransitKey, version: number): Promise<boolean> {
    if (version <= key.latest) return false;
    const highest = async (): Promise<number> =>
      (await subkeysIn(this.access.folder, key.name)).findLast(({ isMac }) => !isMac)?.version ?? 1;
    const newest = this.#newest.get(key) ?? this.#versionSearches.again(key.name).then(highest);
    this.#newest.set(key, newest);
    return version > (await newest);
  }

  /** Calls `current` after removing keys that are known to be deleted from the folder. */
  async findPresent(name: string): Promise<TransitKey | undefined> {
    const isPresent = async (): Promise<boolean> =>
      (await presentKeys(this.access, "noted")).some((one) => one.name === name);
    if (await isPresent()) return this.current(name);
    await this.#learn(name);
    return (await isPresent()) ? this.current(name) : undefined;
  }

  /** Calls `current`, and requires the key to exist. @throws TransitError with the message `missing` */
  async read(name: string, missing = "encryption key not found"): Promise<TransitKey> {
    return expectKey(await this.current(name), missing);
  }

  /** The numbers of the versions in the folder that may be used. */
  async versions({ name, latest, settings }: TransitKey): Promise<number[]> {
    const subkeys = await subkeysIn(this.access.folder, name);
    const first = subkeys.filter((one) => one.name === slotName(name, { ...one, isMac: false }));
    return [1, ...first.map(({ version }) => version)].filter(
      (version) => version >= settings.minDecryption && version <= latest,
    );
  }

  /**
   * Returns the custody record of one version of a transit key.
   * @throws SwarmkeepError from `usableRecord`
   */
  async version({ name, latest, record }: TransitKey, version: number): Promise<KeyRecord> {
    return version === latest ? record : usableRecord(this.access.folder, slotName(name, { version, isMac: false }));
  }

  /**
   * Returns the version to use for a new ciphertext, signature or HMAC; by default the latest. @throws the error from
   * `refuse`
   */
  async versionFor(key: TransitKey, named: number | undefined, refuse: (problem: string) => Error): Promise<number> {
    if (named === undefined) {
      this.#versionSearches.expectLatest(key.name, key.latest);
      return key.latest;
    }
    if (named < 0) throw refuse("is negative");
    if (await this.#isTooNew(key, named)) throw refuse("is higher than the latest key version");
    const { minEncryption, minDecryption } = key.settings;
    // Also enforce the minimum decryption version, since older output could never be decrypted or verified.
    if (named < Math.max(minEncryption, minDecryption)) throw refuse("is less than the minimum encryption key version");
    return named;
  }

  /**
   * Runs a decryption or verification with a version's custody key, then with its `#alternatives`, and returns the
   * first result.
   * @throws TransitError for a version that does not exist or is too old
   */
  async firstResult<T>(
    key: TransitKey,
    version: number,
    what: VersionedKind,
    attempt: (record: KeyRecord) => Promise<T | undefined>,
  ): Promise<T | undefined> {
    const isCode = what === "HMAC";
    if (await this.#isTooNew(key, version)) throw new TransitError(`invalid ${what}: version is too new`);
    if (version < key.settings.minDecryption) {
      throw new TransitError(
        isCode
          ? "cannot verify HMAC: version is too old (disallowed by policy)"
          : "ciphertext or signature version is disallowed by policy (too old)",
      );
    }
    const result = await attempt(await (isCode ? this.macKey(key, version) : this.version(key, version)));
    if (result !== undefined) return result;
    for (const other of await this.#alternatives(key, version, isCode)) {
      const found = await attempt(other).catch((error: unknown) => {
        // Skip an alternative that custodians refuse, such as a deleted key or another customer's key.
        if (error instanceof SwarmkeepError && error.kind === "refused") return undefined;
        throw error;
      });
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /**
   * Returns a version's record after checking that it is safe to encrypt new data to it.
   * @throws SwarmkeepError `key-deleted`; TransitError from `expectChecked`
   */
  async recipient(key: TransitKey, version: number): Promise<KeyRecord> {
    const record = await this.version(key, version);
    await expectKept(this.access, key.name, key.main);
    if (version === 1) return record;
    await expectKept(this.access, slotName(key.name, { version, isMac: false }), record);
    return this.expectChecked(key, version, record);
  }

  /**
   * Returns `record` if it is safe for new data.
   * @throws TransitError if a previous customer still owns it, or if it was inherited from a client that may have been
   *   stolen
   */
  async expectChecked({ name, main }: TransitKey, version: number, record: KeyRecord): Promise<KeyRecord> {
    const newest = async (known: KeyRecord): Promise<KeyRecord> =>
      (await this.access.folder.successorOf?.(known)) ?? known;
    if (version > 1 && !hasCustomerOf(record, main) && !hasCustomerOf(await newest(record), await newest(main))) {
      throw new TransitError(
        `version ${version} has another customer than the key: complete \`swarmkeep keys rotate ${name} --customer\``,
      );
    }
    if (!(await isInferred(this.access.folder, record))) return record;
    throw new TransitError(
      `version ${version} is from a previous client: use a later one, which \`keys/${name}/rotate\` adds`,
    );
  }

  /** The custody key that makes a version's authentication codes. @throws TransitError if there is none */
  async macKey(key: TransitKey, version: number): Promise<KeyRecord> {
    const record = await this.version(key, version);
    if (record.plan.kind === "prf") return record;
    const name = slotName(key.name, { version, isMac: true });
    const { folder } = this.access;
    if ((await folder.find(name))?.record !== undefined) return usableRecord(folder, name);
    throw new TransitError(`key has no HMAC key: run \`swarmkeep keys create ${name} --kind prf\``);
  }

  /**
   * Returns other custody keys that may have been used under this version number: duplicates that another copy of the
   * client created, and subkeys from older software, whose version numbers a new client guesses from their age, and may
   * get wrong after a refresh.
   */
  async #alternatives({ name, main, settings }: TransitKey, version: number, forCodes: boolean): Promise<KeyRecord[]> {
    const isMac = forCodes && main.plan.kind !== "prf";
    if (version === 1 && !isMac) return [];
    const others = (await subkeysIn(this.access.folder, name)).filter(
      (one) => one.isMac === isMac && one.name !== slotName(name, { version, isMac }),
    );
    const isRefreshed = ({ plan }: KeyRecord): boolean => roleOf(plan.keyId) === "unmarked" && plan.version > 1;
    return others
      .filter((one) => one.version === version || (isRefreshed(one.record) && one.version >= settings.minDecryption))
      .toSorted((a, b) => Math.abs(a.version - version) - Math.abs(b.version - version))
      .map(({ record }) => record);
  }

  /** Seconds since 1970 at which a version was added. */
  async time({ name, settings }: TransitKey, version: number): Promise<number> {
    return timeInSettings(settings, version) ?? this.access.folder.time(slotName(name, { version, isMac: false }));
  }

  /**
   * Creates a key unless it exists, in which case it keeps its type and settings. Can be repeated after an
   * interruption.
   * @throws TransitError for an unknown type, or if this agent creates no keys; SwarmkeepError `key-deleted`, and
   *   errors from `createKey`
   */
  async create(name: string, type: string, chosen: Partial<KeySettings> = {}): Promise<TransitKey> {
    const kind = kindOf(type);
    const { access } = this;
    return this.#creating(async () => {
      await releaseName(access, name);
      const names = [name, slotName(name, { version: 1, isMac: true })].filter(
        ({ length }) => length <= MAXIMUM_NAME_LENGTH,
      );
      const [failure] = (await learnNames(access, names, { custodians: this.#custodians, isLocked: true })).values();
      if (failure !== undefined) throw failure;
      const known = (await this.find(name))?.main;
      if (known !== undefined) await expectKept(access, name, known);
      const main = known ?? (await this.#first(name, kind, chosen));
      // Do not add a MAC key to a key from older software, which may already have one that this folder lacks.
      const mayAdd = this.creates && roleOf(main.plan.keyId) === "main" && isCustomerOf(access, main);
      if (mayAdd) await addFirstCodes(access, name, main);
      return expectKey(await this.find(name));
    });
  }

  /**
   * Runs `work` under the folder's lock, timestamping new versions with the same clock that schedules their rotation.
   */
  #creating<T>(work: () => Promise<T>): Promise<T> {
    const { folder } = this.access;
    return folder.alone(() => {
      folder.clock = this.clock;
      return work();
    });
  }

  async #first(name: string, kind: KeyKind, chosen: Partial<KeySettings>): Promise<KeyRecord> {
    const { folder } = this.access;
    if (this.#make === undefined) {
      throw new TransitError(
        "this agent creates no keys: start it with --custodian or --custodians, or run `swarmkeep keys create NAME`",
        403,
      );
    }
    const settings = { ...DEFAULT_SETTINGS, ...chosen };
    await writeSettings(folder, name, undefined, settings);
    const main = await this.#make(name, kind).catch(async (error: unknown) => {
      if ((await folder.find(name)) === undefined) await removeSettings(folder, name);
      throw error;
    });
    await writeSettings(folder, name, main, settings);
    return main;
  }

  /**
   * Updates a key's settings.
   * @param change returns the new settings, or throws to leave them unchanged
   * @throws TransitError with the message `missing` for an unknown key
   */
  async configure(name: string, missing: string, change: (key: TransitKey) => KeySettings): Promise<TransitKey> {
    await this.read(name, missing);
    return this.access.folder.alone(async () => {
      const key = expectKey(await this.find(name), missing);
      const settings = change(key);
      if (settings.rotationPeriod > 0 && !isCustomerOf(this.access, key.main)) {
        throw new TransitError("auto_rotate_period can be set only at the agent of the key's customer");
      }
      await writeSettings(this.access.folder, name, key.main, settings);
      return { ...key, settings };
    });
  }

  /**
   * Creates the next version with the key's custodians and policy.
   * @param isWanted checked under the folder's lock; false skips the rotation
   * @throws SwarmkeepError `key-deleted`, and errors from `addVersion`
   */
  async rotate(name: string, isWanted = async (_key: TransitKey): Promise<boolean> => true): Promise<TransitKey> {
    const { access } = this;
    const { main } = await this.read(name, "key not found");
    await expectKept(access, name, main);
    // Fetch missing versions first, since the folder may have been restored from an older backup.
    await findSubkeys(access, name, main);
    return this.#creating(async () => {
      const before = expectKey(await this.find(name));
      if (!(await isWanted(before))) return before;
      this.#versionSearches.expectLatest(name, before.latest);
      await addVersion(access, name);
      return expectKey(await this.find(name));
    });
  }

  /**
   * Rotates a key whose latest version is older than its rotation period, and returns whether it was due. @throws
   * errors from `rotate`
   */
  async rotateIfDue(name: string): Promise<boolean> {
    const main = (await this.access.folder.find(name))?.record;
    // Return early for keys without a rotation period, to avoid a request to the ledger.
    if (main === undefined || (await readSettings(this.access.folder, name, main)).rotationPeriod === 0) return false;
    const isDue = async (key: TransitKey): Promise<boolean> => {
      const period = key.settings.rotationPeriod;
      return period > 0 && seconds(this.clock) >= (await this.time(key, key.latest)) + period;
    };
    if (!(await isDue(expectKey(await this.find(name))))) return false;
    await this.rotate(name, isDue);
    return true;
  }
}

function expectKey(key: TransitKey | undefined, missing = "key not found"): TransitKey {
  if (key !== undefined) return key;
  throw new TransitError(missing);
}
