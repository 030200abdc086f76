/**
 * Files in the format of age (age-encryption.org/v1), for secrets that have to open without this machine. The library
 * is loaded at the first use, since its post-quantum code would slow the start of every command.
 */
import type { Identity, Recipient } from "age-encryption";

import { decodeText } from "../statements/text.js";
import { ageFormOf, hasAgePassphrase } from "./age-form.js";
import { readLimited } from "./atomic-file.js";
import { SwarmkeepError, systemCode } from "./errors.js";

/** The public keys to which a file is encrypted, or its passphrase. */
export type AgeLock = { readonly recipients: readonly string[] } | { readonly passphrase: string };
/** The private keys that may open a file, or its passphrase. */
export type AgeKey = { readonly identities: readonly (string | Identity)[] } | { readonly passphrase: string };
/** Returns the key for a file, once its header has shown which kind it needs. */
export type AgeKeySource = (needed: "identity" | "passphrase") => Promise<AgeKey>;

const MAXIMUM_KEY_FILE_BYTES = 65_536;

const library = () => import("age-encryption");

/**
 * Returns a recipient in its usual spelling. Its checksum reveals a mistyped one.
 * @throws SwarmkeepError `bad-age-recipient`
 */
export async function checkedRecipient(text: string): Promise<string> {
  const recipient = text.trim().toLowerCase();
  const encrypter = new (await library()).Encrypter();
  try {
    encrypter.addRecipient(recipient);
    // Only an encryption finds a point of low order.
    await encrypter.encrypt("");
    return recipient;
  } catch {
    // Quote only a prefix and omit the cause, because the user may have passed a secret key by mistake.
    throw new SwarmkeepError(`${JSON.stringify(text.slice(0, 15))}... is not an age recipient`, {
      kind: "usage",
      code: "bad-age-recipient",
      advice: "Give the line age1... that `age-keygen -y` prints; keys of SSH and of plugins are not supported.",
    });
  }
}

/** Returns a new private key, as `age-keygen` writes it. */
export async function newIdentity(): Promise<string> {
  return (await library()).generateX25519Identity();
}

/** Returns the recipient of each private key in a text, whatever else it has. */
export async function recipientsOfKeysIn(text: string): Promise<string[]> {
  const keys = keysIn(text);
  if (keys.length === 0) return [];
  const { identityToRecipient } = await library();
  const found = await Promise.all(keys.map((key) => identityToRecipient(key).catch(() => undefined)));
  return found.filter((recipient) => recipient !== undefined);
}

function keysIn(text: string): string[] {
  return (text.match(/AGE-SECRET-KEY-(?:PQ-)?1[0-9A-Z]+/gi) ?? []).map((key) => key.toUpperCase());
}

/**
 * Reads the private keys in the output of `age-keygen`.
 * @param name of the text's source, for errors
 * @throws SwarmkeepError `bad-age-identity`
 */
export async function parseIdentities(text: string, name: string): Promise<{ readonly identities: string[] }> {
  const identities = keysIn(text);
  if (identities.length > 0 && (await recipientsOfKeysIn(text)).length === identities.length) return { identities };
  throw new SwarmkeepError(`${name} has ${identities.length === 0 ? "no" : "a mistyped"} private key of age`, {
    kind: "usage",
    code: "bad-age-identity",
    advice:
      "Give the file that `age-keygen` wrote, with its line AGE-SECRET-KEY-.... If that file is encrypted, or the key is a plugin's, decrypt with `age --decrypt` instead.",
  });
}

/** @throws SwarmkeepError `bad-age-identity`, and file errors */
export async function readIdentityFile(path: string): Promise<{ readonly identities: string[] }> {
  return parseIdentities(decodeText(await readLimited(path, MAXIMUM_KEY_FILE_BYTES)), path);
}

/**
 * @param mark type of an empty stanza in the header, by which the file can be recognised. Readers of age skip unknown
 *   stanzas. The format allows none beside a passphrase.
 * @throws SwarmkeepError `bad-age-recipient`
 */
export async function ageEncrypt(content: Uint8Array | string, lock: AgeLock, mark?: string): Promise<Uint8Array> {
  return (await encrypterFor(lock, mark)).encrypt(content);
}

/** Works like `ageEncrypt`, in constant memory. */
export async function* ageEncrypted(
  pieces: AsyncIterable<Uint8Array>,
  lock: AgeLock,
  mark?: string,
): AsyncGenerator<Uint8Array> {
  yield* await (await encrypterFor(lock, mark)).encrypt(ReadableStream.from(pieces));
}

async function encrypterFor(lock: AgeLock, mark: string | undefined) {
  const { Encrypter, Stanza } = await library();
  const encrypter = new Encrypter();
  if ("passphrase" in lock) {
    encrypter.setPassphrase(lock.passphrase);
    return encrypter;
  }
  for (const recipient of lock.recipients) encrypter.addRecipient(await checkedRecipient(recipient));
  // The library takes a recipient with only an unknown stanza for a post-quantum one, and refuses it beside X25519. It
  // does not export its own recipients, so the mark is added to the first one in place.
  const { recipients } = encrypter as unknown as { recipients: Recipient[] };
  const [first] = recipients;
  if (mark !== undefined && first !== undefined) {
    const marking = new Stanza([mark], new Uint8Array());
    recipients[0] = { wrapFileKey: async (fileKey) => [...(await first.wrapFileKey(fileKey)), marking] };
  }
  return encrypter;
}

/**
 * Decrypts a file, also one in the text form. age does not authenticate the sender: anybody who knows the recipient can
 * have written it.
 * @param name of the file, for errors
 * @throws SwarmkeepError `wrong-age-key`, `age-file`, and the errors of `key`
 */
export async function ageDecrypt(file: Uint8Array, key: AgeKey | AgeKeySource, name: string): Promise<Uint8Array> {
  const { armor } = await library();
  try {
    const binary = ageFormOf(file) === "text" ? armor.decode(decodeText(file).trim()) : file;
    return await (await decrypterFor(binary, key)).decrypt(binary);
  } catch (error) {
    throw failureOf(error, name);
  }
}

/**
 * Works like `ageDecrypt` for the binary form, in constant memory. The content is known to be whole only at its end.
 * @param start the first bytes of the file, which `pieces` includes
 */
export async function* ageDecrypted(
  { start, pieces }: { readonly start: Uint8Array; readonly pieces: AsyncIterable<Uint8Array> },
  key: AgeKey | AgeKeySource,
  name: string,
): AsyncGenerator<Uint8Array> {
  try {
    yield* await (await decrypterFor(start, key)).decrypt(ReadableStream.from(pieces));
  } catch (error) {
    throw failureOf(error, name);
  }
}

async function decrypterFor(start: Uint8Array, source: AgeKey | AgeKeySource) {
  const key = typeof source === "function" ? await source(hasAgePassphrase(start) ? "passphrase" : "identity") : source;
  const decrypter = new (await library()).Decrypter();
  if ("passphrase" in key) decrypter.addPassphrase(key.passphrase);
  else for (const identity of key.identities) decrypter.addIdentity(identity);
  // Identities are tried in turn, so this one is reached only if all others have failed.
  decrypter.addIdentity({
    unwrapFileKey() {
      throw new NoMatch("passphrase" in key ? "passphrase" : "key");
    },
  });
  return decrypter;
}

class NoMatch extends Error {}

function failureOf(cause: unknown, name: string): unknown {
  if (cause instanceof SwarmkeepError || /^E[A-Z]+$/.test(systemCode(cause) ?? "")) return cause;
  if (cause instanceof NoMatch) {
    return new SwarmkeepError(`this ${cause.message} does not open ${name}`, {
      kind: "refused",
      code: "wrong-age-key",
      advice: "Give the private key of the recipient to which it was encrypted, or the passphrase that was typed then.",
    });
  }
  return new SwarmkeepError(`${name} is incomplete or was not made by age: ${(cause as Error).message}`, {
    kind: "refused",
    code: "age-file",
    advice: "Use another copy of the file.",
    cause,
  });
}
