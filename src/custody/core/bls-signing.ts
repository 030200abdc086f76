/**
 * A BLS signature by a custody key, combined by the client. It is the same whichever shares take part, and needs no
 * nonces.
 */
import type { Bls } from "../../base/crypto/bls.js";
import { CryptoError } from "../../base/crypto/errors.js";
import { assembleSignature } from "../../base/crypto/threshold-bls.js";
import { expectKind } from "./plan.js";
import { type KeyRecord, blsKey } from "./record.js";
import { shareHolders, wrongPart } from "./share-holders.js";
import { type PartRounds, ShareParts } from "./share-parts.js";

export interface BlsSigningRounds extends PartRounds<Uint8Array> {
  readonly bls: Bls;
}

/**
 * Signs `message` and verifies the signature, 96 bytes. If a part is wrong, the operation is repeated without its
 * custodian.
 * @throws SwarmkeepError `custody-kind`, `custody-too-few`; the signal's abort reason
 */
export async function signBlsWithShares(
  record: KeyRecord,
  message: Uint8Array,
  { bls, ...rounds }: BlsSigningRounds,
): Promise<Uint8Array> {
  expectKind(record.plan, "bls");
  const key = blsKey(record);
  const shares = new ShareParts(record, rounds);
  for (;;) {
    const parts = await shares.collect();
    const partials = [...parts].map(([seat, signature]) => ({ seat, signature }));
    try {
      return assembleSignature(bls, key, message, partials).signature;
    } catch (error) {
      if (!(error instanceof CryptoError) || error.culprits.length === 0) throw error;
      const wrong = shareHolders(record).filter(({ seat }) => error.culprits.includes(seat));
      for (const holder of wrong) shares.leaveOut(holder, wrongPart(holder));
    }
  }
}
