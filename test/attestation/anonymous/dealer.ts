/** A key for anonymous credentials from a trusted dealer, for tests of everything but its generation. */
import { randomBytes } from "node:crypto";

import type { HeldCredential } from "../../../src/attestation/core/anonymous/anonymous-presentation.js";
import {
  type CredentialPeriod,
  encodePeriod,
  periodPayload,
  periodToSign,
} from "../../../src/attestation/core/anonymous/credential-period.js";
import { concatBytes } from "../../../src/base/crypto/bytes.js";
import {
  type Credential,
  claimOf,
  encodeCredential,
  mapTriple,
} from "../../../src/attestation/core/anonymous/credential.js";
import {
  type Blinding,
  CredentialShares,
  blind,
  unblind,
} from "../../../src/attestation/core/anonymous/credential-issuance.js";
import { commit, g1 } from "../../../src/base/crypto/group.js";
import { evaluate, randomPolynomial } from "../../../src/base/crypto/lagrange.js";
import { COSE_ALG } from "../../../src/base/statements/cose.js";
import { NOW, externalAad, groupSign, seed } from "../../ca/core/fixtures.js";

export const random = (length: number): Uint8Array => new Uint8Array(randomBytes(length));
export const POLICY = seed("policy");
export const PERIOD_SECONDS = 1_200;

export class Dealer {
  readonly #polynomials = mapTriple([0, 1, 2], () => randomPolynomial(g1, 3, random));
  readonly key = this.keyOf(0);
  readonly encodedKey = concatBytes(...this.key.map(g1.encode));

  #at(seat: number) {
    return mapTriple(this.#polynomials, (polynomial) => evaluate(polynomial, seat, g1.order));
  }

  keyOf(seat: number) {
    return mapTriple(this.#at(seat), (scalar) => commit(g1, scalar));
  }

  sharesOf(seat: number): CredentialShares {
    return new CredentialShares(this.#at(seat));
  }

  partsFor({ claim, request }: Blinding, seats: readonly number[]) {
    return seats.map((seat) => ({ seat, part: this.sharesOf(seat).sign(claim, request) }));
  }

  /** Signs with the whole key, which is the share of seat 0, to save time. */
  credential(claim: bigint): Credential {
    const blinding = blind(claim, random);
    return unblind(this.key, blinding, [
      { seat: 1, part: this.sharesOf(0).sign(claim, blinding.request) },
    ]) as Credential;
  }

  /** A credential for the period of NOW, in the mesh of test/ca/core/fixtures.ts. */
  held(changes: Partial<CredentialPeriod> = {}, policy = POLICY): HeldCredential {
    const times = { period: Math.floor(NOW / PERIOD_SECONDS), periodSeconds: PERIOD_SECONDS };
    const fields = { generation: 1, keyNumber: 1, ...times, key: this.encodedKey, ...changes };
    return {
      period: signedPeriod(fields),
      policy,
      credential: encodeCredential(this.credential(claimOf(policy, fields.period))),
    };
  }
}

export function signedPeriod(fields: CredentialPeriod): Uint8Array {
  const payload = periodPayload(fields);
  return encodePeriod(payload, groupSign(COSE_ALG.bls, periodToSign(externalAad, payload)));
}
