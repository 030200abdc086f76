/** Twins for the clients of EST and ACME, which get no original and so cannot ask for its twin later. */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../../../base/collections/bounded-map.js";
import { retry } from "../../../../base/runtime/retry.js";
import { SwarmkeepError } from "../../../../base/statements/errors.js";
import { encodeCbor } from "../../../../base/encoding/cbor.js";
import type { EstProof } from "../../../core/est/est-request.js";
import { decodeDeviceCertificate } from "../../../core/x509/x509-leaf.js";
import type { LeafTwins, Twin } from "./leaf-twins.js";

export type TwinSource = Pick<LeafTwins, "expectIssuer" | "expectReady" | "twinOf">;

/** The P-256 issuer for clients of the first port. */
export interface TwinOffer {
  readonly source: TwinSource;
  /** Returns whether it is the default of a device's fleet. */
  readonly isDefault: (index: number) => boolean;
}

const ATTEMPTS = { number: 3, pause: 1_000 } as const;
/** Number of originals that wait for a repeated request. */
const UNDELIVERED = 1_024;

/** Returns a twin, with further attempts while members are busy: most of these clients give up after one error. */
export function patientTwinOf(source: TwinSource, original: Uint8Array, signal: AbortSignal): Promise<Twin> {
  return retry(() => source.twinOf(original), {
    attempts: ATTEMPTS.number,
    delayAfter: (error) => (isPassing(error) ? ATTEMPTS.pause : undefined),
    signal,
  });
}

function isPassing(error: unknown): boolean {
  return error instanceof SwarmkeepError && error.kind === "network";
}

/** Returns the authorities of twins, DER: the issuer of new ones first, the root last. */
export function twinAuthorities(source: TwinSource): Uint8Array[] {
  const { chain, issuer } = source.expectIssuer();
  const others = chain.issuers.filter(({ number }) => number !== issuer.number);
  return [...[issuer, ...others].map(({ certificate }) => certificate.encoded), chain.root.encoded];
}

export type Enrol = (csr: Uint8Array, proofs: EstProof, signal: AbortSignal) => Promise<Uint8Array>;

/**
 * Makes an enrolment of EST return the twin. If only the twin fails, the client's code or request is used up, so the same
 * request with the same proofs continues with the original.
 * @param wantsTwin for the device with this index; the others get the original
 */
export function enrolWithTwin(enrol: Enrol, source: TwinSource, wantsTwin?: TwinOffer["isDefault"]): Enrol {
  const undelivered = new BoundedMap<string, Uint8Array>(UNDELIVERED);
  return async (csr, proofs, signal) => {
    source.expectReady();
    const { certificate = null, code } = proofs;
    const name = bytesToHex(sha256(encodeCbor([csr, certificate, code?.index ?? null, code?.characters ?? null])));
    const original = undelivered.get(name) ?? (await enrol(csr, proofs, signal));
    if (wantsTwin?.(decodeDeviceCertificate(original).index) === false) return original;
    undelivered.set(name, original);
    try {
      const { twin } = await patientTwinOf(source, original, signal);
      undelivered.delete(name);
      return twin;
    } catch (error) {
      if (!signal.aborted && !isPassing(error)) undelivered.delete(name);
      throw error;
    }
  };
}
