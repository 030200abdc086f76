/** Serves clients before 0.4.0, which know only the mesh's first root key and cannot read the root history. */
import { announces } from "../../../base/compat/peer.js";
import type { DocumentKind, Signed } from "../../core/roots/document-kinds.js";
import { authorityToSign } from "../../core/x509/x509-authority.js";
import type { RootStore } from "../issuing/root-store.js";

type Query = Parameters<typeof announces>[1];

/** Returns whether a client gets the bundle with the root history. Once the first root has expired, all clients do. */
export function getsRootHistory(query: Query, { first }: Pick<RootStore, "first">, now: number): boolean {
  return announces("root-history", query) || now > first.notAfter;
}

/** Returns the encoding of a root document that a client can verify. */
export function documentFor<T extends Signed>(query: Query, kind: DocumentKind<T>, document: T): Uint8Array {
  if (announces("issuer-overlap", query)) return document.encoded;
  const underFirstKey = announces("root-history", query) ? undefined : kind.underFirstKey?.(document);
  return underFirstKey ?? kind.withoutOverlap?.(document) ?? document.encoded;
}

/**
 * Returns the TBSCertificate of the mesh certificate for such clients, if the first root key is replaced: they accept
 * only the one that matches that key's cross-certificate.
 */
export function firstAuthorityOf(roots: RootStore, generation: number): Uint8Array | undefined {
  const cross = roots.onLedger.replaced.length === 0 ? undefined : roots.certifiedBy(roots.first).get(generation);
  return cross && authorityToSign(cross.encoded);
}
