/** Verifies the public data about revocations that a device fetches, from whichever source. */
import {
  type DrlProof,
  type ProofVerifier,
  type SignedDrlHead,
  decodeDrlProof,
  decodeSignedDrlHead,
  showsListed,
  verifyDrlHead,
  verifyDrlProof,
} from "../../ca/core/drl.js";
import { wasListed } from "../../ca/core/head-mark.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { splitList } from "../../ca/core/x509/list-changes.js";
import { meshAuthority } from "../../ca/core/x509/x509-authority.js";
import { MAXIMUM_CRL_LENGTH, verifyCrl } from "../../ca/core/x509/x509-crl.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { seconds } from "../../base/runtime/clock.js";
import { COSE_ALG, type GroupAlgorithm } from "../../base/statements/cose.js";
import { when } from "../../base/statements/time.js";
import type { IssuanceContext } from "../certificates/issuance.js";
import { checkedGrace } from "../../ca/core/grace.js";
import type { RollbackMarks } from "./rollback-marks.js";
import { VerifiedLists } from "./verified-lists.js";

/** The list of a large mesh has several megabytes. */
export const CRL_LIMITS = { maximumAnswerBytes: MAXIMUM_CRL_LENGTH, timeoutMilliseconds: 60_000 } as const;

export function proofPath(index: number, algorithm: GroupAlgorithm): string {
  return `${CA_PATH.drlProof}/${index}?alg=${algorithm === COSE_ALG.bls ? "bls" : "ed25519"}`;
}

/** Same as `verifyDrlProof`, but accepts a proof that shows a revocation, unless the list has changed since. */
export function verifyFetchedProof(proof: DrlProof, index: number, verifier: ProofVerifier): void {
  try {
    verifyDrlProof(proof, index, verifier);
  } catch (error) {
    if (!(error instanceof Refusal) || error.code !== "revoked") throw error;
    verifier.memory.checkShown({ head: proof.head });
  }
}

/** Returns the stored proof if it is newer than the fetched one and `verify` accepts it, since a source may lag behind. */
export function newerProof(
  fetched: Uint8Array,
  stored: Uint8Array | undefined,
  verify: (proof: Uint8Array) => Uint8Array,
): Uint8Array {
  try {
    const isNewer = stored !== undefined && decodeDrlProof(stored).head.issued > decodeDrlProof(fetched).head.issued;
    return isNewer ? verify(stored) : fetched;
  } catch (error) {
    if (error instanceof Refusal) return fetched;
    throw error;
  }
}

/** Each function throws a Refusal for data that is invalid, expired, or overtaken by what the device has seen. */
export interface RevocationReaders {
  head(body: Uint8Array): SignedDrlHead;
  /** Returns the proof, also one that shows a revocation. */
  proof(body: Uint8Array, index: number, algorithm: GroupAlgorithm, graceSeconds?: number): Uint8Array;
  /** Whether the device has seen a revocation or hold that a proof, verified earlier, does not show. */
  hidesListing(body: Uint8Array, index: number): boolean;
  crl(body: Uint8Array): void;
  /**
   * Returns the stored CRL if it is valid and of the same head as the verified one that was served, or else that one.
   * A head can have several CRLs, and another one may lack the revocation of a single certificate.
   */
  firstOfHead(stored: Uint8Array | undefined, served: Uint8Array): Uint8Array;
}

export function revocationReaders(
  { mesh, clock, checks }: Pick<IssuanceContext, "mesh" | "clock" | "checks">,
  marks: Pick<RollbackMarks, "heads" | "newestCrl">,
): RevocationReaders {
  const { newestCrl } = marks;
  const lists = new VerifiedLists<ReturnType<typeof verifyCrl>>();
  const verified = (list: Uint8Array): ReturnType<typeof verifyCrl> => {
    const [{ trust }, now] = [mesh, seconds(clock)];
    return lists.remember(list, [trust], now, () => {
      const { meshId, keys } = trust;
      const group = { authority: meshAuthority({ meshId, keys, crlUrl: undefined }), groupKey: keys.ed25519 };
      return verifyCrl(list, group, now, checks.device);
    });
  };
  return {
    head(body) {
      const signed = decodeSignedDrlHead(body);
      const bls = { head: signed.head, algorithm: COSE_ALG.bls, signature: signed.bls };
      verifyDrlHead(bls, mesh.trust, seconds(clock), marks.heads, checks);
      marks.heads.checkOrder(signed.head);
      return signed;
    },

    proof(body, index, algorithm, graceSeconds) {
      const proof = decodeDrlProof(body);
      if (proof.algorithm !== algorithm) {
        const message = `the revocation proof uses algorithm ${proof.algorithm} instead of ${algorithm}`;
        throw new Refusal("wrong-kind", message);
      }
      const memory = marks.heads;
      verifyFetchedProof(proof, index, { trust: mesh.trust, now: seconds(clock), memory, checks, graceSeconds });
      return body;
    },

    hidesListing(body, index) {
      const [proof, list] = [decodeDrlProof(body), marks.heads.mark?.list];
      if (list === undefined || !wasListed(list, index, proof.head.issued, Infinity)) return false;
      return !showsListed(proof, index);
    },

    crl(body) {
      const { thisUpdate: time, base } = verified(body);
      if (base !== undefined) throw new Refusal("wrong-kind", `the list contains only the changes since list ${base}`);
      // Compared by time: an attacker with replaced keys could have signed a list with an arbitrarily high number.
      if (time < newestCrl.value) {
        throw new Refusal(
          "head-rollback",
          `the revocation list of ${when(time)} is older than that of ${when(newestCrl.value)}, which was seen before`,
        );
      }
    },

    firstOfHead(stored, served) {
      if (stored === undefined || splitList(stored).issued !== splitList(served).issued) return served;
      if (Buffer.compare(stored, served) === 0) return served;
      try {
        return verified(stored).number === verified(served).number ? stored : served;
      } catch (error) {
        if (error instanceof Refusal) return served;
        throw error;
      }
    },
  };
}

/**
 * Returns a valid proof. Only if there is none, and a grace is given, it returns one that has expired: a validator's,
 * else the stored one. A proof that shows a revocation is never replaced by an older one.
 */
export async function proofWithin(
  graceSeconds: number | undefined,
  fetch: (graceSeconds: number) => Promise<Uint8Array>,
  stored: (graceSeconds: number) => Promise<Uint8Array | undefined>,
  signal: AbortSignal | undefined,
): Promise<Uint8Array> {
  const grace = checkedGrace(graceSeconds);
  const unlessFinal = (error: unknown): void => {
    if (grace === 0 || signal?.aborted === true || (error instanceof Refusal && error.code === "revoked")) throw error;
  };
  return fetch(0).catch(async (error: unknown) => {
    unlessFinal(error);
    const proof = (await fetch(grace).catch(unlessFinal)) ?? (await stored(grace));
    if (proof === undefined) throw error;
    return proof;
  });
}
