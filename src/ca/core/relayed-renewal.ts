/**
 * Messages of a renewal through one member, the coordinator, which relays the device's request to the other signers
 * (docs/protocol/certificates.md, section 3.3).
 */
import { sha256 } from "@noble/hashes/sha2.js";

import type { PartialSignature } from "../../base/crypto/threshold-bls.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../base/encoding/reader.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { TAG } from "../../base/statements/tags.js";
import type { IssuerName } from "./issuer-name.js";

/**
 * The settings that a device learns from each member when it contacts a whole quorum itself. A single coordinator could
 * forge or hide them, so the device signs the values that it knows, and each signer refuses the renewal if its own
 * values differ.
 */
export interface DeviceSettings {
  /** The default issuer of the device's fleet. */
  readonly issuer: IssuerName;
  /** The own names and the address that the registrar gives the device; empty if it requests no X.509 form. */
  readonly names: readonly string[];
  /** The sequence number of the root history; undefined if the root has never changed. */
  readonly rootSequence: number | undefined;
}

/**
 * Returns the value that a relayed request contains in place of the channel binding, which only the coordinator could
 * check. It names the coordinator, so that no other party can submit the request.
 * @param coordinatorPin SHA-256 of the coordinator's TLS key
 */
export function relayBinding(coordinatorPin: Uint8Array, { issuer, names, rootSequence }: DeviceSettings): Uint8Array {
  return sha256(encodeCbor([TAG.relayedRenewal, coordinatorPin, issuer, [...names], rootSequence ?? null]));
}

export interface RenewalAnswer {
  /** The epoch of the committee in office, from which a device sees that its committee list is out of date. */
  readonly epoch: number;
  /** The partial signatures of t members, if BLS signs the compact form. The device combines them. */
  readonly partials: readonly PartialSignature[];
  /**
   * Complete Ed25519 signatures: of the compact form unless BLS signs it, then of the X.509 form if it is requested.
   */
  readonly signatures: readonly Uint8Array[];
}

const LIMITS: CborLimits = { maximumLength: 4_096, maximumDepth: 4 };
const readAnswer = tuple<RenewalAnswer>({
  epoch: uint(),
  partials: list(tuple({ seat: uint(MAXIMUM_COMMITTEE), signature: bytes(96) }), 0, MAXIMUM_COMMITTEE),
  signatures: list(bytes(64), 0, 2),
});

export function encodeRenewalAnswer({ epoch, partials, signatures }: RenewalAnswer): Uint8Array {
  return encodeCbor([epoch, partials.map(({ seat, signature }) => [seat, signature]), [...signatures]]);
}

/** Decodes a CBOR-encoded `RenewalAnswer`. @throws Refusal `malformed` */
export function decodeRenewalAnswer(encoded: Uint8Array): RenewalAnswer {
  return readAnswer(decodeCbor(encoded, "renewalAnswer", LIMITS), "renewalAnswer");
}
