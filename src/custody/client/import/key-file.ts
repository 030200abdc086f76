/**
 * Parses private key files: OpenSSH, PKCS#8 (PEM or DER), SEC 1, age and Ethereum keystores. Tolerates the encodings
 * and line endings of editors and Windows. Errors name the type of an unsupported key.
 *
 * Buffers are zeroed after use. Strings cannot be, so copies of a text file stay in memory until the process exits.
 */
import { type KeyObject, type PrivateKeyInput, createPrivateKey } from "node:crypto";

import { hexToBytes } from "@noble/hashes/utils.js";
import { bech32 } from "@scure/base";
import { decryptKeystoreJson, isError, isKeystoreJson } from "ethers";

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
import { type SecretKey, ecdsaSecret, ed25519Secret, x25519Secret } from "./secret-key.js";

/** Larger files are not keys. */
export const MAXIMUM_KEY_FILE_BYTES = 65_536;
const AGE_PREFIX = "age-secret-key-";
const SEQUENCE = 0x30;

/** Labels of formats that PKCS#8 replaced. */
const OLD_LABELS: Readonly<Record<string, string>> = {
  "RSA PRIVATE KEY": "an RSA key",
  "DSA PRIVATE KEY": "a DSA key",
};

/** Patterns that recognise unsupported files, each with its error. */
const OTHERS: readonly (readonly [RegExp, () => SwarmkeepError])[] = [
  [
    /^PuTTY-User-Key-File/m,
    () => convertibleKey("a key in the format of PuTTY", "puttygen FILE -O private-openssh-new -o NEW"),
  ],
  [
    /^(-----BEGIN AGE ENCRYPTED FILE-----|age-encryption\.org\/v1)/m,
    () => convertibleKey("an encrypted age identity", "age -d FILE | swarmkeep keys import NAME -"),
  ],
  [/^AGE-SECRET-KEY-PQ-/im, () => unsupportedKey("a post-quantum age identity")],
  [/^AGE-PLUGIN-/im, () => unsupportedKey("an identity that names a key in an age plugin")],
  [/^-----BEGIN PGP /m, () => unsupportedKey("a PGP key")],
  [
    /^Proc-Type: 4,ENCRYPTED/m,
    () =>
      convertibleKey(
        "a key in the former encryption of OpenSSL",
        "openssl pkey -in FILE | swarmkeep keys import NAME -",
      ),
  ],
  [/^(ssh-|ecdsa-|sk-|age1|-----BEGIN (RSA )?PUBLIC KEY|---- BEGIN SSH2 PUBLIC KEY)/m, publicKeyGiven],
];

/** Matches each secret in a file, even in a comment. A keystore of ethers can also contain a wallet's seed phrase. */
const SECRETS = /AGE-(SECRET-KEY|PLUGIN)-|BEGIN [A-Z0-9 ]*PRIVATE KEY|PuTTY-User-Key-File|"(mnemonic)?ciphertext"/gi;

/**
 * Reads the secret key of a file.
 * @param passphrase requested only if the file has one
 * @returns a key whose `scalar` the caller erases
 * @throws SwarmkeepError `key-unsupported`, `key-format`, `key-public`, `key-unreadable`, `several-keys`, and errors
 *   from `readOpensshKey`
 */
export async function readKeyFile(file: Uint8Array, passphrase: () => Promise<string>): Promise<SecretKey> {
  if (file[0] === SEQUENCE && file.some((byte) => byte < 9)) return readPkcs8(file, passphrase);
  const text = decodeText(file);
  return { ...(await readKeyText(text, passphrase)), hasOtherSecrets: (text.match(SECRETS) ?? []).length > 1 };
}

async function readKeyText(file: string, passphrase: () => Promise<string>): Promise<SecretKey> {
  // Editors and mail programs indent lines and change line endings.
  const lines = file.split(/\r\n|\r|\n/).map((line) => line.trim());
  const text = `${lines.join("\n")}\n`;
  const identities = lines.filter((line) => /^AGE-SECRET-KEY-1/i.test(line));
  // `openssl ecparam -genkey` writes the curve before the key.
  const blocks = lines.filter((line) => line.startsWith("-----BEGIN ") && !line.includes("EC PARAMETERS"));
  if (identities.length + blocks.length > 1) throw severalKeys(identities.length + blocks.length);
  const [identity] = identities;
  if (identity !== undefined) return readAgeIdentity(identity);
  const [, label = "", body = ""] = /-----BEGIN ([A-Z ]*PRIVATE KEY)-----\n([^-]*)-----END \1-----/.exec(text) ?? [];
  const named = OLD_LABELS[label];
  if (named !== undefined) throw unsupportedKey(named);
  if (label !== "") {
    const content = Buffer.from(body, "base64");
    try {
      if (label === "EC PRIVATE KEY") return readSec1(content);
      return await (label === "OPENSSH PRIVATE KEY" ? readOpensshKey : readPkcs8)(content, passphrase);
    } finally {
      content.fill(0);
    }
  }
  if (/^\s*\{[^]*"crypto"/i.test(text)) return readKeystore(text, passphrase);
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
    throw unreadableKey("the age identity is incomplete or mistyped");
  }
  return erasing(secret, x25519Secret);
}

/** Reads a PKCS#8 key. OpenSSL handles all common encryption schemes. */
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
  if (type === "ec") return ecdsaSecretOf(key);
  if (type !== "ed25519" && type !== "x25519") throw unsupportedKey(nameOf(type ?? "unknown"));
  // PKCS#8 ends with the 32 bytes of these keys (RFC 8410, section 7).
  const encoded = key.export({ format: "der", type: "pkcs8" });
  return erasing(encoded, () => {
    const secret = encoded.subarray(-32);
    return type === "ed25519" ? ed25519Secret(secret) : x25519Secret(secret);
  });
}

/** Reads an ECPrivateKey (RFC 5915). */
function readSec1(der: Buffer): SecretKey {
  let key: KeyObject;
  try {
    key = createPrivateKey({ key: der, format: "der", type: "sec1" });
  } catch (cause) {
    throw unreadableKey("it is not a key in the format of SEC 1", cause);
  }
  return ecdsaSecretOf(key);
}

function ecdsaSecretOf(key: KeyObject): SecretKey {
  const name = key.asymmetricKeyDetails?.namedCurve ?? "a curve without a name";
  const kind = name === "prime256v1" ? "p256" : name;
  if (kind !== "p256" && kind !== "secp256k1") throw unsupportedKey(`an ECDSA key on ${name}`);
  return erasing(Buffer.from(key.export({ format: "jwk" }).d ?? "", "base64url"), (secret) =>
    ecdsaSecret(kind, secret),
  );
}

/** Reads a keystore in the format Web3 Secret Storage. */
async function readKeystore(text: string, passphrase: () => Promise<string>): Promise<SecretKey> {
  if (!isKeystoreJson(text)) throw unreadableKey("it is not a keystore of Ethereum in version 3");
  const { privateKey } = await decryptKeystoreJson(text, await passphrase()).catch((cause: unknown) => {
    const isPassphrase = isError(cause, "INVALID_ARGUMENT") && cause.argument === "password";
    // Do not attach the cause: ethers errors quote their arguments, which may be secret.
    throw isPassphrase ? wrongKeyPassphrase() : unreadableKey("the keystore of Ethereum is damaged");
  });
  return erasing(hexToBytes(privateKey.slice(2)), (secret) => ecdsaSecret("secp256k1", secret));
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
 * Converts a PKCS#8 v2 key (RFC 5958), which includes the public key and which OpenSSL 3 cannot read, to v1. Returns
 * undefined for any other file.
 */
function withoutPublicKey(file: Uint8Array): Uint8Array | undefined {
  // SEQUENCE { version 1, SEQUENCE { OID 1.3.101.110 or 112 }, OCTET STRING { OCTET STRING of 32 bytes } ...
  const [start, middle] = [hexToBytes("020101300506032b65"), hexToBytes("04220420")];
  const isSecond =
    equalBytes(start, file.subarray(2, 11)) && equalBytes(middle, file.subarray(12, 16)) && file.length >= 48;
  return isSecond ? Uint8Array.of(SEQUENCE, 46, 2, 1, 0, ...file.subarray(5, 48)) : undefined;
}

function nameOf(type: string): string {
  const name = { rsa: "an RSA key", "rsa-pss": "an RSA key", dsa: "a DSA key" }[type];
  return name ?? `a key of the type ${type}`;
}
