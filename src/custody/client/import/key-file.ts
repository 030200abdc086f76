/**
 * Files with the secret key of ordinary software, as people and Windows save them: OpenSSH, PKCS#8 (PEM or DER) and age. Keys that
 * custodians cannot hold are refused by name.
 *
 * Buffers are erased. Strings cannot be, so copies of a text file stay in memory until the process ends.
 */
import { type KeyObject, type PrivateKeyInput, createPrivateKey } from "node:crypto";

import { hexToBytes } from "@noble/hashes/utils.js";
import { bech32 } from "@scure/base";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { decodeText } from "../../../base/statements/text.js";
import {
  convertibleKey,
  publicKeyGiven,
  unreadableKey,
  unsupportedKey,
  wrongKeyPassphrase,
} from "./key-file-errors.js";
import { readOpensshKey } from "./openssh-key.js";
import { type SecretKey, ed25519Secret, x25519Secret } from "./secret-key.js";

/** Larger files are not keys. */
export const MAXIMUM_KEY_FILE_BYTES = 65_536;
const AGE_PREFIX = "age-secret-key-";
const SEQUENCE = 0x30;

/** Labels of formats that PKCS#8 replaced. */
const OLD_LABELS: Readonly<Record<string, string>> = {
  "RSA PRIVATE KEY": "an RSA key",
  "EC PRIVATE KEY": "an ECDSA key",
  "DSA PRIVATE KEY": "a DSA key",
};

/** Texts by which other files are recognised, and the errors for them. */
const OTHERS: readonly (readonly [RegExp, () => SwarmkeepError])[] = [
  [
    /^PuTTY-User-Key-File/m,
    () => convertibleKey("a key in the format of PuTTY", "puttygen FILE -O private-openssh-new -o NEW"),
  ],
  [
    /^(-----BEGIN AGE ENCRYPTED FILE-----|age-encryption\.org\/v1)/m,
    () => convertibleKey("an encrypted identity of age", "age -d FILE | swarmkeep keys import NAME -"),
  ],
  [/^AGE-SECRET-KEY-PQ-/im, () => unsupportedKey("a post-quantum identity of age")],
  [/^AGE-PLUGIN-/im, () => unsupportedKey("an identity that names a key in a plugin of age")],
  [/^-----BEGIN PGP /m, () => unsupportedKey("a PGP key")],
  [/^\s*\{[^]*"crypto"/i, () => unsupportedKey("a keystore of Ethereum")],
  [/^(ssh-|ecdsa-|sk-|age1|-----BEGIN (RSA )?PUBLIC KEY|---- BEGIN SSH2 PUBLIC KEY)/m, publicKeyGiven],
];

/**
 * Reads the secret key of a file.
 * @param passphrase requested only if the file has one
 * @returns a key whose `scalar` the caller erases
 * @throws SwarmkeepError `key-unsupported`, `key-format`, `key-public`, `key-unreadable`, `several-keys`, and those of `readOpensshKey`
 */
export async function readKeyFile(file: Uint8Array, passphrase: () => Promise<string>): Promise<SecretKey> {
  if (file[0] === SEQUENCE && file.some((byte) => byte < 9)) return readPkcs8(file, passphrase);
  // Editors and mail programs indent lines and change their ends.
  const lines = decodeText(file)
    .split(/\r\n|\r|\n/)
    .map((line) => line.trim());
  const text = `${lines.join("\n")}\n`;
  const identities = lines.filter((line) => /^AGE-SECRET-KEY-1/i.test(line));
  const blocks = lines.filter((line) => line.startsWith("-----BEGIN "));
  if (identities.length + blocks.length > 1) throw severalKeys(identities.length + blocks.length);
  const [identity] = identities;
  if (identity !== undefined) return readAgeIdentity(identity);
  const [, label = "", body = ""] = /-----BEGIN ([A-Z ]*PRIVATE KEY)-----\n([^-]*)-----END \1-----/.exec(text) ?? [];
  const named = OLD_LABELS[label];
  if (named !== undefined) throw unsupportedKey(named);
  if (label !== "") {
    const content = Buffer.from(body, "base64");
    try {
      if (label !== "OPENSSH PRIVATE KEY") return await readPkcs8(content, passphrase);
      return erasing(await readOpensshKey(content, passphrase), ed25519Secret);
    } finally {
      content.fill(0);
    }
  }
  const other = OTHERS.find(([pattern]) => pattern.test(text));
  throw other?.[1]() ?? unreadableKey("the file has no private key of a known format");
}

function severalKeys(count: number): SwarmkeepError {
  return new SwarmkeepError(`the file has ${count} keys or certificates`, {
    kind: "usage",
    code: "several-keys",
    advice: "Pass on only the lines of one key: sed -n 3p FILE | swarmkeep keys import NAME -",
    details: { count },
  });
}

function erasing<T>(secret: Uint8Array, use: (secret: Uint8Array) => T): T {
  try {
    return use(secret);
  } finally {
    secret.fill(0);
  }
}

function readAgeIdentity(text: string): SecretKey {
  const decoded = bech32.decodeUnsafe(text);
  const secret = decoded && bech32.fromWordsUnsafe(decoded.words);
  decoded?.words.fill(0);
  if (decoded?.prefix.toLowerCase() !== AGE_PREFIX || !secret || secret.length !== 32) {
    throw unreadableKey("the identity of age is incomplete or mistyped");
  }
  return erasing(secret, x25519Secret);
}

/** Reads PKCS#8, of which OpenSSL decrypts all forms in use. */
async function readPkcs8(file: Uint8Array, passphrase: () => Promise<string>): Promise<SecretKey> {
  const own = withoutPublicKey(file);
  const input = { key: Buffer.from(own ?? file), format: "der", type: "pkcs8" } as const;
  own?.fill(0);
  let key: KeyObject;
  try {
    key = await openPkcs8(input, passphrase);
  } finally {
    input.key.fill(0);
  }
  const type = key.asymmetricKeyType;
  if (type !== "ed25519" && type !== "x25519") throw unsupportedKey(nameOf(type ?? "unknown"));
  // PKCS#8 ends with the 32 bytes of these keys (RFC 8410, section 7).
  const encoded = key.export({ format: "der", type: "pkcs8" });
  return erasing(encoded, () => {
    const secret = encoded.subarray(-32);
    return type === "ed25519" ? ed25519Secret(secret) : x25519Secret(secret);
  });
}

async function openPkcs8(input: PrivateKeyInput, passphrase: () => Promise<string>): Promise<KeyObject> {
  try {
    return createPrivateKey(input);
  } catch (cause) {
    if (codeOf(cause) !== "ERR_MISSING_PASSPHRASE") throw unreadableKey("it is not a key in PKCS#8", cause);
  }
  const given = await passphrase();
  try {
    return createPrivateKey({ ...input, passphrase: given });
  } catch (cause) {
    if (codeOf(cause).includes("UNSUPPORTED")) throw unreadableKey("OpenSSL does not support its encryption", cause);
    throw wrongKeyPassphrase();
  }
}

function codeOf(error: unknown): string {
  return error instanceof Error ? String((error as { code?: unknown }).code) : "";
}

/**
 * The first form of PKCS#8 for a key in the second one (RFC 5958), which also has the public key and which OpenSSL 3 does not read.
 * Undefined for all other files.
 */
function withoutPublicKey(file: Uint8Array): Uint8Array | undefined {
  // SEQUENCE { version 1, SEQUENCE { OID 1.3.101.110 or 112 }, OCTET STRING { OCTET STRING of 32 bytes } ...
  const [start, middle] = [hexToBytes("020101300506032b65"), hexToBytes("04220420")];
  const isSecond =
    equalBytes(start, file.subarray(2, 11)) && equalBytes(middle, file.subarray(12, 16)) && file.length >= 48;
  return isSecond ? Uint8Array.of(SEQUENCE, 46, 2, 1, 0, ...file.subarray(5, 48)) : undefined;
}

function nameOf(type: string): string {
  const name = { rsa: "an RSA key", "rsa-pss": "an RSA key", ec: "an ECDSA key", dsa: "a DSA key" }[type];
  return name ?? `a key of the type ${type}`;
}
