/** The age file keys that are encrypted to an X25519 custody key. */
import { createCipheriv, createDecipheriv, hkdfSync } from "node:crypto";

import { x25519 } from "@noble/curves/ed25519.js";
import { sha256 } from "@noble/hashes/sha2.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { type WrappedFileKey, hintFor, x25519PublicKey } from "../core/age-format.js";
import type { KeyRecord } from "../core/record.js";
import { sshPublicKey } from "../core/ssh-format.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { KeyAccess } from "../client/custody-keys.js";
import { OtherStanzas } from "./other-stanzas.js";

/** Limit of stanzas to try that do not name their recipient: each costs an operation by the custodians. */
const MAXIMUM_TRIED = 64;
const INFO = "age-encryption.org/v1/X25519";
const SSH_INFO = "age-encryption.org/v1/ssh-ed25519";
const TAG_BYTES = 16;

/**
 * Decrypts an age file's 16-byte file key. Returns undefined if none of the header's stanzas is for this custody key.
 * @throws SwarmkeepError `age-recipients`, and errors from `decryptWithShares`
 */
export async function decryptFileKey(
  { custodians, folder }: KeyAccess,
  record: KeyRecord,
  wrapped: readonly WrappedFileKey[],
  signal?: AbortSignal,
): Promise<Uint8Array | undefined> {
  // An `ssh-ed25519` stanza identifies its recipient by a tag. Only an imported key has a published SSH public key to
  // match.
  const sshKey = sshPublicKey(record.keys.ed25519);
  const ownTag = sha256(sshKey).subarray(0, 4);
  const recipient = x25519PublicKey(record);
  const isOwn = ({ sshTag, hint, ephemeralKey }: WrappedFileKey): boolean | undefined =>
    sshTag === undefined ? hint && equalBytes(hint, hintFor(recipient, ephemeralKey)) : equalBytes(sshTag, ownTag);
  const others = await OtherStanzas.open(folder.path, recipient);
  const candidates = wrapped.filter((one) => isOwn(one) !== false && !others.has(one));
  const named = candidates.filter(isOwn);
  const tried = named.length > 0 ? named : candidates;
  if (tried.length > MAXIMUM_TRIED) {
    throw new SwarmkeepError(`the file is encrypted to ${tried.length} X25519 keys, more than ${MAXIMUM_TRIED}`, {
      kind: "refused",
      code: "age-recipients",
      advice: "Ask the sender to encrypt it to fewer recipients.",
      details: { recipients: tried.length },
    });
  }
  for (const stanza of tried) {
    const { ephemeralKey, sealed, sshTag } = stanza;
    const open = (agreed: Uint8Array): Uint8Array | undefined => {
      const [secret, info] = sshTag === undefined ? [agreed, INFO] : [tweaked(agreed, sshKey), SSH_INFO];
      if (secret === undefined) return undefined;
      return opened(wrappingKey(secret, ephemeralKey, recipient, info), sealed);
    };
    const fileKey = await custodians.decrypt(record, ephemeralKey, open, signal);
    if (fileKey !== undefined) return fileKey;
    await others.add(stanza);
  }
  return undefined;
}

/** Encrypts the key of a file as age does for `age1...`. @throws Error for a recipient of small order */
export function encryptFileKey(fileKey: Uint8Array, recipient: Uint8Array): WrappedFileKey {
  const { secretKey, publicKey: ephemeralKey } = x25519.keygen();
  const key = wrappingKey(x25519.getSharedSecret(secretKey, recipient), ephemeralKey, recipient, INFO);
  const cipher = createCipheriv("chacha20-poly1305", key, new Uint8Array(12), { authTagLength: TAG_BYTES });
  const sealed = Buffer.concat([cipher.update(fileKey), cipher.final(), cipher.getAuthTag()]);
  for (const secret of [secretKey, key]) secret.fill(0);
  return { ephemeralKey, sealed };
}

function wrappingKey(secret: Uint8Array, ephemeralKey: Uint8Array, recipient: Uint8Array, info: string): Uint8Array {
  return new Uint8Array(hkdfSync("sha256", secret, Buffer.concat([ephemeralKey, recipient]), info, 32));
}

/**
 * Multiplies the shared secret by a scalar derived from the SSH key, as age's `agessh` package does. Returns undefined
 * for a low-order point, which a custodian's wrong result can produce.
 */
function tweaked(secret: Uint8Array, sshKey: Uint8Array): Uint8Array | undefined {
  const tweak = new Uint8Array(hkdfSync("sha256", new Uint8Array(), sshKey, SSH_INFO, 32));
  try {
    return x25519.getSharedSecret(tweak, secret);
  } catch {
    return undefined;
  }
}

/**
 * Decrypts a wrapped file key with ChaCha20-Poly1305. The all-zero nonce is safe, because each wrapping key is used
 * once.
 */
function opened(key: Uint8Array, sealed: Uint8Array): Uint8Array | undefined {
  const decipher = createDecipheriv("chacha20-poly1305", key, new Uint8Array(12), { authTagLength: TAG_BYTES });
  decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
  const content = decipher.update(sealed.subarray(0, -TAG_BYTES));
  try {
    decipher.final();
    return Uint8Array.from(content);
  } catch {
    return undefined;
  } finally {
    key.fill(0);
  }
}
