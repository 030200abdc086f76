/**
 * Serves clients that ask without `roots=1`, such as the Python example. They know only the mesh's first root key, and
 * cannot read the root history (docs/protocol/root.md, section 4).
 */
import { authorityToSign } from "../../core/x509/x509-authority.js";
import type { RootStore } from "../issuing/root-store.js";

type Query = ReadonlyMap<string, string>;

/** Returns whether a client gets the bundle with the root history. Once the first root has expired, all clients do. */
export function getsRootHistory(query: Query, { first }: Pick<RootStore, "first">, now: number): boolean {
  return query.has("roots") || now > first.notAfter;
}

/**
 * Returns the TBSCertificate of the mesh certificate for such clients, if the first root key is replaced: they accept
 * only the one that matches that key's cross-certificate.
 */
export function firstAuthorityOf(roots: RootStore, generation: number): Uint8Array | undefined {
  const cross = roots.onLedger.replaced.length === 0 ? undefined : roots.certifiedBy(roots.first).get(generation);
  return cross && authorityToSign(cross.encoded);
}
