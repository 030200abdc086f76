/**
 * Texts of the age file format (age-encryption.org/v1) for X25519 custody keys: recipients, which every version of age
 * encrypts to, identities, which make age start `age-plugin-swarmkeep`, and the stanzas of a file's header.
 */
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { base64nopad, bech32 } from "@scure/base";

import { montgomeryCoordinate } from "./threshold-x25519.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { KeyRecord } from "./record.js";

const RECIPIENT = "age";
const IDENTITY = "age-plugin-swarmkeep-";
const PLUGIN_RECIPIENT = "age1swarmkeep";
const KEY_ID_BYTES = 16;
const HINT = "swarmkeep-hint";
const HINT_BYTES = 4;

/** A stanza of a file's header, or a command between age and its plugins. */
export interface Stanza {
  /** The words of the stanza's first line, starting with its type. */
  readonly words: readonly string[];
  readonly body: Uint8Array;
}

/** A file key that was encrypted to an X25519 key. */
export interface WrappedFileKey {
  /** The sender's key for this stanza, 32 bytes. */
  readonly ephemeralKey: Uint8Array;
  readonly sealed: Uint8Array;
  /** If the recipient is the public key of an Ed25519 key of SSH: the first 4 bytes of its SHA-256. */
  readonly sshTag?: Uint8Array;
  /** The result of `hintFor`, if the Swarmkeep plugin created the stanza. */
  readonly hint?: Uint8Array;
}

/** The public key in the form of X25519, 32 bytes. */
export function x25519PublicKey({ keys }: KeyRecord): Uint8Array {
  return montgomeryCoordinate(keys.ed25519);
}

/** Returns the key's standard age recipient, `age1...`. */
export function ageRecipient(record: KeyRecord): string {
  return bech32.encodeFromBytes(RECIPIENT, x25519PublicKey(record));
}

/** Returns the recipient `age1swarmkeep1...`, which encodes the same public key but makes age start the plugin. */
export function agePluginRecipient(record: KeyRecord): string {
  return bech32.encodeFromBytes(PLUGIN_RECIPIENT, x25519PublicKey(record));
}

/** The public key in a recipient of the plugin. @throws SwarmkeepError `age-plugin-recipient` */
export function readPluginRecipient(text: string): Uint8Array {
  const decoded = bech32.decodeUnsafe(text);
  const publicKey = decoded && bech32.fromWordsUnsafe(decoded.words);
  if (publicKey && publicKey.length === 32 && decoded?.prefix === PLUGIN_RECIPIENT) return Uint8Array.from(publicKey);
  throw new SwarmkeepError(`${JSON.stringify(text.slice(0, 80))} is not a recipient of a key in custody`, {
    kind: "usage",
    code: "age-plugin-recipient",
    advice: "Copy the whole `pluginRecipient` that `swarmkeep keys show` prints.",
  });
}

/**
 * Computes a per-file tag with which anyone who knows the recipient can recognise its stanza without asking custodians.
 */
export function hintFor(recipient: Uint8Array, ephemeralKey: Uint8Array): Uint8Array {
  return hmac(sha256, recipient, concatBytes(utf8ToBytes(HINT), ephemeralKey)).subarray(0, HINT_BYTES);
}

/**
 * Returns a standard X25519 stanza, which any copy of the key can open, and a hint stanza, which other software
 * ignores.
 */
export function hintedStanzas({ ephemeralKey, sealed }: WrappedFileKey, recipient: Uint8Array): Stanza[] {
  const share = base64nopad.encode(ephemeralKey);
  return [
    { words: ["X25519", share], body: sealed },
    { words: [HINT, share], body: hintFor(recipient, ephemeralKey) },
  ];
}

/** Attaches to each wrapped file key the matching hint from the file's stanzas. */
export function withHints(wrapped: readonly WrappedFileKey[], stanzas: readonly Stanza[]): WrappedFileKey[] {
  const hints = new Map(stanzas.flatMap(({ words, body }) => (words[0] === HINT ? [[words[1], body] as const] : [])));
  return wrapped.map((one) => {
    const hint = hints.get(base64nopad.encode(one.ephemeralKey));
    return hint?.length === HINT_BYTES ? { ...one, hint } : one;
  });
}

/** `AGE-PLUGIN-SWARMKEEP-1...`: names the key, and contains no secret. */
export function ageIdentity({ plan }: KeyRecord): string {
  return bech32.encodeFromBytes(IDENTITY, plan.keyId).toUpperCase();
}

/**
 * Returns the key id in an age identity. Returns undefined for the empty identity of `age -j swarmkeep`, which means
 * all keys.
 * @throws SwarmkeepError `age-identity`
 */
export function decodeAgeIdentity(text: string): Uint8Array | undefined {
  const decoded = bech32.decodeUnsafe(text);
  const keyId = decoded && bech32.fromWordsUnsafe(decoded.words);
  const isKnown = decoded?.prefix.toLowerCase() === IDENTITY && (keyId?.length === KEY_ID_BYTES || keyId?.length === 0);
  if (!keyId || !isKnown) {
    throw new SwarmkeepError(`${JSON.stringify(text.slice(0, 80))} is not an identity of a key in custody`, {
      kind: "usage",
      code: "age-identity",
      advice: "Copy the whole line that `swarmkeep keys show` prints.",
    });
  }
  return keyId.length === 0 ? undefined : Uint8Array.from(keyId);
}

/**
 * Reads a stanza of the type `X25519` or `ssh-ed25519`; undefined for all other types.
 * @throws SwarmkeepError `age-stanza` unless it is exactly as the format says
 */
export function decodeFileKeyStanza({ words, body }: Stanza): WrappedFileKey | undefined {
  const [type, ...values] = words;
  if (type !== "X25519" && type !== "ssh-ed25519") return undefined;
  const decoded = values.map(fromBase64);
  const ephemeralKey = decoded.pop();
  const isComplete = ephemeralKey?.length === 32 && body.length === 32;
  if (type === "ssh-ed25519") {
    // `ssh-ed25519` is not part of age's specification, so ignore a malformed stanza of that type like any unknown
    // stanza.
    const [sshTag, ...others] = decoded;
    return isComplete && sshTag?.length === 4 && others.length === 0
      ? { ephemeralKey, sealed: body, sshTag }
      : undefined;
  }
  if (isComplete && decoded.length === 0) return { ephemeralKey, sealed: body };
  throw new SwarmkeepError("the header of the file has a malformed X25519 stanza", {
    kind: "refused",
    code: "age-stanza",
    advice: "Get the file again from its sender: it was damaged or not made by age.",
  });
}

/** Undefined unless the text is canonical base64 without padding. */
export function fromBase64(text: string): Uint8Array | undefined {
  try {
    return base64nopad.decode(text);
  } catch {
    return undefined;
  }
}

/** A body has lines of 64 characters, and ends with a shorter one. */
export const BODY_COLUMNS = 64;

export function encodeStanza({ words, body }: Stanza): string {
  const text = base64nopad.encode(body);
  const lines = Array.from({ length: Math.floor(text.length / BODY_COLUMNS) + 1 }, (_, i) =>
    text.slice(i * BODY_COLUMNS, (i + 1) * BODY_COLUMNS),
  );
  return `-> ${words.join(" ")}\n${lines.join("\n")}\n`;
}
