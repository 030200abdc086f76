/**
 * Storage of a device's keys. The agent refers to keys by their public half and never sees a private one, so a TPM or a
 * secure element can replace `openSealedKeystore`, which uses sealed files and PKCS#11 tokens.
 */
import { type KeyObject, createPrivateKey } from "node:crypto";
import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { basename } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { type KeyInToken, TOKEN_FILE, keyInToken, rememberTokenKey, storedTokenKey } from "./token-key.js";
import { isSameKey } from "../../../base/encoding/same-key.js";
import { PRE_SHARED_KEY_LENGTH } from "../../core/pre-shared-key.js";
import { eraseFile, readIfPresent, replaceErasing, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import { type KdfCost, type Sealer, openSealer } from "../../../base/runtime/sealed-file.js";
import { KEY_TYPE, type KeyType } from "../../../base/statements/cose.js";
import { type DeviceIdentity, generateDeviceKey, preSharedIdentityKey, softwareIdentity } from "./identity.js";
import { keepPrevious } from "../../../base/runtime/key-material.js";

export interface DeviceKeystore {
  /** The key in the manifest. */
  readonly identity: DeviceIdentity;
  /** The pre-shared key, if the device has one. */
  readonly preSharedKey: Uint8Array | undefined;
  /** A key in a PKCS#11 token. If there is one, every certificate is for it. */
  readonly tokenKey?: DeviceIdentity | undefined;
  /** Returns the key in the device's TPM if every certificate has to be for it, and creates it if the TPM has none. */
  tpmKey?(): Promise<DeviceIdentity | undefined>;
  /** Returns TPM2B_PUBLIC and TPM2B_PRIVATE of a key in the TPM; undefined for any other key. */
  wrappedKey?(key: DeviceKey): Promise<{ readonly area: Uint8Array; readonly wrapped: Uint8Array } | undefined>;
  /** The unused code of a device that has made its key at first boot. */
  code?(): Promise<string | undefined>;
  /** Replaces or erases the first-boot code. Implement it together with `code`. */
  keepCode?(code: string | undefined): Promise<void>;
  /** Finds an existing key. @throws SwarmkeepError `key-missing` */
  find(key: DeviceKey): Promise<DeviceIdentity>;
  /** Generates a key and stores it before it returns. */
  create(type: KeyType): Promise<DeviceIdentity>;
  /**
   * The private half of a key, for TLS. Missing if keys cannot leave their hardware: the device then shows no
   * certificate in TLS.
   */
  privateKey?(key: DeviceKey): Promise<KeyObject>;
  /**
   * Returns the device root (the secret that decrypts its shards), which the caller erases; undefined if the device has
   * none.
   */
  shardRoot?(): Promise<Uint8Array | undefined>;
  /**
   * Stores or atomically replaces the device root that came with the device's shards. Implement it together with `shardRoot`.
   */
  keepShardRoot?(root: Uint8Array): Promise<void>;
  /**
   * Returns the lasting Ed25519 or P-256 key to which the registrar encrypts the device root. Implement it if the
   * identity key cannot leave its hardware.
   */
  recipientKey?(): Promise<KeyObject>;
  /**
   * The device's anonymous credentials, encoded; undefined if it has none. If a keystore lacks this method, credentials
   * are only kept in memory.
   */
  anonymousCredentials?(): Promise<Uint8Array | undefined>;
  /** Replaces the stored anonymous credentials. Implement it together with `anonymousCredentials`. */
  keepAnonymousCredentials?(encoded: Uint8Array): Promise<void>;
  /** Returns the secrets of the device's joint shards, at most 1 kB, which the caller erases; undefined if it has none. */
  jointSecrets?(): Promise<Uint8Array | undefined>;
  /**
   * Atomically replaces those secrets by a copy of `encoded`, or by none, and erases the previous ones. Implement it
   * together with `jointSecrets`.
   */
  keepJointSecrets?(encoded: Uint8Array | undefined): Promise<void>;
  /** Erases all keys except the identity key and `keys`. */
  keepOnly(keys: readonly DeviceKey[]): Promise<void>;
  /** Erases keys in memory. */
  close(): void;
}

/** The secret that a device receives at the factory. */
export type DeviceSecret =
  | { readonly kind: "key"; readonly privateKey: KeyObject }
  | { readonly kind: "pre-shared-key"; readonly preSharedKey: Uint8Array };

/**
 * scrypt with 16 MiB: five rounds with a smaller table are as expensive for an attacker as the server's settings, for
 * which a device may not have enough memory.
 */
export const DEVICE_KDF: KdfCost = { n: 1 << 14, r: 8, p: 5 };

const PURPOSE = {
  identity: "device identity",
  preSharedKey: "device pre-shared key",
  key: "device key",
  code: "device code",
  shardRoot: "device shard root",
  recipient: "device recipient key",
  credentials: "device anonymous credentials",
  joint: "device joint secrets",
} as const;
/** File name of the device's shard root in a delivery and a keystore. */
export const SHARD_ROOT_FILE = "shard-root.sealed";
export const IDENTITY_FILE = "identity.sealed";
export const PRE_SHARED_KEY_FILE = "psk.sealed";
const FILE = {
  seal: "seal.json",
  identity: IDENTITY_FILE,
  preSharedKey: PRE_SHARED_KEY_FILE,
  keys: "keys",
  code: "code.sealed",
  shardRoot: SHARD_ROOT_FILE,
  recipient: "recipient.sealed",
  credentials: "credentials.sealed",
  joint: "joint/secrets.sealed",
} as const;

/** A file of a delivery whose content is sealed. */
export interface SealedFile {
  readonly name: string;
  readonly content: Uint8Array;
}

/** The sealed keystore of a data folder, which also supports imports. */
export interface SealedKeystore extends DeviceKeystore {
  /** Imports a key, for example one from `openssl genpkey`. */
  add(privateKey: KeyObject): Promise<DeviceIdentity>;
  /** The private half of a key, for TLS software. @throws SwarmkeepError `key-missing` */
  privateKey(key: DeviceKey): Promise<KeyObject>;
}

export interface KeystoreOptions {
  readonly cost?: KdfCost;
  /** Root of the device's shards, 32 bytes, if it has one. */
  readonly shardRoot?: Uint8Array | undefined;
}

/**
 * Seals a new device's secret in its folder. @throws SwarmkeepError `wrong-passphrase`, and those of files
 * @example
 * ```ts
 * const created = await createDeviceStore(folder, provisioning, async (data) => {
 *   (await createSealedKeystore(data, passphrase, secret)).close();
 * });
 * const opened = await openSealedKeystore(created.folder, passphrase);
 * opened.identity.key; // => manifestKeyOf(secret)
 * await created.close();
 * ```
 */
export async function createSealedKeystore(
  folder: DataFolder,
  passphrase: string,
  secret: DeviceSecret,
  options: KeystoreOptions = {},
): Promise<SealedKeystore> {
  await writeKeystore(folder, passphrase, { ...options, secret });
  return openSealedKeystore(folder, passphrase);
}

export interface KeystoreContent extends KeystoreOptions {
  /** Undefined if the device's identity key is in the token. */
  readonly secret: DeviceSecret | undefined;
  readonly token?: KeyInToken | undefined;
  readonly code?: string | undefined;
}

/** Writes the files of a new keystore. */
export async function writeKeystore(
  folder: DataFolder,
  passphrase: string,
  { cost = DEVICE_KDF, shardRoot, secret, token, code }: KeystoreContent,
): Promise<void> {
  const sealer = await openSealer(folder.file(FILE.seal), passphrase, cost);
  // Preserve existing keys: a device that has lost its provisioning file looks like an interrupted creation.
  await keepPrevious(folder.path, [
    FILE.identity,
    FILE.preSharedKey,
    TOKEN_FILE,
    ...(shardRoot ? [FILE.shardRoot] : []),
  ]);
  if (secret !== undefined) await writeDelivery(sealer, (name) => folder.file(name), secret);
  if (token !== undefined) await rememberTokenKey(folder, token);
  if (code !== undefined) await sealer.write(folder.file(FILE.code), PURPOSE.code, Buffer.from(code));
  if (shardRoot !== undefined) await sealShardRoot(sealer, (name) => folder.file(name), shardRoot);
  sealer.wipe();
}

/**
 * Opens a device's passphrase-encrypted keystore.
 * @throws SwarmkeepError `wrong-passphrase`, `sealed-file-damaged`, `key-missing`, and those of files.
 * @example
 * ```ts
 * const opened = await openSealedKeystore(store.folder, passphrase);
 * opened.identity.key; // => provisioning.enrolment.key
 * ```
 */
export async function openSealedKeystore(folder: DataFolder, passphrase: string): Promise<SealedKeystore> {
  await expectFile(folder.file(FILE.seal));
  const sealer = await openSealer(folder.file(FILE.seal), passphrase);
  const tokenKey = await storedTokenKey(folder);
  const hasSecret = [FILE.identity, FILE.preSharedKey].some((name) => existsSync(folder.file(name)));
  const { identity, identityKey, preSharedKey }: OpenedSecret =
    tokenKey !== undefined && !hasSecret
      ? { identity: tokenKey }
      : opened(await unsealSecret(sealer, (name) => folder.file(name)));
  const pathOf = (key: DeviceKey): string => folder.file(...sealedKeyFile(key));

  const add = async (privateKey: KeyObject): Promise<DeviceIdentity> => {
    if (tokenKey !== undefined) throw keyInToken(tokenKey);
    const added = softwareIdentity(privateKey);
    const der = privateKey.export({ format: "der", type: "pkcs8" });
    await folder.folder(FILE.keys);
    await sealer.write(pathOf(added.key), PURPOSE.key, der);
    der.fill(0);
    failpoint("device.after-key");
    return added;
  };

  const privateKey = async (key: DeviceKey): Promise<KeyObject> => {
    if (tokenKey !== undefined && isSameKey(key, tokenKey.key)) throw keyInToken(tokenKey);
    if (identityKey !== undefined && isSameKey(key, identity.key)) return identityKey;
    const der = await sealer.readIfPresent(pathOf(key), PURPOSE.key);
    if (der === undefined) throw keyMissing(pathOf(key));
    return privateKeyOf(der);
  };

  return {
    identity,
    preSharedKey,
    add,
    privateKey,
    create: (type) => add(generateDeviceKey(type)),
    tokenKey,
    async code() {
      const code = await sealer.readIfPresent(folder.file(FILE.code), PURPOSE.code);
      return code && Buffer.from(code).toString();
    },
    keepCode: (code) =>
      code === undefined
        ? eraseFile(folder.file(FILE.code))
        : sealer.write(folder.file(FILE.code), PURPOSE.code, Buffer.from(code)),
    async find(key) {
      if (tokenKey !== undefined && isSameKey(key, tokenKey.key)) return tokenKey;
      return isSameKey(key, identity.key) ? identity : softwareIdentity(await privateKey(key));
    },
    shardRoot: () => sealer.readIfPresent(folder.file(FILE.shardRoot), PURPOSE.shardRoot),
    async keepShardRoot(root) {
      const known = await sealer.readIfPresent(folder.file(FILE.shardRoot), PURPOSE.shardRoot).catch(() => undefined);
      const isSame = known !== undefined && Buffer.compare(known, root) === 0;
      known?.fill(0);
      if (isSame) return;
      await keepPrevious(folder.path, [FILE.shardRoot], { isCopy: true });
      await sealShardRoot(sealer, (name) => folder.file(name), root);
    },
    async recipientKey() {
      if (identityKey !== undefined) return identityKey;
      const stored = await sealer.readIfPresent(folder.file(FILE.recipient), PURPOSE.recipient);
      const der = stored ?? generateDeviceKey(KEY_TYPE.p256).export({ format: "der", type: "pkcs8" });
      if (stored === undefined) await sealer.write(folder.file(FILE.recipient), PURPOSE.recipient, der);
      return privateKeyOf(der);
    },
    anonymousCredentials: () => sealer.readIfPresent(folder.file(FILE.credentials), PURPOSE.credentials),
    keepAnonymousCredentials: (encoded) => sealer.write(folder.file(FILE.credentials), PURPOSE.credentials, encoded),
    jointSecrets: () => sealer.readIfPresent(folder.file(FILE.joint), PURPOSE.joint),
    async keepJointSecrets(encoded) {
      if (encoded === undefined) return eraseFile(folder.file(FILE.joint));
      // A command that shares the folder with an agent does not keep the passphrase from changing.
      sealer.expectCurrent();
      await replaceErasing(folder.file(FILE.joint), sealer.seal(PURPOSE.joint, encoded));
    },
    async keepOnly(keys) {
      const kept = new Set(keys.map((key) => basename(pathOf(key))));
      const files = await readdir(await folder.folder(FILE.keys));
      for (const file of files.filter((name) => name.endsWith(".sealed") && !kept.has(name))) {
        await eraseFile(folder.file(FILE.keys, file));
      }
    },
    close() {
      preSharedKey?.fill(0);
      sealer.wipe();
    },
  };
}

/**
 * Reads the pre-shared key of a delivery or a keystore, which the caller erases; undefined if there is none.
 * @example
 * ```ts
 * const file = (name) => `${folder}/${name}`;
 * await readPreSharedKey(await openSealer(file("seal.json"), passphrase), file); // => undefined
 * ```
 */
export function readPreSharedKey(sealer: Sealer, file: (name: string) => string): Promise<Uint8Array | undefined> {
  return sealer.readIfPresent(file(FILE.preSharedKey), PURPOSE.preSharedKey);
}

interface OpenedSecret {
  readonly identity: DeviceIdentity;
  readonly identityKey?: KeyObject;
  readonly preSharedKey?: Uint8Array;
}

function opened(secret: DeviceSecret): OpenedSecret {
  if (secret.kind === "key") return { identity: softwareIdentity(secret.privateKey), identityKey: secret.privateKey };
  const identityKey = preSharedIdentityKey(secret.preSharedKey);
  return { identity: softwareIdentity(identityKey), identityKey, preSharedKey: secret.preSharedKey };
}

async function unsealSecret(sealer: Sealer, file: (name: string) => string): Promise<DeviceSecret> {
  const preSharedKey = await readPreSharedKey(sealer, file);
  if (preSharedKey !== undefined) return { kind: "pre-shared-key", preSharedKey };
  const der = await sealer.readIfPresent(file(FILE.identity), PURPOSE.identity);
  if (der === undefined) throw keyMissing(file(FILE.identity));
  return { kind: "key", privateKey: privateKeyOf(der) };
}

/**
 * Throws if the file is missing. Call it before `openSealer`, which would create a new seal file instead of failing.
 */
async function expectFile(path: string): Promise<void> {
  if ((await readIfPresent(path)) === undefined) throw keyMissing(path);
}

function privateKeyOf(der: Uint8Array): KeyObject {
  try {
    return createPrivateKey({ key: Buffer.from(der.buffer, der.byteOffset, der.length), format: "der", type: "pkcs8" });
  } finally {
    der.fill(0);
  }
}

function keyMissing(path: string): SwarmkeepError {
  return new SwarmkeepError(`the key in ${path} is missing`, {
    kind: "environment",
    code: "key-missing",
    advice: "Restore the file from a backup; without it the device has to be registered again.",
    details: { path },
  });
}

/** Returns the path, below the device's folder, of a key other than the identity key. */
export function sealedKeyFile(key: DeviceKey): readonly [string, string] {
  return [FILE.keys, `${bytesToHex(sha256(Uint8Array.of(key.type, ...key.bytes)).subarray(0, 16))}.sealed`];
}

/**
 * Writes the secret part of a delivery beside the provisioning file: `seal.json` and the sealed secret in `folder`,
 * under a passphrase known to the device's owner. A sealer can be used for many devices if each folder gets a copy of
 * `seal.json`.
 * @param sealer result of `openSealer(join(folder, "seal.json"), passphrase, DEVICE_KDF)`
 * @example
 * ```ts
 * const file = (name) => `${folder}/${name}`;
 * await writeDelivery(await openSealer(file("seal.json"), passphrase), file, secret);
 * (await readDelivery(file, passphrase)).kind; // => "key"
 * ```
 */
export function writeDelivery(sealer: Sealer, file: (name: string) => string, secret: DeviceSecret): Promise<void> {
  const { name, content } = deliveryFile(sealer, secret);
  return writeAtomically(file(name), content);
}

/**
 * Returns the file that `writeDelivery` writes, for callers that write those of many devices together.
 * @throws SwarmkeepError `unsupported-key`
 * @example
 * ```ts
 * deliveryFile(await openSealer(`${folder}/seal.json`, passphrase), secret).name; // => "identity.sealed"
 * ```
 */
export function deliveryFile(sealer: Sealer, secret: DeviceSecret): SealedFile {
  if (secret.kind === "pre-shared-key") {
    const { preSharedKey } = secret;
    if (preSharedKey.length !== PRE_SHARED_KEY_LENGTH) {
      throw new SwarmkeepError(`a pre-shared key has ${PRE_SHARED_KEY_LENGTH} bytes, not ${preSharedKey.length}`, {
        kind: "usage",
        code: "unsupported-key",
        advice: `Generate one with \`openssl rand ${PRE_SHARED_KEY_LENGTH}\`.`,
      });
    }
    return { name: FILE.preSharedKey, content: sealer.seal(PURPOSE.preSharedKey, preSharedKey) };
  }
  const der = secret.privateKey.export({ format: "der", type: "pkcs8" });
  try {
    return { name: FILE.identity, content: sealer.seal(PURPOSE.identity, der) };
  } finally {
    der.fill(0);
  }
}

/**
 * Seals the root of a device's shards beside its secret, or in a folder that has only `seal.json`.
 * @example
 * ```ts
 * const file = (name) => `${folder}/${name}`;
 * await sealShardRoot(await openSealer(file("seal.json"), passphrase), file, new Uint8Array(32).fill(7));
 * (await readShardRoot(file, passphrase)).length; // => 32
 * ```
 */
export function sealShardRoot(sealer: Sealer, file: (name: string) => string, root: Uint8Array): Promise<void> {
  const { name, content } = shardRootFile(sealer, root);
  return writeAtomically(file(name), content);
}

/**
 * Returns the file that `sealShardRoot` writes.
 * @example
 * ```ts
 * const sealer = await openSealer(`${folder}/seal.json`, passphrase);
 * shardRootFile(sealer, new Uint8Array(32).fill(7)).name; // => "shard-root.sealed"
 * ```
 */
export function shardRootFile(sealer: Sealer, root: Uint8Array): SealedFile {
  return { name: FILE.shardRoot, content: sealer.seal(PURPOSE.shardRoot, root) };
}

/**
 * Reads the shard root of a delivery, which the caller erases; undefined if there is none. @throws SwarmkeepError
 * `wrong-passphrase`
 * @example
 * ```ts
 * await readShardRoot((name) => `${folder}/${name}`, passphrase); // => undefined
 * ```
 */
export async function readShardRoot(
  file: (name: string) => string,
  passphrase: string,
): Promise<Uint8Array | undefined> {
  if ((await readIfPresent(file(FILE.shardRoot))) === undefined) return undefined;
  await expectFile(file(FILE.seal));
  const sealer = await openSealer(file(FILE.seal), passphrase);
  try {
    return await sealer.read(file(FILE.shardRoot), PURPOSE.shardRoot);
  } finally {
    sealer.wipe();
  }
}

/**
 * Reads the result of `writeDelivery`. @throws SwarmkeepError `wrong-passphrase`, `sealed-file-damaged`, `key-missing`
 * @example
 * ```ts
 * await readDelivery((name) => `${folder}/${name}`, passphrase); // throws "key-missing"
 * ```
 */
export async function readDelivery(file: (name: string) => string, passphrase: string): Promise<DeviceSecret> {
  await expectFile(file(FILE.seal));
  const sealer = await openSealer(file(FILE.seal), passphrase);
  try {
    return await unsealSecret(sealer, file);
  } finally {
    sealer.wipe();
  }
}

/**
 * The public key for the manifest that belongs to a secret.
 * @example
 * ```ts
 * manifestKeyOf(secret); // => provisioning.enrolment.key
 * ```
 */
export function manifestKeyOf(secret: DeviceSecret): DeviceKey {
  return opened(secret).identity.key;
}
