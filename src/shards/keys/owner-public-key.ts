/** Reads the X25519 public key of a fleet's owner, to which devices encrypt the keys of their sealed data. */
import { bech32 } from "@scure/base";

import { isX25519PublicKey } from "../../base/crypto/x25519.js";
import { DER, DerReader } from "../../base/encoding/der.js";
import { readHex } from "../../base/encoding/hex.js";
import { isPem, parseSinglePem } from "../../base/encoding/pem.js";
import { readAlgorithmName } from "../../base/encoding/public-key-info.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { decodeText } from "../../base/statements/text.js";

const KEY_LENGTH = 32;
/** The recipients of age itself, and of a key in custody. */
const AGE_PREFIXES = ["age", "age1swarmkeep"];

/** Returns the key as an age recipient, which has a checksum and cannot be mistaken for a private key. */
export function ownerKeyText(key: Uint8Array): string {
  return bech32.encodeFromBytes("age", key);
}

/**
 * Returns the 32 bytes of an age recipient, or of a SubjectPublicKeyInfo in PEM or DER. Errors
 * never quote the input, which may be a secret.
 * @param given the text, or the content of a file
 * @param source names the input in errors
 * @throws SwarmkeepError `owner-key-private`, `bad-owner-key`
 */
export function parseOwnerPublicKey(given: string | Uint8Array, source = "--owner"): Uint8Array {
  let key: Uint8Array;
  try {
    if (typeof given === "string") key = fromText(given, source);
    else key = isDer(given) ? fromDer(given, source) : fromText(decodeText(given), source);
  } catch (error) {
    throw error instanceof Refusal ? badKey(source, error.message) : error;
  }
  // Anybody could open data for a point of small order, and nobody that for other invalid keys.
  if (!isX25519PublicKey(key)) throw badKey(source, "no X25519 private key has this public key");
  return key;
}

/** The tag of a SEQUENCE is also the digit 0, but no text has the tags that follow. */
function isDer(file: Uint8Array): boolean {
  return file[0] === DER.sequence && file.some((byte) => byte === DER.oid || byte === DER.integer);
}

function fromText(text: string, source: string): Uint8Array {
  if (/PRIVATE KEY-|AGE-SECRET-KEY-/i.test(text)) throw privateKeyGiven(source);
  if (isPem(text)) return fromDer(parseSinglePem(text, "PUBLIC KEY"), source);
  const lines = text.split(/[\r\n]/).filter((line) => /^\s*[^#\s]/.test(line));
  if (lines.length !== 1) throw badKey(source, `it has ${lines.length} lines, and a fleet has one owner's key`);
  // `keys list` prints the name after the recipient.
  const [word = ""] = lines.join("").trim().split(/\s/);
  // One in 16 private or mistyped keys is also a valid public key, and would be published on the ledger.
  if (readHex(word, KEY_LENGTH)) throw badKey(source, "hexadecimal digits could be a private or mistyped key");
  const key = fromRecipient(word);
  if (key === undefined) throw badKey(source, "it is neither a whole age recipient nor PEM");
  return key;
}

function fromRecipient(text: string): Uint8Array | undefined {
  const decoded = bech32.decodeUnsafe(text);
  return (decoded && AGE_PREFIXES.includes(decoded.prefix) && bech32.fromWordsUnsafe(decoded.words)) || undefined;
}

function fromDer(der: Uint8Array, source: string): Uint8Array {
  const info = new DerReader(der, "the key").enter(DER.sequence, "subjectPublicKeyInfo");
  // Private keys begin with a version.
  if (info.has(DER.integer)) throw privateKeyGiven(source);
  const type = readAlgorithmName(info);
  if (type !== "X25519") throw badKey(source, `its type is ${type}`);
  return Uint8Array.from(info.bitString());
}

function privateKeyGiven(source: string): SwarmkeepError {
  return new SwarmkeepError(`${source} has a private key, which only the fleet's owner should hold`, {
    kind: "usage",
    code: "owner-key-private",
    advice: "Give its public key, which `openssl pkey -in FILE -pubout` or `age-keygen -y FILE` prints.",
  });
}

function badKey(source: string, problem: string): SwarmkeepError {
  return new SwarmkeepError(`${source} is not usable as an X25519 public key: ${problem}`, {
    kind: "usage",
    code: "bad-owner-key",
    advice:
      "Give the public key (age1...) that `swarmkeep shards owner-key` printed, the recipient that `swarmkeep keys show` prints for a key of the kind x25519, or the file of `openssl pkey -in FILE -pubout`.",
  });
}
