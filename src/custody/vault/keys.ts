/** Keys of the transit API in a client's folder. Names with `@`, which subkeys have, cannot collide with others of the API. */
import { equalBytes } from "../../base/crypto/bytes.js";
import type { KeyKind } from "../core/plan.js";
import type { KeyRecord } from "../core/record.js";
import { roleOf } from "../core/subkeys.js";
import { type KeyAccess, isCustomerOf, usableRecord } from "../client/custody-keys.js";
import { expectKept, presentKeys, releaseName } from "../client/deleted-keys.js";
import { addCodes, addVersion } from "../client/whole-key/adding.js";
import { findSubkeys } from "../client/whole-key/finding.js";
import { isInferred } from "../client/whole-key/inferred.js";
import { isSubkeyOf, namedSlots, slotName, subkeysIn } from "../client/whole-key/names.js";
import { TransitError, shortened } from "./values.js";

/** Types of the API by kind of custody key. Data is encrypted with AES-256-GCM, by a key that is encrypted to the custody key. */
const TYPE: Readonly<Record<KeyKind, string>> = {
  x25519: "aes256-gcm96",
  ed25519: "ed25519",
  prf: "hmac",
  bls: "bls12-381",
  p256: "ecdsa-p256",
  secp256k1: "ecdsa-secp256k1",
};
export const DEFAULT_TYPE = TYPE.x25519;

/** Has custodians create the first version of a key. The caller has the folder's lock. */
export type KeyMaker = (name: string, kind: KeyKind) => Promise<KeyRecord>;

export interface TransitKey {
  readonly name: string;
  readonly type: string;
  readonly latest: number;
  /** Of the latest version. */
  readonly record: KeyRecord;
  /** Of version 1, whose terms all versions have. */
  readonly main: KeyRecord;
}

export class TransitKeys {
  readonly access: KeyAccess;
  readonly #make: KeyMaker | undefined;

  /** @param make undefined if no key may be created here */
  constructor(access: KeyAccess, make: KeyMaker | undefined) {
    this.access = access;
    this.#make = make;
  }

  async names(): Promise<string[]> {
    return (await presentKeys(this.access, "noted")).map(({ name }) => name).filter((name) => !name.includes("@"));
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
      const record = isFirst ? (await folder.find(slot.name))?.record : undefined;
      if (record === undefined || !isSubkeyOf({ name, record: main }, { ...slot, record }, names)) continue;
      latest = slot;
      break;
    }
    const record = await usableRecord(folder, latest.name);
    return { name, type: TYPE[main.plan.kind], latest: latest.version, record, main };
  }

  /** As `find`, once the key has left the folder if it is known to be deleted. */
  async findPresent(name: string): Promise<TransitKey | undefined> {
    return (await this.names()).includes(name) ? this.find(name) : undefined;
  }

  /** @throws TransitError for an unknown key */
  async read(name: string): Promise<TransitKey> {
    const key = await this.find(name);
    if (key !== undefined) return key;
    throw new TransitError("encryption key not found");
  }

  /** The numbers of the versions in the folder. */
  async versions({ name }: TransitKey): Promise<number[]> {
    const subkeys = await subkeysIn(this.access.folder, name);
    const first = subkeys.filter((one) => one.name === slotName(name, { ...one, isMac: false }));
    return [1, ...first.map(({ version }) => version)];
  }

  /** @param what `ciphertext`, `signature` or `HMAC`, for the error. @throws TransitError for a version that does not exist */
  async version({ name, latest, record }: TransitKey, version: number, what: string): Promise<KeyRecord> {
    if (version > latest) throw new TransitError(`invalid ${what}: version is too new`);
    return version === latest ? record : usableRecord(this.access.folder, slotName(name, { version, isMac: false }));
  }

  /**
   * The version to which new data can be encrypted.
   * @throws SwarmkeepError `key-deleted`; TransitError as `version` and `expectChecked`, and for a version that a previous customer still has
   */
  async recipient(key: TransitKey, version: number): Promise<KeyRecord> {
    const record = await this.version(key, version, "key_version");
    await expectKept(this.access, key.name, key.main);
    if (version === 1) return record;
    await expectKept(this.access, slotName(key.name, { version, isMac: false }), record);
    if (equalBytes(record.plan.customer, key.main.plan.customer)) return this.expectChecked(key, version, record);
    const customerOf = async (known: KeyRecord): Promise<Uint8Array> =>
      ((await this.access.folder.successorOf?.(known)) ?? known).plan.customer;
    if (equalBytes(await customerOf(record), await customerOf(key.main)))
      return this.expectChecked(key, version, record);
    throw new TransitError(
      `version ${version} has another customer than the key: complete \`swarmkeep keys rotate ${key.name} --customer\``,
    );
  }

  /** Returns a version's custody key if new data may rely on it. @throws TransitError for one that may be a thief's */
  async expectChecked({ name }: TransitKey, version: number, record: KeyRecord): Promise<KeyRecord> {
    if (!(await isInferred(this.access.folder, record))) return record;
    throw new TransitError(
      `version ${version} is from a previous client: use a later one, which \`keys/${name}/rotate\` adds`,
    );
  }

  /** The custody key that makes a version's authentication codes. @throws TransitError if there is none */
  async macKey(key: TransitKey, version: number): Promise<KeyRecord> {
    const record = await this.version(key, version, "HMAC");
    if (record.plan.kind === "prf") return record;
    const name = slotName(key.name, { version, isMac: true });
    const { folder } = this.access;
    if ((await folder.find(name))?.record !== undefined) return usableRecord(folder, name);
    throw new TransitError(`key has no HMAC key: run \`swarmkeep keys create ${name} --kind prf\``);
  }

  /**
   * Other custody keys that may have made something with a version's number: those that a copy of the client has put in the same slot, and
   * unmarked ones that were refreshed, whose numbers a new client can only infer.
   */
  async alternatives({ name, main }: TransitKey, version: number, forCodes: boolean): Promise<KeyRecord[]> {
    const isMac = forCodes && main.plan.kind !== "prf";
    if (version === 1 && !isMac) return [];
    const others = (await subkeysIn(this.access.folder, name)).filter(
      (one) => one.isMac === isMac && one.name !== slotName(name, { version, isMac }),
    );
    const isRefreshed = ({ plan }: KeyRecord): boolean => roleOf(plan.keyId) === "unmarked" && plan.version > 1;
    return others
      .filter((one) => one.version === version || isRefreshed(one.record))
      .toSorted((a, b) => Math.abs(a.version - version) - Math.abs(b.version - version))
      .map(({ record }) => record);
  }

  /** Seconds since 1970 at which this client stored its present record of a version. */
  time(name: string, version: number): Promise<number> {
    return this.access.folder.time(slotName(name, { version, isMac: false }));
  }

  /**
   * Creates a key unless it exists. Can be repeated after an interruption.
   * @throws TransitError for an unknown type, or if this agent creates no keys; SwarmkeepError `key-deleted`, and as `createKey`
   */
  async create(name: string, type: string): Promise<{ readonly key: TransitKey; readonly isNew: boolean }> {
    const kind = (Object.keys(TYPE) as KeyKind[]).find((one) => TYPE[one] === type);
    if (kind === undefined) {
      throw new TransitError(`unknown key type ${shortened(type)}: use ${Object.values(TYPE).join(", ")}`);
    }
    const { access } = this;
    const make = this.#make;
    return access.folder.alone(async () => {
      await releaseName(access, name);
      const known = (await this.find(name))?.main;
      if (known !== undefined) await expectKept(access, name, known);
      else if (make === undefined) {
        throw new TransitError(
          "this agent creates no keys: start it with --custodian, or run `swarmkeep keys create`",
          403,
        );
      }
      if (make !== undefined) {
        const main = known ?? (await make(name, kind));
        // An unmarked key may have codes that this folder lacks.
        if (roleOf(main.plan.keyId) === "main" && isCustomerOf(access, main)) await addCodes(access, name, main, 1);
      }
      return { key: await this.read(name), isNew: known === undefined };
    });
  }

  /** Creates the next version with the key's custodians and policy. @throws SwarmkeepError `key-deleted`, and as `addVersion` */
  async rotate(name: string): Promise<TransitKey> {
    const { access } = this;
    const { main } = await this.read(name);
    await expectKept(access, name, main);
    // The folder may be an older backup.
    await findSubkeys(access, name, main);
    return access.folder.alone(async () => {
      await addVersion(access, name);
      return this.read(name);
    });
  }
}
