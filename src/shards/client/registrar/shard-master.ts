/**
 * The master of a registrar's shards, from which all roots, chains and key streams are derived
 * (docs/protocol/shards.md, section 1). It is generated in a sealed file of the registrar's folder, or inside
 * a PKCS#11 token, which it never leaves; the folder then records where it is:
 *
 * ```
 * shards/master.sealed   the master
 * shards/token.json      or its PKCS#11 module, token and label, with a fingerprint that detects a wrong key
 * ```
 */
import { randomBytes } from "node:crypto";
import { basename, dirname } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { eraseFile, readIfPresent, replaceErasing, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { keepPrevious } from "../../../base/runtime/key-material.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { readPin } from "../../../base/runtime/passphrase.js";
import { type TokenKeyLocation, createTokenKey, openTokenKey } from "../../../base/runtime/pkcs11.js";
import { hmac, unerased, wipe } from "../../../base/runtime/kdf.js";
import { KEY_LENGTH, type KeySource, masterName } from "../../keys/derivation.js";
import type { RegistrarFolder } from "../../../fleet/registrar-folder.js";
import { formatTokenFile, parseTokenFile } from "../../../committee/client/token-file.js";

const PURPOSE = "shard master";

function pathOf({ folder }: RegistrarFolder): string {
  return folder.file("shards", "master.sealed");
}

function tokenPathOf({ folder }: RegistrarFolder): string {
  return folder.file("shards", "token.json");
}

/** Creates the master in a sealed file. @throws SwarmkeepError `shard-master-exists` */
export async function createMaster(registrar: RegistrarFolder): Promise<void> {
  await expectNone(registrar);
  const master = randomBytes(KEY_LENGTH);
  try {
    await registrar.sealer.write(pathOf(registrar), PURPOSE, master);
  } finally {
    wipe(master);
  }
}

/**
 * Creates the master inside a PKCS#11 token. If the token already has a key with that label that it generated itself,
 * that key is used, as is needed after an interruption or the loss of the folder.
 * @returns whether it was created
 * @throws SwarmkeepError `shard-master-exists`, and errors from the token
 */
export async function createTokenMaster(
  registrar: RegistrarFolder,
  place: TokenKeyLocation,
  pin: string,
): Promise<boolean> {
  await expectNone(registrar);
  const isNew = await createTokenKey(place, pin);
  const source = await openTokenKey(place, pin);
  try {
    const name = await nameOf(source);
    await writeAtomically(tokenPathOf(registrar), formatTokenFile({ place, name }));
  } finally {
    source.close();
  }
  return isNew;
}

/** Returns a label that no key in the token has yet. */
export function freshLabel({ address }: Pick<RegistrarFolder, "address">): string {
  return `swarmkeep shards ${address} ${bytesToHex(randomBytes(4))}`;
}

/** A new master that is not in force yet. */
export interface DraftMaster {
  readonly source: KeySource;
  /** @param options `keepsPrevious`: copies the old master's files to a subfolder, in case it turns up again */
  commit(options: { readonly keepsPrevious: boolean }): Promise<void>;
}

/**
 * Generates the successor of the master.
 * @param given its place in a token; by default in the token of the present master, if any
 * @throws SwarmkeepError `token-key-exists`, and errors from the token
 */
export async function draftMaster(
  registrar: RegistrarFolder,
  given: TokenKeyLocation | undefined,
  pin: () => Promise<string>,
): Promise<DraftMaster> {
  const [path, tokenPath] = [pathOf(registrar), tokenPathOf(registrar)];
  const draft = (source: KeySource, write: () => Promise<void>): DraftMaster => ({
    source,
    async commit({ keepsPrevious }) {
      if (keepsPrevious) await keepPrevious(dirname(path), [basename(path), basename(tokenPath)], { isCopy: true });
      await write();
    },
  });
  const present = await readIfPresent(tokenPath, 16_384);
  const place = given ?? (present && { ...parseTokenFile(present, tokenPath).place, key: freshLabel(registrar) });
  if (place === undefined) {
    const master = randomBytes(KEY_LENGTH);
    return draft(inMemory(master), () => replaceErasing(path, registrar.sealer.seal(PURPOSE, master)));
  }
  const entered = await pin();
  if (!(await createTokenKey(place, entered))) {
    throw new SwarmkeepError(`the token ${place.token} already has a key with the label ${JSON.stringify(place.key)}`, {
      kind: "usage",
      code: "token-key-exists",
      advice: "Give another --key-label, or none: a new master needs a new key.",
      details: { ...place },
    });
  }
  const source = await openTokenKey(place, entered);
  return draft(source, async () => {
    await writeAtomically(tokenPath, formatTokenFile({ place, name: await nameOf(source) }));
    // A sealed file takes precedence over the token for as long as it exists.
    await eraseFile(path);
  });
}

function inMemory(master: Uint8Array): KeySource {
  return { mac: (message) => hmac(unerased(master), message), close: () => wipe(master) };
}

async function nameOf(source: KeySource): Promise<string> {
  return bytesToHex(await masterName(source));
}

async function expectNone(registrar: RegistrarFolder): Promise<void> {
  await registrar.folder.folder("shards");
  for (const path of [pathOf(registrar), tokenPathOf(registrar)]) {
    if ((await readIfPresent(path)) === undefined) continue;
    throw new SwarmkeepError("this registrar already has a master secret for shards", {
      kind: "usage",
      code: "shard-master-exists",
      advice: "Continue to use it, or run `swarmkeep shards replace-master`.",
      details: { path },
    });
  }
}

/**
 * Returns the master; undefined if there is none. Closing it erases it, or ends the session with the token.
 * @param pin called if the master is in a token
 * @throws SwarmkeepError `sealed-file-damaged`, `folder-damaged`, `wrong-master`, and errors from the token
 */
export async function findMaster(
  registrar: RegistrarFolder,
  pin: () => Promise<string> = readPin,
): Promise<KeySource | undefined> {
  const master = await registrar.sealer.readIfPresent(pathOf(registrar), PURPOSE);
  if (master !== undefined) return inMemory(master);
  const content = await readIfPresent(tokenPathOf(registrar), 16_384);
  if (content === undefined) return undefined;
  const { name, place } = parseTokenFile(content, tokenPathOf(registrar));
  const source = await openTokenKey(place, await pin());
  if ((await nameOf(source)) === name) return source;
  source.close();
  throw new SwarmkeepError(`the key ${place.key} in the token ${place.token} is not this registrar's master`, {
    kind: "environment",
    code: "wrong-master",
    advice:
      "Connect the token with the original master. If that is lost, run `swarmkeep shards replace-master --lost`.",
    details: { ...place },
  });
}

export interface Master extends KeySource {
  /** Changes to the folder's present master, if another process has replaced it. */
  refresh(): Promise<void>;
}

/**
 * Returns the master, which must exist.
 * @throws SwarmkeepError `no-shard-master`, and errors from `findMaster`
 */
export async function openMaster(registrar: RegistrarFolder, pin?: () => Promise<string>): Promise<Master> {
  const readFile = async (): Promise<Buffer> =>
    Buffer.from((await readIfPresent(pathOf(registrar))) ?? (await readIfPresent(tokenPathOf(registrar))) ?? []);
  let opened = await readFile();
  let source = await requireMaster(registrar, pin);
  const refreshes = new WorkQueue();
  return {
    mac: (message) => source.mac(message),
    close: () => source.close(),
    refresh: () =>
      refreshes.run(async () => {
        const [stored, previous] = [await readFile(), source];
        if (stored.equals(opened)) return;
        [source, opened] = [await requireMaster(registrar, pin), stored];
        await previous.close();
      }),
  };
}

async function requireMaster(registrar: RegistrarFolder, pin?: () => Promise<string>): Promise<KeySource> {
  const master = await findMaster(registrar, pin);
  if (master !== undefined) return master;
  throw new SwarmkeepError("this registrar has no master secret for shards yet", {
    kind: "usage",
    code: "no-shard-master",
    advice:
      "Joint shards need none: run `swarmkeep shards generate --fleet NUMBER --owner KEY`. For keys that this registrar generates and knows, create one with `swarmkeep shards init`.",
    details: { path: pathOf(registrar) },
  });
}
