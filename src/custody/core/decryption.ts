/**
 * The shared secret of an X25519 custody key and another key, combined by the client from `threshold` shares. A seat
 * here is the number of one share; a custodian may hold several.
 */
import { CryptoError } from "../../base/crypto/errors.js";
import { type PartialSecret, combineSecret, verifyPartialSecret } from "./threshold-x25519.js";
import { edwardsPoint } from "../../base/crypto/x25519.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { expectKind } from "./plan.js";
import { type KeyRecord, verificationKeyOf } from "./record.js";
import { wrongPart } from "./share-holders.js";
import { type PartRounds, ShareParts } from "./share-parts.js";

export interface DecryptionRounds<T> extends PartRounds<PartialSecret> {
  /** Decrypts with the secret. Has to authenticate the result, and returns undefined if that fails. */
  open(secret: Uint8Array): T | undefined | Promise<T | undefined>;
}

/**
 * Converts the other party's X25519 key to the 32-byte Edwards point that shares multiply.
 * @throws SwarmkeepError `custody-point` for a key that could leak information about a share
 */
export function peerPoint(publicKey: Uint8Array): Uint8Array {
  try {
    return edwardsPoint(publicKey);
  } catch (cause) {
    if (!(cause instanceof CryptoError)) throw cause;
    throw new SwarmkeepError(`the key of the sender is invalid: ${cause.message}`, {
      kind: "refused",
      code: "custody-point",
      advice: "Encrypt the file again with age: the keys that it generates are always valid.",
      cause,
    });
  }
}

/**
 * Combines the shared secret from verified parts, and returns the result of `open`: undefined if the data was encrypted
 * to another key.
 * @param publicKey the other party's X25519 key
 * @throws SwarmkeepError `custody-point`, `custody-kind`, `custody-too-few`; the signal's abort reason
 */
export async function decryptWithShares<T>(
  record: KeyRecord,
  publicKey: Uint8Array,
  { open, ...rounds }: DecryptionRounds<T>,
): Promise<T | undefined> {
  expectKind(record.plan, "x25519");
  const secret = combineSecret(await collectSecrets(record, publicKey, rounds));
  try {
    return secret && (await open(secret));
  } finally {
    secret?.fill(0);
  }
}

/**
 * Collects `threshold` partial secrets by seat, verifying each proof. A ciphertext that opens proves nothing, since a
 * custodian can make one for the false secret that its wrong part yields.
 */
export function collectSecrets(
  record: KeyRecord,
  publicKey: Uint8Array,
  rounds: PartRounds<PartialSecret>,
): Promise<ReadonlyMap<number, PartialSecret>> {
  const peer = peerPoint(publicKey);
  return new ShareParts<PartialSecret>(record, {
    ...rounds,
    async perform(holder, session) {
      const part = await rounds.perform(holder, session);
      if (verifyPartialSecret(verificationKeyOf(record, holder.seat), peer, part)) return part;
      throw wrongPart(holder);
    },
  }).collect();
}
