/**
 * The shared secret of an X25519 custody key and another key, combined by the client from `threshold` shares. A seat
 * here is the number of one share; a custodian may hold several.
 */
import { CryptoError } from "../../base/crypto/errors.js";
import { type PartialSecret, combineSecret, edwardsPoint, verifyPartialSecret } from "./threshold-x25519.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { expectKind } from "./plan.js";
import { type KeyRecord, verificationKeyOf } from "./record.js";
import { shareHolders, wrongPart } from "./share-holders.js";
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
 * Combines the shared secret and returns the result of `open`. Partial results are verified only if `open` fails. If
 * one is wrong, the operation is repeated without it. If all are right, the data was encrypted to another key, and the
 * result is undefined.
 * @param publicKey the other party's X25519 key
 * @throws SwarmkeepError `custody-point`, `custody-kind`, `custody-too-few`; the signal's abort reason
 */
export async function decryptWithShares<T>(
  record: KeyRecord,
  publicKey: Uint8Array,
  { open, ...rounds }: DecryptionRounds<T>,
): Promise<T | undefined> {
  expectKind(record.plan, "x25519");
  const peer = peerPoint(publicKey);
  const shares = new ShareParts(record, rounds);
  for (;;) {
    const partials = await shares.collect();
    const secret = combineSecret(partials);
    const opened = secret && (await open(secret));
    secret?.fill(0);
    if (opened !== undefined) return opened;
    const wrong = shareHolders(record).filter(({ seat }) => {
      const partial = partials.get(seat);
      return partial !== undefined && !verifyPartialSecret(verificationKeyOf(record, seat), peer, partial);
    });
    if (wrong.length === 0) return undefined;
    for (const holder of wrong) shares.leaveOut(holder, wrongPart(holder));
  }
}

/**
 * Collects `threshold` partial secrets by seat, verifying each proof. Used by a coordinating custodian, which has no
 * ciphertext to test the result against.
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
