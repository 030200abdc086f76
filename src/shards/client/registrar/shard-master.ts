/**
 * The master of a registrar's shards, from which all roots, chains and key streams are derived
 * (docs/protocol/shards.md, section 1). It is generated once, in a sealed file of the registrar's folder, or inside
 * a PKCS#11 token, which it never leaves; the folder then records where it is:
 *
 * ```
 * shards/master.sealed   the master
 * shards/token.json      or its PKCS#11 module, token and label, with a fingerprint that detects a wrong key
 * ```
 */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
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
      advice: "Continue to use it: deployed devices could not use another master.",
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
  if (master !== undefined) return { mac: (message) => hmac(unerased(master), message), close: () => wipe(master) };
  const content = await readIfPresent(tokenPathOf(registrar), 16_384);
  if (content === undefined) return undefined;
  const { name, place } = parseTokenFile(content, tokenPathOf(registrar));
  const source = await openTokenKey(place, await pin());
  if ((await nameOf(source)) === name) return source;
  source.close();
  throw new SwarmkeepError(`the key ${place.key} in the token ${place.token} is not this registrar's master`, {
    kind: "environment",
    code: "wrong-master",
    advice: "Connect the token with the original master: devices cannot use keys of another one.",
    details: { ...place },
  });
}

/**
 * Returns the master, which must exist.
 * @throws SwarmkeepError `no-shard-master`, and errors from `findMaster`
 */
export async function openMaster(registrar: RegistrarFolder, pin?: () => Promise<string>): Promise<KeySource> {
  const master = await findMaster(registrar, pin);
  if (master !== undefined) return master;
  throw new SwarmkeepError("this registrar has no master secret for shards yet", {
    kind: "usage",
    code: "no-shard-master",
    advice: "Create one with `swarmkeep shards init`.",
    details: { path: pathOf(registrar) },
  });
}
