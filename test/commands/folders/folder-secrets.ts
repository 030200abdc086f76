/** The secrets of a data folder, found with its passphrase. */
import { KeyObject, createPrivateKey } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { expect } from "chai";
import { getBytes } from "ethers";

import { readAccountKeystore } from "../../../src/base/runtime/account-keystore.js";
import { readBlsKeystore } from "../../../src/base/runtime/bls-keystore.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { type Sealer, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { openNodeFolder } from "../../../src/chain/node-folder.js";
import { rolesWithin } from "../../../src/commands/folders/nested.js";
import { decodeState } from "../../../src/committee/core/ceremony/state.js";
import { readRecoveryFile } from "../../../src/custody/client/recovery-files.js";
import { ShareVault } from "../../../src/custody/node/share-vault.js";
import type { Secret } from "../../secrets.js";
import { filesOf } from "./roles.js";

const SEALED = /^\{"version":1,"purpose":("[^"]*")/;
const KEYSTORE = /"crypto"\s*:\s*\{/i;

/** Reads the secrets of the files that the product stores unencrypted. */
const PLAIN: readonly (readonly [RegExp, (text: string, path: string) => Secret[] | Promise<Secret[]>])[] = [
  [/passphrase$/, (text) => [text.trim()]],
  [/vault-tokens$/, (text) => text.trim().split("\n")],
  [/acme-credential\.json$/, (text) => [Buffer.from(JSON.parse(text).hmacKey, "base64url")]],
  [/ready\.txt$/, (text) => text.trim().split(" ").slice(-1)],
  [/(nodekey|jwtsecret)$/, (text) => [Buffer.from(text.replace("0x", ""), "hex")]],
  [/tls\.key$/, (text) => [createPrivateKey(text)]],
  [/swarm\.key$/, (text) => [Buffer.from(text.trim().slice(-64), "hex")]],
  [/\.recovery$/, async (_, path) => [(await readRecoveryFile(path)).identity.key]],
  [
    /chain\/keys\.json$/,
    async (_, path) => {
      const { secrets, tls } = await openNodeFolder(join(path, "..", ".."));
      return [...Object.values(secrets), tls.key];
    },
  ],
];

/** Returns every key, share and token of a folder and of the folders inside it, and the content of each sealed file. */
export async function secretsOf(
  root: string,
  passphrase: string,
  isWanted: (path: string) => boolean = () => true,
): Promise<Secret[]> {
  const sealers = new Map<string, Promise<Sealer>>();
  const sealerAt = async (folder: string): Promise<Sealer> => {
    const path = ["seal.json", "kdf.json"].map((name) => join(folder, name)).find((one) => existsSync(one));
    if (path === undefined) return folder === root ? expect.fail("no salt") : sealerAt(dirname(folder));
    const header = await readFile(path, "utf8");
    if (!sealers.has(header)) sealers.set(header, openSealer(path, passphrase));
    return sealers.get(header) as Promise<Sealer>;
  };
  const secrets: Secret[] = [];
  for (const name of Object.keys(await filesOf(root)).filter(isWanted)) {
    // The passphrase does not open a spare root key.
    if (name.includes("spare-root/")) continue;
    const path = join(root, name);
    const text = await readFile(path, "latin1");
    const purpose = SEALED.exec(text)?.[1];
    if (purpose !== undefined) {
      const content = await (await sealerAt(dirname(path))).read(path, JSON.parse(purpose));
      secrets.push(...partsOf(purpose, content));
    } else if (KEYSTORE.test(text) && basename(path) === "identity.json") {
      secrets.push((await readBlsKeystore(path, passphrase)).secretKey);
    } else if (KEYSTORE.test(text)) {
      secrets.push(getBytes((await readAccountKeystore(path, passphrase)).privateKey));
    } else secrets.push(...((await PLAIN.find(([pattern]) => pattern.test(name))?.[1](text, path)) ?? []));
  }
  for (const [inner, role] of await rolesWithin(root)) {
    const keys = join(inner, "custody", "keys");
    if (!existsSync(join(root, keys)) || !isWanted(keys)) continue;
    const folder = await openDataFolder(join(root, inner), role);
    const vault = await ShareVault.open(folder, await sealerAt(folder.path));
    for (const id of await vault.keys()) {
      const shares = (await vault.key(id))?.versions.flatMap((version) => [...version.shares.values()]) ?? [];
      secrets.push(...shares.flatMap(({ g1, ed25519 }) => [g1, ed25519]).filter((share) => share.some(Boolean)));
    }
    await folder.close();
  }
  return secrets;
}

/** Returns all that the passphrase opens in a folder, as one text to search. */
export async function unsealedOf(root: string, passphrase: string): Promise<Buffer> {
  const bytesOf = (secret: Secret): Buffer =>
    secret instanceof KeyObject ? secret.export({ format: "der", type: "pkcs8" }) : Buffer.from(secret);
  return Buffer.concat((await secretsOf(root, passphrase)).map(bytesOf));
}

/** Short contents are keys, or end with one. Longer ones have public parts too, and are searched for as a whole. */
function partsOf(purpose: string, content: Uint8Array): Secret[] {
  const held = purpose.startsWith('"ceremony ') ? decodeState(content).held?.shares : undefined;
  if (held !== undefined) return [held.g1, held.ed25519];
  // Once its version is generated, a chain of shards is only that version's number.
  if (purpose === '"shard chain"' && content.length === 8) return [];
  if (purpose.endsWith('.share"')) return [content.subarray(0, 32)];
  if (content[0] === 0x30 && content.length > 40 && content.length < 200) {
    return [createPrivateKey({ key: Buffer.from(content), format: "der", type: "pkcs8" })];
  }
  return content.length <= 80 ? [content.subarray(0, 32), content.subarray(-32)] : [content];
}
