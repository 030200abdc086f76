/** EST enrolment that returns the certificate's P-256 twin. */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { encodeCbor } from "../../base/encoding/cbor.js";
import type { EstProof } from "../core/est-request.js";
import { decodeDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import { type TwinOffer, type TwinSource, isTransient, patientTwinOf } from "../../issuer/node/twins/twin-source.js";

/** Maximum number of certificates cached for a retry after their twin failed. */
const UNDELIVERED = 1_024;

/** @param twinEnd returns the latest expiry for a device that gets a twin */
export type Enrol = (
  csr: Uint8Array,
  proofs: EstProof,
  signal: AbortSignal,
  twinEnd?: (index: number) => number | undefined,
) => Promise<Uint8Array>;

/**
 * Wraps an EST enrolment so that it returns the P-256 twin. If only the twin fails, the code or request is already
 * consumed, so an identical retry resumes from the cached original.
 * @param wantsTwin whether a device gets the twin; other devices get the original
 */
export function enrolWithTwin(enrol: Enrol, source: TwinSource, wantsTwin?: TwinOffer["isDefault"]): Enrol {
  const undelivered = new BoundedMap<string, Uint8Array>(UNDELIVERED);
  const twinEnd = (index: number): number | undefined => (wantsTwin?.(index) === false ? undefined : source.expires());
  return async (csr, proofs, signal) => {
    source.expectReady();
    const { certificate = null, code } = proofs;
    const name = bytesToHex(sha256(encodeCbor([csr, certificate, code?.index ?? null, code?.characters ?? null])));
    const original = undelivered.get(name) ?? (await enrol(csr, proofs, signal, twinEnd));
    if (wantsTwin?.(decodeDeviceCertificate(original).index) === false) return original;
    undelivered.set(name, original);
    try {
      const { twin } = await patientTwinOf(source, original, signal);
      undelivered.delete(name);
      return twin;
    } catch (error) {
      if (!signal.aborted && !isTransient(error)) undelivered.delete(name);
      throw error;
    }
  };
}
