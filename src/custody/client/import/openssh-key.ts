/** Private keys in the format of OpenSSH (PROTOCOL.key), also with a passphrase. */
import { createDecipheriv } from "node:crypto";

import { ed25519 } from "@noble/curves/ed25519.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { SSH_ED25519, SshReader } from "../../core/ssh-format.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { installCommand } from "../../../base/runtime/installation.js";
import { unreadableKey, unsupportedKey, wrongKeyPassphrase } from "./key-file-errors.js";
import { type SecretKey, ecdsaSecret, ed25519Secret } from "./secret-key.js";

const MAGIC = "openssh-key-v1\0";
/** Maps OpenSSH cipher names to Node's names, with key and IV lengths. */
const CIPHERS: Readonly<Record<string, { readonly name: string; readonly key: number; readonly iv: number }>> = {
  "aes128-ctr": { name: "aes-128-ctr", key: 16, iv: 16 },
  "aes192-ctr": { name: "aes-192-ctr", key: 24, iv: 16 },
  "aes256-ctr": { name: "aes-256-ctr", key: 32, iv: 16 },
  "aes128-cbc": { name: "aes-128-cbc", key: 16, iv: 16 },
  "aes192-cbc": { name: "aes-192-cbc", key: 24, iv: 16 },
  "aes256-cbc": { name: "aes-256-cbc", key: 32, iv: 16 },
  "aes128-gcm@openssh.com": { name: "aes-128-gcm", key: 16, iv: 12 },
  "aes256-gcm@openssh.com": { name: "aes-256-gcm", key: 32, iv: 12 },
};
/** Limit on the bcrypt rounds that a file may demand. A round takes about 10 ms; ssh-keygen uses 16 or 24. */
const MAXIMUM_ROUNDS = 4_096;
const SEED_BYTES = 32;

/**
 * Returns an Ed25519 or P-256 key. The caller erases it and the file.
 * @param file without the lines BEGIN and END, and decoded from base64.
 * @param passphrase requested only if the file has one
 * @throws SwarmkeepError `key-unsupported`, `key-unreadable`, `wrong-key-passphrase`, `key-cipher`, `bcrypt-missing`
 */
export async function readOpensshKey(file: Uint8Array, passphrase: () => Promise<string>): Promise<SecretKey> {
  const fields = new SshReader(file);
  const { cipher, kdf, options, publicKey, section } = read(() => {
    if (Buffer.from(fields.take(MAGIC.length)).toString("latin1") !== MAGIC) throw new Error("no magic");
    const [cipher, kdf, options] = [fields.text(), fields.text(), fields.string()];
    if (fields.uint32() !== 1) throw new Error("not one key");
    return { cipher, kdf, options, publicKey: fields.string(), section: fields.string() };
  });
  const type = read(() => new SshReader(publicKey).text());
  if (type !== SSH_ED25519 && type !== "ecdsa-sha2-nistp256") throw unsupportedKey(nameOf(type));
  const plain =
    cipher === "none" ? section : await decryptSection({ cipher, kdf, options, section, tag: fields, passphrase });
  try {
    const secret = new SshReader(plain);
    const [one, other] = read(() => [secret.uint32(), secret.uint32()]);
    if (one !== other) throw cipher === "none" ? unreadableKey("it is damaged") : wrongKeyPassphrase();
    return read(() => {
      secret.string();
      if (type !== SSH_ED25519) return readP256(secret);
      const own = secret.string();
      const pair = secret.string();
      const isPair = pair.length === 2 * SEED_BYTES && equalBytes(own, pair.subarray(SEED_BYTES));
      if (!isPair || !equalBytes(own, ed25519.getPublicKey(pair.subarray(0, SEED_BYTES))))
        throw new Error("no key pair");
      return ed25519Secret(pair.subarray(0, SEED_BYTES));
    });
  } finally {
    plain.fill(0);
  }
}

/** Reads the curve's name, the public point and the scalar, an `mpint` (RFC 4251, section 5). */
function readP256(fields: SshReader): SecretKey {
  fields.string();
  const [point, number] = [fields.string(), fields.string()];
  const scalar = new Uint8Array(32);
  scalar.set(number.subarray(-32), Math.max(0, 32 - number.length));
  const key = ecdsaSecret("p256", scalar);
  scalar.fill(0);
  if (!equalBytes(key.publicKey, point)) throw new Error("no key pair");
  return key;
}

function read<T>(work: () => T): T {
  try {
    return work();
  } catch (cause) {
    throw unreadableKey("it is incomplete or damaged", cause);
  }
}

/** Describes a key type for error messages, such as "an RSA key" for `ssh-rsa`. */
function nameOf(type: string): string {
  if (type.startsWith("sk-")) return "only the handle of a key in a security token";
  if (type.startsWith("ecdsa-")) return `an ECDSA key on ${JSON.stringify(type.slice("ecdsa-sha2-".length))}`;
  return { "ssh-rsa": "an RSA key", "ssh-dss": "a DSA key" }[type] ?? `a key of the type ${JSON.stringify(type)}`;
}

interface Encrypted {
  readonly cipher: string;
  readonly kdf: string;
  readonly options: Uint8Array;
  readonly section: Uint8Array;
  /** A reader positioned at the authentication tag, which follows the encrypted section. */
  readonly tag: SshReader;
  readonly passphrase: () => Promise<string>;
}

async function decryptSection({ cipher, kdf, options, section, tag, passphrase }: Encrypted): Promise<Uint8Array> {
  const known = CIPHERS[cipher];
  if (known === undefined || kdf !== "bcrypt") {
    throw new SwarmkeepError(`the key's file is encrypted with ${JSON.stringify(known ? kdf : cipher)}`, {
      kind: "usage",
      code: "key-cipher",
      advice: "Encrypt it with the usual cipher: ssh-keygen -p -Z aes256-ctr -f FILE.",
    });
  }
  const parameters = new SshReader(options);
  const [salt, rounds] = read(() => [parameters.string(), parameters.uint32()]);
  if (rounds > MAXIMUM_ROUNDS) {
    throw new SwarmkeepError(`the key's passphrase takes ${rounds} rounds, above the limit of ${MAXIMUM_ROUNDS}`, {
      kind: "usage",
      code: "key-rounds",
      advice: "Set fewer: ssh-keygen -p -a 100 -f FILE.",
      details: { rounds },
    });
  }
  const derived = await derive(Buffer.from(await passphrase()), salt, known.key + known.iv, rounds);
  const [key, iv] = [derived.subarray(0, known.key), derived.subarray(known.key)];
  try {
    const decipher = createDecipheriv(known.name as "aes-256-gcm", key, iv);
    decipher.setAutoPadding(false);
    if (known.iv === 12) decipher.setAuthTag(tag.take(16));
    const plain = decipher.update(section);
    decipher.final();
    return plain;
  } catch {
    throw wrongKeyPassphrase();
  } finally {
    derived.fill(0);
  }
}

async function derive(passphrase: Uint8Array, salt: Uint8Array, length: number, rounds: number): Promise<Uint8Array> {
  const { default: bcrypt } = await import("bcrypt-pbkdf").catch((cause: unknown) => {
    throw new SwarmkeepError("a key with a passphrase needs the package bcrypt-pbkdf, which is not installed", {
      kind: "environment",
      code: "bcrypt-missing",
      advice: `Install the optional packages: ${installCommand("optional")}`,
      cause,
    });
  });
  const key = new Uint8Array(length);
  const isDone = bcrypt.pbkdf(passphrase, passphrase.length, salt, salt.length, key, length, rounds) === 0;
  passphrase.fill(0);
  if (isDone) return key;
  throw unreadableKey("its salt or its number of rounds is invalid");
}
