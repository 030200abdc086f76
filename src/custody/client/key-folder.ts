/**
 * The folder of a custody client. It contains no secret of a custody key: its own key only authenticates the client.
 *
 * ```
 * kdf.json          salt of the sealing key
 * tls.sealed        the client's TLS key, whose pin custodians know
 * keys/<name>.cbor  the record of a key, and what is left to do for it
 * created/<id>      when a key was created, in seconds since 1970
 * client.json       the client's identity as a user, who coordinates operations, the recipient of recovery files
 * mesh.json         the mesh whose ledger lists the records, if there is one
 * account.sealed    the account that pays for updates of the key directory
 * directories/      cached copies of customers' key directories
 * addresses/<pin>   the address to which a custodian has moved (address-book.ts)
 * trust.cbor        observations of custodians (reputation-store.ts)
 * choices/<name>.json   why the custodians of a key were chosen, if the user has not named them
 * weights/<name>.json   why they have their numbers of shares, if these were derived from trust
 * attested/<id>     the attestation requirement of a key (requirement-files.ts)
 * replaced/<id>     custodians that the others have replaced (replacements.ts)
 * inferred/         versions of transit keys that may be a thief's (whole-key/inferred.ts)
 * other-stanzas     digests of age stanzas that are for other keys (../age/other-stanzas.ts)
 * recovery/         encrypted recovery files of new keys (recovery-files.ts)
 * recovery-notes/   digests by which a repeated creation recognises the recovery files that it wrote
 * ```
 *
 * Files are replaced as a whole, so that commands and an agent may read them while another command writes.
 */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { Wallet } from "ethers";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import { bytes, extendedTuple, list, nullable, tuple } from "../../base/encoding/reader.js";
import * as v from "../../base/encoding/schema.js";
import { type Clock, seconds, systemClock } from "../../base/runtime/clock.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import type { ChoiceInputs } from "../core/choice.js";
import type { AgreedKey } from "../core/ceremony.js";
import { MAXIMUM_INPUT_BYTES } from "../core/message.js";
import type { Target } from "../core/mandate.js";
import { type KeyRecord, decodeRecord, encodeRecord } from "../core/record.js";
import type { CompleteRecord } from "../core/succession.js";
import type { TrustInputs } from "../core/trust.js";
import type { WeightInputs } from "../core/weights.js";
import { type TlsIdentity, generateTlsKey, tlsIdentity } from "../../base/net/tls-identity.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { type DataFolder, openDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError, systemCode } from "../../base/runtime/errors.js";
import { whileLocked } from "../../base/runtime/lock.js";
import { type MeshFile, readMeshFile, writeMeshFile } from "../../base/runtime/mesh-file.js";
import { type KdfCost, type Sealer, openSealer } from "../../base/runtime/sealed-file.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { type ClientSettings, readClientSettings } from "./client-settings.js";
import { formerCreationTime } from "./early-files.js";
import { CHOICE, WEIGHINGS } from "./stored-inputs.js";
import { targetsOf } from "../core/address.js";
import { AddressBook } from "./address-book.js";
import type { Addresses } from "./locator.js";

export const KEYS_ROLE = "keys";
const FILE = {
  kdf: "kdf.json",
  tls: "tls.sealed",
  keys: "keys",
  created: "created",
  mesh: "mesh.json",
  account: "account.sealed",
  directories: "directories",
  trust: "trust.cbor",
  addresses: "addresses",
  choices: "choices",
  weights: "weights",
  recovery: "recovery",
} as const;
const TLS_PURPOSE = "TLS key";
const ACCOUNT_PURPOSE = "account";
const EXTENSION = ".cbor";
const MAXIMUM_CHOICE_BYTES = 1 << 24;
/** How long to wait for the folder's lock. Exceeds the duration of a key creation, even with a hanging custodian. */
const WAITING_MILLISECONDS = 300_000;

export interface PendingKey extends AgreedKey {
  /**
   * Signed confirmations that all custodians have stored this version. Once they exist, the version must not be
   * abandoned, because the ledger may list it.
   */
  readonly receipts?: readonly Uint8Array[];
}

/** A key as its client knows it. */
export interface StoredKey {
  /** The version in use. Undefined until all custodians have stored their first shares. */
  readonly record: KeyRecord | undefined;
  /** A version that custodians have agreed to and have yet to store. */
  readonly pending: PendingKey | undefined;
  /** Storage receipts for `record`, and the custodians that still have to receive them and erase older shares. */
  readonly unfinished:
    | {
        readonly receipts: readonly Uint8Array[];
        readonly custodians: readonly Target[];
        /** The previous version of a key that the ledger lists, kept because a chain reorganisation can restore it. */
        readonly previous?: KeyRecord;
        /** Earlier versions that the ledger or a removed custodian may need before `record`, the oldest first. */
        readonly steps?: readonly CompleteRecord[];
      }
    | undefined;
}

/** Maximum length of `unfinished.steps`. */
export const MAXIMUM_UNLISTED = 8;
/** Maximum length of `unfinished.custodians`: the custodians of two versions, and those on standby. */
export const MAXIMUM_UNNOTIFIED = 3 * MAXIMUM_COMMITTEE;

const encodedRecord = bytes(1, 32_768);
const messages = list(bytes(1, MAXIMUM_INPUT_BYTES), 1, MAXIMUM_COMMITTEE);
const readSteps = list(tuple({ record: encodedRecord, receipts: messages }), 1, MAXIMUM_UNLISTED);
const readStored = extendedTuple(
  {
    record: nullable(encodedRecord),
    pending: nullable(
      extendedTuple<{ record: Uint8Array; verdicts: Uint8Array[] }, { receipts: Uint8Array[] }>(
        { record: encodedRecord, verdicts: messages },
        { receipts: messages },
      ),
    ),
    unfinished: nullable(
      extendedTuple<
        { receipts: Uint8Array[]; custodians: { pin: Uint8Array; endpoint: Uint8Array }[] },
        { previous: Uint8Array }
      >(
        {
          receipts: messages,
          custodians: list(tuple({ pin: bytes(32), endpoint: bytes(1, 255) }), 1, MAXIMUM_UNNOTIFIED),
        },
        { previous: encodedRecord },
      ),
    ),
  },
  { steps: readSteps },
);

/**
 * Creates the client's TLS key, unless it exists.
 * @param mesh the mesh whose ledger will list key records; if omitted, any previously configured mesh is kept
 * @returns the TLS identity and, if there is a mesh, the account that pays for ledger updates
 * @throws SwarmkeepError `wrong-passphrase`, `no-directory`, and file system errors
 */
export async function initialiseKeys(
  folder: DataFolder,
  passphrase: string,
  cost: KdfCost,
  mesh?: MeshFile,
): Promise<TlsIdentity & { readonly account?: string }> {
  if (mesh !== undefined) expectDirectory(mesh);
  const sealer = await openSealer(folder.file(FILE.kdf), passphrase, cost);
  try {
    await folder.folder(FILE.keys);
    const path = folder.file(FILE.tls);
    if ((await readIfPresent(path)) === undefined) {
      const key = await generateTlsKey();
      await sealer.write(path, TLS_PURPOSE, key).finally(() => key.fill(0));
    }
    if (mesh !== undefined) {
      const account = folder.file(FILE.account);
      if ((await readIfPresent(account)) === undefined) {
        await sealer.write(account, ACCOUNT_PURPOSE, fromHex0x(Wallet.createRandom().privateKey));
      }
      await writeMeshFile(folder.file(FILE.mesh), mesh);
    }
    const pkcs8 = await sealer.read(path, TLS_PURPOSE);
    const identity = await tlsIdentity(pkcs8).finally(() => pkcs8.fill(0));
    const ledger = await readLedger(folder.path, sealer);
    return ledger === undefined ? identity : { ...identity, account: new Wallet(ledger.privateKey).address };
  } finally {
    sealer.wipe();
  }
}

/** The mesh and the account of a client whose keys the ledger lists. */
export interface KeyLedger {
  readonly mesh: DirectoryMesh;
  /** `0x` and 64 digits. */
  readonly privateKey: string;
}

/** A mesh with a directory of custody keys. */
export type DirectoryMesh = MeshFile & { readonly keyDirectory: string };

/**
 * Checks that the mesh has a key directory contract.
 * @throws SwarmkeepError `no-directory`
 */
function expectDirectory(mesh: MeshFile): DirectoryMesh {
  const { keyDirectory } = mesh;
  if (keyDirectory !== undefined) return { ...mesh, keyDirectory };
  throw new SwarmkeepError("the mesh file names no directory of custody keys", {
    kind: "usage",
    code: "no-directory",
    advice: "Have the founder run `swarmkeep mesh directory`, and use the new mesh file.",
  });
}

async function readLedger(path: string, sealer: Sealer): Promise<KeyLedger | undefined> {
  const file = join(path, FILE.mesh);
  if ((await readIfPresent(file)) === undefined) return undefined;
  const mesh = expectDirectory(await readMeshFile(file));
  return { mesh, privateKey: toHex0x(await sealer.read(join(path, FILE.account), ACCOUNT_PURPOSE)) };
}

/**
 * Opens an existing client folder, and decrypts its TLS key.
 * @throws SwarmkeepError `no-keys`, `wrong-passphrase`, and file system errors
 */
export async function openKeys(path: string, passphrase: string): Promise<KeyFolder> {
  if ((await readIfPresent(join(path, FILE.tls))) === undefined) {
    throw new SwarmkeepError(`there is no custody client in ${path}`, {
      kind: "usage",
      code: "no-keys",
      advice: "Run `swarmkeep keys init` first, or name its folder with --data or SWARMKEEP_DATA.",
      details: { path },
    });
  }
  const sealer = await openSealer(join(path, FILE.kdf), passphrase);
  try {
    const pkcs8 = await sealer.read(join(path, FILE.tls), TLS_PURPOSE);
    const identity = await tlsIdentity(pkcs8).finally(() => pkcs8.fill(0));
    return new KeyFolder(path, identity, await readLedger(path, sealer), await readClientSettings(path));
  } finally {
    sealer.wipe();
  }
}

export const MAXIMUM_NAME_LENGTH = 64;

/** Validates a key name and returns it. @throws SwarmkeepError `bad-key-name` */
export function checkedName(name: string): string {
  if (name.length <= MAXIMUM_NAME_LENGTH && /^[A-Za-z0-9][A-Za-z0-9._@-]*$/.test(name)) return name;
  throw new SwarmkeepError(`${JSON.stringify(name.slice(0, 80))} is not a valid name for a key`, {
    kind: "usage",
    code: "bad-key-name",
    advice: "Use 1 to 64 letters, digits, dots, hyphens, underscores or @; begin with a letter or digit.",
  });
}

function storedInputs({ trust, ...rest }: { readonly trust: TrustInputs }): unknown {
  return { ...rest, trust: { ...trust, seeds: [...trust.seeds] } };
}

function decodeStoredKey(content: Uint8Array): StoredKey {
  const limits = { maximumLength: 1 << 20, maximumDepth: 5 };
  const { record, pending, unfinished, steps } = readStored(decodeCbor(Uint8Array.from(content), "key", limits), "key");
  return {
    record: record === null ? undefined : decodeRecord(record),
    pending: pending === null ? undefined : { ...pending, record: decodeRecord(pending.record) },
    unfinished:
      unfinished === null
        ? undefined
        : {
            ...(unfinished.previous === undefined ? {} : { previous: decodeRecord(unfinished.previous) }),
            ...(steps && { steps: steps.map((one) => ({ ...one, record: decodeRecord(one.record) })) }),
            receipts: unfinished.receipts,
            custodians: unfinished.custodians.map(({ pin, endpoint }) => ({
              pin,
              endpoint: new TextDecoder().decode(endpoint),
            })),
          },
  };
}

async function readStoredKey(path: string): Promise<StoredKey | undefined> {
  const content = await readIfPresent(path);
  try {
    return content && decodeStoredKey(content);
  } catch (cause) {
    throw new SwarmkeepError(`${path} cannot be read`, {
      kind: "environment",
      code: "key-damaged",
      advice: "Restore it from a backup, or delete it and add the record of another user (`swarmkeep keys add`).",
      details: { path },
      cause,
    });
  }
}

async function keyNames(path: string): Promise<string[]> {
  const files = await readdir(join(path, FILE.keys)).catch((error: unknown) => {
    if (systemCode(error) === "ENOENT") return [];
    throw error;
  });
  const names = files.filter((file) => file.endsWith(EXTENSION) && !file.startsWith("."));
  return names.map((file) => file.slice(0, -EXTENSION.length)).toSorted();
}

/** Returns the plan of each key by its name, without the passphrase. @throws SwarmkeepError `key-damaged` */
export async function storedPlans(path: string): Promise<Map<string, KeyRecord["plan"]>> {
  const plans = new Map<string, KeyRecord["plan"]>();
  for (const name of await keyNames(path)) {
    const record = (await readStoredKey(join(path, FILE.keys, name + EXTENSION)))?.record;
    if (record !== undefined) plans.set(name, record.plan);
  }
  return plans;
}

/** Returns the path of the reputation store's file in a client's folder. */
export function trustFile(path: string): string {
  return join(path, FILE.trust);
}

export function recoveryFolder(path: string): string {
  return join(path, FILE.recovery);
}

/** Runs work with the folder's lock. */
export type Turn = <T>(work: () => Promise<T>) => Promise<T>;

export class KeyFolder {
  readonly path: string;
  readonly identity: TlsIdentity;
  readonly ledger: KeyLedger | undefined;
  readonly settings: ClientSettings;
  /** Compares a record with the ledger before it is used; set if there is a mesh. */
  expectListed: ((record: KeyRecord) => Promise<void>) | undefined;
  /** Asks custodians for the version after a record, and stores it. */
  successorOf: ((record: KeyRecord) => Promise<KeyRecord | undefined>) | undefined;
  /**
   * Whether custodians still hold a record's shares although the ledger lists a later version; set if there is a mesh.
   */
  isStillHeld: ((record: KeyRecord) => Promise<boolean>) | undefined;
  /** Supplies the creation times of new keys. */
  clock: Clock = systemClock;
  readonly #changes = new WorkQueue();

  constructor(path: string, identity: TlsIdentity, ledger?: KeyLedger, settings: ClientSettings = {}) {
    this.path = path;
    this.identity = identity;
    this.ledger = ledger;
    this.settings = settings;
  }

  /** Path of the cache of the ledger's key directories. */
  get directories(): string {
    return join(this.path, FILE.directories);
  }

  /** Path of the reputation store's file. */
  get trust(): string {
    return trustFile(this.path);
  }

  /** The stored addresses of custodians that have moved, and the peers to ask for others. */
  get addresses(): Required<Addresses> {
    const plans = async () =>
      (await this.all()).flatMap(({ record, pending }) => (record ?? pending?.record)?.plan ?? []);
    return { book: new AddressBook(join(this.path, FILE.addresses)), keys: async () => (await plans()).map(targetsOf) };
  }

  /** Default folder for recovery files. */
  get recovery(): string {
    return recoveryFolder(this.path);
  }

  /**
   * Runs `work` under the folder's lock, which excludes other processes and other tasks in this process.
   * @param milliseconds how long to wait for another process; use 0 for work that a later call will retry
   * @throws SwarmkeepError `folder-locked`
   */
  alone<T>(work: () => Promise<T>, milliseconds = WAITING_MILLISECONDS): Promise<T> {
    return this.#changes.run(async () => {
      // Leave out the `spending` folder, which has its own lock.
      const lock = await whileLocked(
        () => openDataFolder(this.path, KEYS_ROLE, ([first]) => first !== "spending"),
        milliseconds,
      );
      return work().finally(() => lock.close());
    });
  }

  /** Returns the key names in alphabetical order. */
  async names(): Promise<string[]> {
    return keyNames(this.path);
  }

  /**
   * Returns when a key was created, or added from another client, in seconds since 1970.
   * @throws SwarmkeepError `key-unknown`
   */
  async time(name: string): Promise<number> {
    const { record } = await this.read(name);
    return record === undefined ? seconds(this.clock) : this.#creationTime(name, record);
  }

  /** Returns a key's stored creation time. If there is none yet, stores one first. */
  async #creationTime(name: string, { plan }: KeyRecord, created = seconds(this.clock)): Promise<number> {
    const path = join(this.path, FILE.created, bytesToHex(plan.keyId));
    const stored = new TextDecoder().decode(await readIfPresent(path));
    if (/^[0-9]{1,12}\n$/.test(stored)) return Number(stored);
    const before = (await this.find(name).catch(() => undefined))?.record;
    const time = (await formerCreationTime(this.#file(name), before, plan.keyId)) ?? created;
    await makeFolder(join(this.path, FILE.created));
    await writeAtomically(path, `${time}\n`);
    return time;
  }

  /**
   * Returns all keys in alphabetical order. A damaged file is flagged instead of throwing, so that other keys stay
   * usable.
   */
  async all(): Promise<(Partial<StoredKey> & { readonly name: string; readonly damaged?: true })[]> {
    const entryOf = (name: string) =>
      this.find(name).then(
        (stored) => ({ name, ...stored }),
        (error: unknown) => {
          if (error instanceof SwarmkeepError && error.code === "key-damaged") return { name, damaged: true as const };
          throw error;
        },
      );
    return Promise.all((await this.names()).map(entryOf));
  }

  /**
   * Reads what is stored under a key name; undefined if there is nothing.
   * @throws SwarmkeepError `key-damaged`
   */
  async find(name: string): Promise<StoredKey | undefined> {
    return readStoredKey(this.#file(name));
  }

  /**
   * Reads what is stored under a key name, which must exist.
   * @throws SwarmkeepError `key-unknown`
   */
  async read(name: string): Promise<StoredKey> {
    const found = await this.find(name);
    if (found !== undefined) return found;
    throw new SwarmkeepError(`there is no key ${JSON.stringify(name)} in ${this.path}`, {
      kind: "usage",
      code: "key-unknown",
      advice: "Run `swarmkeep keys list` to see the names of all keys, or `swarmkeep keys held` after a restore.",
      details: { name },
    });
  }

  /**
   * Replaces what is stored under a key name.
   * @param created when the key was created, if it is new to the folder; now by default
   */
  async write(name: string, { record, pending, unfinished }: StoredKey, created?: number): Promise<void> {
    if (record !== undefined) await this.#creationTime(name, record, created);
    await makeFolder(join(this.path, FILE.keys));
    const encoder = new TextEncoder();
    const steps = (unfinished?.steps ?? []).map((one) => [encodeRecord(one.record), [...one.receipts]]);
    const content = encodeCbor([
      record === undefined ? null : encodeRecord(record),
      pending === undefined
        ? null
        : [
            encodeRecord(pending.record),
            [...pending.verdicts],
            ...(pending.receipts === undefined ? [] : [[...pending.receipts]]),
          ],
      unfinished === undefined
        ? null
        : [
            [...unfinished.receipts],
            unfinished.custodians.map(({ pin, endpoint }) => [pin, encoder.encode(endpoint)]),
            ...(unfinished.previous === undefined ? [] : [encodeRecord(unfinished.previous)]),
          ],
      ...(steps.length === 0 ? [] : [steps]),
    ]);
    await writeAtomically(this.#file(name), content);
  }

  /** Keeps the inputs from which the custodians of a key were chosen. */
  writeChoice(name: string, inputs: ChoiceInputs): Promise<void> {
    return this.#writeInputs(FILE.choices, name, storedInputs(inputs));
  }

  /**
   * Returns the inputs saved by `writeChoice`, or undefined if the user named the custodians.
   * @throws SwarmkeepError `choice-damaged`
   */
  readChoice(name: string): Promise<ChoiceInputs | undefined> {
    return this.#readInputs(FILE.choices, name, CHOICE);
  }

  /** Keeps the inputs from which numbers of shares were derived, the newest last. */
  writeWeighings(name: string, all: readonly WeightInputs[]): Promise<void> {
    return this.#writeInputs(FILE.weights, name, all.map(storedInputs));
  }

  /**
   * Reads the inputs from which each custodian's number of shares was derived, the newest last.
   * @throws SwarmkeepError `choice-damaged`
   */
  async readWeighings(name: string): Promise<readonly WeightInputs[]> {
    return (await this.#readInputs(FILE.weights, name, WEIGHINGS)) ?? [];
  }

  async #writeInputs(folder: string, name: string, content: unknown): Promise<void> {
    await makeFolder(join(this.path, folder));
    await writeAtomically(join(this.path, folder, `${checkedName(name)}.json`), `${JSON.stringify(content)}\n`);
  }

  async #readInputs<T>(folder: string, name: string, schema: v.Schema<T>): Promise<T | undefined> {
    const path = join(this.path, folder, `${checkedName(name)}.json`);
    const content = await readIfPresent(path, MAXIMUM_CHOICE_BYTES);
    if (content === undefined) return undefined;
    const damaged: v.Refuse = (problem) =>
      new SwarmkeepError(`${path} cannot be read: ${problem}`, {
        kind: "environment",
        code: "choice-damaged",
        advice: "Restore it from a backup, or delete it. The key works without it.",
        details: { path },
      });
    return v.readJson(schema, content, damaged);
  }

  #file(name: string): string {
    return join(this.path, FILE.keys, checkedName(name) + EXTENSION);
  }
}
