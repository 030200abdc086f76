/**
 * Transparency log of this validator's signatures: for each period, the Merkle root over the digests of the
 * certificates that it helped to sign, in a statement signed with its registered TLS key. A certificate can be traced
 * to its signers, and one without signers is detected (docs/protocol.md, section 9).
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { encodeCbor } from "../../../base/encoding/cbor.js";
import { bytesToSign, encodeSignedObject } from "../../../base/encoding/cose.js";
import { merkleRoot } from "../../../base/crypto/merkle.js";
import { type TlsIdentity, signWithTlsKey } from "../../../base/net/tls-identity.js";
import { COSE_ALG, COSE_TYP } from "../../../base/statements/cose.js";
import type { IssuedBook } from "./issued-book.js";

const KIND = { typ: COSE_TYP.healthStatement, algorithm: COSE_ALG.es256 } as const;
const EMPTY_ROOT = new Uint8Array(32);

/**
 * Seconds for which a statement is reused: hashing a period of a large fleet takes time, and any client may request it.
 */
const KEPT_SECONDS = 30;
/** Maximum number of stored statements, including those of periods without data. */
const KEPT_STATEMENTS = 64;

/** Health statements: COSE_Sign1 over CBOR [period, count, root, time]; root is zero if nothing was signed. */
export class HealthStatements {
  readonly #issued: IssuedBook;
  readonly #identity: TlsIdentity;
  readonly #externalAad: Uint8Array;
  readonly #kept = new BoundedMap<number, { readonly time: number; readonly statement: Uint8Array }>(KEPT_STATEMENTS);

  /** @param externalAad separator of the TrustAnchor. */
  constructor(issued: IssuedBook, identity: TlsIdentity, externalAad: Uint8Array) {
    this.#issued = issued;
    this.#identity = identity;
    this.#externalAad = externalAad;
  }

  /** Returns the statement of a period, at most half a minute old. */
  statement(period: number, now: number): Uint8Array {
    const known = this.#kept.get(period);
    if (known !== undefined && Math.abs(now - known.time) < KEPT_SECONDS) return known.statement;
    const digests = this.#issued.digests(period);
    const root = digests.length === 0 ? EMPTY_ROOT : merkleRoot(sha256, digests);
    const payload = encodeCbor([period, digests.length, root, now]);
    const signature = signWithTlsKey(this.#identity, bytesToSign(KIND, this.#externalAad, payload));
    const statement = encodeSignedObject({ ...KIND, payload, signature });
    this.#kept.set(period, { time: now, statement });
    return statement;
  }
}

/** Returns the digests of a period in the order of the tree: CBOR array of 32-byte strings. */
export function signedDigests(issued: IssuedBook, period: number): Uint8Array {
  return encodeCbor(issued.digests(period));
}
