/**
 * The data folder of a registrar (a tenant, or its factory):
 *
 * ```
 * mesh.json        the mesh in which it registers devices
 * account.json     its account, a Web3 keystore, to which grants are given
 * token.json       or: the PKCS#11 token with the account's key, and its address (token-file.ts)
 * custody.json     or: the place of that key in custody (custody-link.ts)
 * initial-grant.json  its request for a grant in the genesis, if it was created before the mesh
 * seal.json        salt of the sealing key
 * restored.json    the time of the last restore, or of the copy from another folder
 * batches/NAME/    a batch of devices (batch-folder.ts)
 * profiles/        the profile that each fleet was last seen to have (profiles/noted-profile.ts)
 * shards/          the generator of shards (src/shards/client/registrar/shard-folder.ts)
 * requests/        requests with an idempotency key, under locks of their own (src/registrar/idempotency)
 * locks/           the turn to send a transaction of the account; in `revocations`, that to revoke, hold or release
 * tokens/          the hashes and rights of the API's tokens (src/registrar/http/tokens.ts)
 * audit/           the audit record, with a lock of its own (src/registrar/audit/store.ts)
 * ```
 *
 * The folder's lock covers batches and the master. The shards of each fleet have a lock of their own, and the other
 * files never change, so commands that need no more than these run beside all others.
 */
import { cp, readdir } from "node:fs/promises";
import { join, sep } from "node:path";

import { Wallet, getAddress } from "ethers";

import * as v from "../base/encoding/schema.js";
import type { Account } from "../ledger/account.js";
import { DigestSigner } from "../ledger/digest-signer.js";
import { readAccountKeystore, writeAccountKeystore } from "../base/runtime/account-keystore.js";
import { PUBLIC_FILE, readIfPresent, syncPath, writeAtomically } from "../base/runtime/atomic-file.js";
import {
  type DataFolder,
  hasDataFolder,
  markAsRestored,
  openDataFolder,
  openSharedFolder,
} from "../base/runtime/data-folder.js";
import { SwarmkeepError, fileError, systemCode } from "../base/runtime/errors.js";
import { type MeshFile, readMeshFile, writeMeshFile } from "../base/runtime/mesh-file.js";
import { readPin } from "../base/runtime/passphrase.js";
import { type TokenKeyLocation, createTokenSigner } from "../base/runtime/pkcs11.js";
import { type KdfCost, STRONG_KDF, type Sealer, openSealer } from "../base/runtime/sealed-file.js";
import { openTokenAccount } from "../base/runtime/token-account.js";
import {
  type Custody,
  type CustodyKeyLocation,
  linkToCustody,
  readCustodyLink,
} from "../committee/client/custody-link.js";
import { type TokenFile, formatTokenFile, parseTokenFile } from "../committee/client/token-file.js";
import { removeUnfinishedBatches } from "./batch-folder.js";
import { COMPROMISED_FOLDER } from "./former-ca/compromised-keys.js";

export const REGISTRAR_ROLE = "registrar";
export const INITIAL_GRANT_FILE = "initial-grant.json";
export const REQUESTS_FOLDER = "requests";
const FILE = {
  seal: "seal.json",
  account: "account.json",
  token: "token.json",
  custody: "custody.json",
  mesh: "mesh.json",
} as const;
const KEYSTORE = v.object({ address: v.text("an address", /^(0x)?[0-9a-f]{40}$/) });

export interface RegistrarFolder {
  readonly folder: DataFolder;
  readonly mesh: MeshFile;
  readonly address: string;
  /** Signs for the account. */
  readonly wallet: Account;
  /** Folder of the lock that serialises the account's transactions across processes. */
  readonly turns: string;
  /** The folder of the payments that no command has reported yet. */
  readonly payments: string;
  readonly sealer: Sealer;
  close(): Promise<void>;
}

/** Returns the folder that contains the registrar's batches. */
export function batchesFolder({ folder }: Pick<RegistrarFolder, "folder">): string {
  return folder.file("batches");
}

/** A token in which the account's key is generated, and which it never leaves. */
export interface AccountToken {
  readonly place: TokenKeyLocation;
  readonly pin: string;
  /** Whether to use an existing key with that label; otherwise it is an error. */
  readonly mayExist: boolean;
}

/** An existing key in custody. */
export interface AccountInCustody {
  readonly custody: Custody;
  readonly place: CustodyKeyLocation;
}

/**
 * Creates the folder and an account, in a keystore or in the given place. @throws SwarmkeepError `registrar-exists`,
 * `token-key-exists`, and those of data folders and tokens
 */
export async function createRegistrarFolder(
  path: string,
  passphrase: string,
  mesh: MeshFile,
  cost: KdfCost = STRONG_KDF,
  kept?: AccountToken | AccountInCustody,
): Promise<RegistrarFolder> {
  const folder = await openDataFolder(path, REGISTRAR_ROLE, isUnderFolderLock);
  try {
    const { sealer, pin, custody } = await createAccount(folder, passphrase, mesh, cost, kept);
    return await opened(folder, passphrase, sealer, pin, custody);
  } catch (error) {
    await folder.close();
    throw error;
  }
}

/**
 * Creates the folder for a mesh that is not founded yet, with the grant that its genesis is asked to contain. It can be
 * opened once mesh.json is saved in it. @throws the errors of `createRegistrarFolder`
 */
export async function prepareRegistrarFolder(
  path: string,
  passphrase: string,
  grant: { readonly scopes: readonly string[]; readonly indexes: number; readonly expiry: number },
  cost: KdfCost,
  kept?: AccountToken | AccountInCustody,
): Promise<{ readonly folder: string; readonly account: string; readonly initialGrant: string }> {
  const folder = await openDataFolder(path, REGISTRAR_ROLE, isUnderFolderLock);
  try {
    // Running the command again reuses the account and only rewrites the grant request.
    const isRepeated = (await hasAccount(folder)) && (await readIfPresent(folder.file(FILE.mesh))) === undefined;
    if (!isRepeated) (await createAccount(folder, passphrase, undefined, cost, kept)).sealer.wipe();
    const { pin, custody } = accessTo(kept);
    const { wallet, close } = await openAccount(folder, passphrase, pin, custody);
    close();
    const [account, initialGrant] = [wallet.address, folder.file(INITIAL_GRANT_FILE)];
    await writeAtomically(initialGrant, `${JSON.stringify({ account, ...grant }, undefined, 2)}\n`, PUBLIC_FILE);
    return { folder: folder.path, account, initialGrant };
  } finally {
    await folder.close();
  }
}

/** Creates the account of a folder that gets its mesh.json later. @throws the errors of `createRegistrarFolder` */
export async function createRegistrarAccount(path: string, passphrase: string, cost: KdfCost): Promise<void> {
  const folder = await openDataFolder(path, REGISTRAR_ROLE, isUnderFolderLock);
  try {
    (await createAccount(folder, passphrase, undefined, cost, undefined)).sealer.wipe();
  } finally {
    await folder.close();
  }
}

/** Returns the address in a folder's keystore, without the passphrase. @throws SwarmkeepError `folder-damaged` */
export async function keystoreAddress(path: string): Promise<string | undefined> {
  const file = join(path, FILE.account);
  const content = await readIfPresent(file);
  return content && getAddress(v.readJson(KEYSTORE, content, v.damagedFile(file)).address);
}

const COPIED = ["batches", "profiles", "shards", COMPROMISED_FOLDER];

/**
 * Copies the batches, profiles and shards of another registrar's folder into a new one, without its account. An interrupted copy
 * can be repeated.
 * @param passphrase of both: the sealed files are copied as they are
 * @throws SwarmkeepError `no-registrar`, `wrong-passphrase`, `registrar-exists`, and file errors
 */
export async function copyRegistrarFolder(from: string, path: string, passphrase: string): Promise<void> {
  const seal = await readIfPresent(join(from, FILE.seal));
  if (seal === undefined || !(await hasDataFolder(from))) throw noRegistrar(from);
  const source = await openSharedFolder(from, REGISTRAR_ROLE);
  (await openSealer(source.file(FILE.seal), passphrase)).wipe();
  const folder = await openDataFolder(path, REGISTRAR_ROLE, isUnderFolderLock);
  try {
    const own = (await readIfPresent(folder.file(FILE.seal))) ?? seal;
    if ((await hasAccount(folder)) || Buffer.compare(own, seal) !== 0) throw registrarExists(folder);
    await writeAtomically(folder.file(FILE.seal), seal);
    // Like a backup, the copy misses the versions and delegated keys that the original creates until the transfer.
    await markAsRestored(folder.path, Math.floor(Date.now() / 1_000));
    for (const name of COPIED) {
      const filter = (one: string): boolean => one !== source.file("shards", "locks");
      await cp(source.file(name), folder.file(name), { recursive: true, filter }).catch((error: unknown) => {
        if (systemCode(error) !== "ENOENT" || (error as { path?: string }).path !== source.file(name)) {
          throw fileError(folder.file(name), error);
        }
      });
    }
    // The account that is created next marks the copy as complete, also after a power cut.
    for (const name of await readdir(folder.path, { recursive: true })) {
      if (COPIED.some((top) => name.split(sep)[0] === top)) await syncPath(folder.file(name));
    }
  } finally {
    await folder.close();
  }
}

function registrarExists({ path }: DataFolder): SwarmkeepError {
  return new SwarmkeepError(`${path} already contains a registrar's account`, {
    kind: "usage",
    code: "registrar-exists",
    advice: "Choose another folder with --data; keys are never overwritten.",
    details: { path },
  });
}

function accessTo(kept: AccountToken | AccountInCustody | undefined) {
  return {
    pin: async (): Promise<string> => (kept && "pin" in kept ? kept.pin : readPin()),
    custody: kept && "custody" in kept ? kept.custody : undefined,
  };
}

async function createAccount(
  folder: DataFolder,
  passphrase: string,
  mesh: MeshFile | undefined,
  cost: KdfCost,
  kept: AccountToken | AccountInCustody | undefined,
) {
  if (await hasAccount(folder)) throw registrarExists(folder);
  const [token, linked] = kept && "custody" in kept ? [undefined, kept] : [kept, undefined];
  const made = token && (await madeInToken(token));
  const key = await linked?.custody(linked.place, "secp256k1");
  const sealer = await openSealer(folder.file(FILE.seal), passphrase, cost);
  if (mesh !== undefined) await writeMeshFile(folder.file(FILE.mesh), mesh);
  if (linked && key) await linkToCustody(folder.file(FILE.custody), linked.place, key);
  else if (made === undefined) {
    await writeAccountKeystore(folder.file(FILE.account), passphrase, Wallet.createRandom(), cost);
  } else await writeAtomically(folder.file(FILE.token), formatTokenFile(made));
  return { sealer, ...accessTo(kept) };
}

/**
 * @param pin called if the account's key is in a token
 * @throws SwarmkeepError `no-registrar`, `wrong-passphrase`, `folder-locked`, `wrong-account`, and those of data
 *   folders and tokens
 */
export async function openRegistrarFolder(
  path: string,
  passphrase: string,
  pin: () => Promise<string> = readPin,
  custody?: Custody,
): Promise<RegistrarFolder> {
  const folder = await lockRegistrarFolder(path);
  try {
    if (!(await hasAccount(folder))) throw noRegistrar(path);
    return await opened(folder, passphrase, await openSealer(folder.file(FILE.seal), passphrase), pin, custody);
  } catch (error) {
    await folder.close();
    throw error;
  }
}

/**
 * Takes the folder's lock, and removes what a killed process has left unfinished.
 * @param sweeps whether to search for temporary files too
 * @throws SwarmkeepError `no-registrar`, `folder-locked`, and those of data folders
 */
export async function lockRegistrarFolder(path: string, sweeps = true): Promise<DataFolder> {
  if (!(await hasDataFolder(path))) throw noRegistrar(path);
  const folder = await openDataFolder(path, REGISTRAR_ROLE, sweeps ? isUnderFolderLock : () => false);
  try {
    await removeUnfinishedBatches(batchesFolder({ folder }));
    return folder;
  } catch (error) {
    await folder.close();
    throw error;
  }
}

/**
 * Opens the folder without its lock: the caller changes no batch and creates no master.
 * @throws the errors of `openRegistrarFolder`, except `folder-locked`
 */
export async function openSharedRegistrar(
  path: string,
  passphrase: string,
  pin: () => Promise<string> = readPin,
  custody?: Custody,
): Promise<RegistrarFolder> {
  const folder = await openPublicFolder(path);
  if (!(await hasAccount(folder))) throw noRegistrar(path);
  return opened(folder, passphrase, await openSealer(folder.file(FILE.seal), passphrase), pin, custody);
}

/** Opens the folder without its lock and its passphrase, for files that are not sealed. @throws SwarmkeepError `no-registrar` */
export async function openPublicFolder(path: string): Promise<DataFolder> {
  if (!(await hasDataFolder(path))) throw noRegistrar(path);
  return openSharedFolder(path, REGISTRAR_ROLE);
}

/** The folder of `KeptTallies`. */
export const TALLIES_FOLDER = "tallies";

function isUnderFolderLock([first, second = ""]: readonly string[]): boolean {
  if (first !== "shards")
    return ![
      "locks",
      "spending",
      "payments",
      "audit",
      "tokens",
      TALLIES_FOLDER,
      REQUESTS_FOLDER,
      COMPROMISED_FOLDER,
    ].includes(first ?? "");
  return second !== "locks" && fleetOfFile(second) === undefined;
}

/**
 * Parses the fleet number from a file name in `shards`, such as `7-0-3` or `chain-7-0.sealed`, or its temporary name.
 */
export function fleetOfFile(name: string): number | undefined {
  const fleet = /^\.?(?:[a-z]+-)*(\d+)[-.]/.exec(name)?.[1];
  return fleet === undefined ? undefined : Number(fleet);
}

async function hasAccount(folder: DataFolder): Promise<boolean> {
  const files = [FILE.account, FILE.token, FILE.custody].map((name) => readIfPresent(folder.file(name)));
  return (await Promise.all(files)).some((content) => content !== undefined);
}

async function madeInToken({ place, pin, mayExist }: AccountToken): Promise<TokenFile> {
  if (!(await createTokenSigner(place, pin)) && !mayExist) {
    throw new SwarmkeepError(`the token ${place.token} already has a key with the label ${JSON.stringify(place.key)}`, {
      kind: "usage",
      code: "token-key-exists",
      advice: "Use --key-label with this label to use that account again, or with another one for a new account.",
      details: { ...place },
    });
  }
  const { wallet, close } = await openTokenAccount(place, pin);
  close();
  return { place, name: wallet.address };
}

async function openAccount(
  folder: DataFolder,
  passphrase: string,
  pin: () => Promise<string>,
  custody: Custody | undefined,
): Promise<{ readonly wallet: Account; close(): void }> {
  const inCustody = await readCustodyLink(folder.file(FILE.custody), "secp256k1", custody);
  if (inCustody !== undefined) return { wallet: new DigestSigner(inCustody), close: () => undefined };
  const path = folder.file(FILE.token);
  const content = await readIfPresent(path, 16_384);
  if (content === undefined) {
    const { privateKey } = await readAccountKeystore(folder.file(FILE.account), passphrase);
    return { wallet: new Wallet(privateKey), close: () => undefined };
  }
  const { place, name } = parseTokenFile(content, path);
  const account = await openTokenAccount(place, await pin());
  if (account.wallet.address === name) return account;
  account.close();
  throw new SwarmkeepError(
    `the key ${place.key} in the token ${place.token} belongs to ${account.wallet.address}, not to ${name}`,
    {
      kind: "environment",
      code: "wrong-account",
      advice: "Connect the token with the original account, to which the fleets are registered.",
      details: { ...place, address: name },
    },
  );
}

async function opened(
  folder: DataFolder,
  passphrase: string,
  sealer: Sealer,
  pin: () => Promise<string>,
  custody: Custody | undefined,
): Promise<RegistrarFolder> {
  if ((await readIfPresent(folder.file(FILE.mesh))) === undefined) {
    sealer.wipe();
    throw new SwarmkeepError(`the registrar in ${folder.path} has no mesh file yet`, {
      kind: "usage",
      code: "no-mesh-file",
      advice: "Save the mesh.json of the founder in this folder.",
      details: { path: folder.path },
    });
  }
  const mesh = await readMeshFile(folder.file(FILE.mesh));
  const { wallet, close } = await openAccount(folder, passphrase, pin, custody).catch((error: unknown) => {
    sealer.wipe();
    throw error;
  });
  return {
    folder,
    mesh,
    address: wallet.address,
    wallet,
    turns: folder.file("locks"),
    payments: folder.file("payments"),
    sealer,
    async close() {
      close();
      sealer.wipe();
      await folder.close();
    },
  };
}

function noRegistrar(path: string): SwarmkeepError {
  return new SwarmkeepError(`there is no registrar's account in ${path}`, {
    kind: "usage",
    code: "no-registrar",
    advice: "Run `swarmkeep fleet init` first, or select its folder with --data.",
    details: { path },
  });
}
