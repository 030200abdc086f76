/** Changes single elements of an X.509 certificate. Unlike the library's encoder, it also writes what DER forbids. */
import { DER, der, derBitString, derInteger, derSequence, readSequence } from "../../../../src/base/encoding/der.js";
import { extension } from "../../../../src/base/encoding/x509/x509.js";
import type { Signer } from "./keys.js";

const FIELDS = ["version", "serial", "algorithm", "issuer", "validity", "subject", "key"] as const;
type Elements = Record<(typeof FIELDS)[number], Uint8Array>;

export interface Edits extends Partial<Elements> {
  readonly extensions?: (usual: readonly Uint8Array[]) => readonly Uint8Array[];
  readonly outerAlgorithm?: Uint8Array;
  /** Encodes r | s, and any bytes that follow it in the certificate. */
  readonly signature?: (signature: Uint8Array) => Uint8Array;
}

export function elementsOf(certificate: Uint8Array): Elements & { extensions: Uint8Array[] } {
  const tbs = readSequence(certificate, "vector", "certificate").enter(DER.sequence, "tbs");
  const elements = Object.fromEntries(FIELDS.map((field) => [field, tbs.any()])) as Elements;
  const list = tbs.enter(DER.context(3), "extensions").enter(DER.sequence, "list");
  const extensions = [];
  while (!list.done) extensions.push(list.any());
  return { ...elements, extensions };
}

/** Keeps a high s, which the library's encoder would replace. */
export const ecdsaBits = (signature: Uint8Array): Uint8Array =>
  derBitString(derSequence(derInteger(signature.subarray(0, 32)), derInteger(signature.subarray(32))));

/** Returns the changed certificate with a new signature, so that the change is its only fault. */
export function edited(certificate: Uint8Array, signer: Signer, edits: Edits): Uint8Array {
  const usual = elementsOf(certificate);
  const extensions = derSequence(...(edits.extensions?.(usual.extensions) ?? usual.extensions));
  const tbs = derSequence(...FIELDS.map((field) => edits[field] ?? usual[field]), der(DER.context(3), extensions));
  const { outerAlgorithm = edits.algorithm ?? usual.algorithm, signature = ecdsaBits } = edits;
  return derSequence(tbs, outerAlgorithm, signature(signer.sign(tbs)));
}

/** Replaces or adds an extension. */
export function setting(oid: Uint8Array, value: Uint8Array, isCritical = false): Edits {
  const isOther = (one: Uint8Array): boolean => !readSequence(one, "vector", "extension").skipIf(oid);
  return { extensions: (usual) => [...usual.filter(isOther), extension(oid, isCritical, value)] };
}
