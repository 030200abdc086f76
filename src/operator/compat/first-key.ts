/** After a planned replacement, the first root key also signs the issuer chain, for agents before 0.4.0. */
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { openRootOf } from "../mesh/root-ca.js";
import type { OperatedMesh } from "../issuer/operated-mesh.js";
import type { RootOwner } from "../issuer/second-root.js";
import { keepingSignatures } from "../mesh/kept-signatures.js";

/**
 * Signs with the mesh's original root key. Returns undefined unless that key was replaced without being stolen, is
 * unexpired, and is stored as a sealed file in this folder. Tokens, custody and external signers are not used, because
 * a retired key must never delay an issuer's revocation.
 */
export async function signWithFirstKey(
  { folder, sealer }: RootOwner,
  { replacedRoots: [first] = [], wasRootStolen }: OperatedMesh,
  message: Uint8Array,
  now: number,
): Promise<Uint8Array | undefined> {
  if (first === undefined || wasRootStolen === true) return undefined;
  const { notAfter } = decodeX509Certificate(first, "root");
  if (now > notAfter) return undefined;
  const root = await openRootOf(first, folder.path, sealer).catch((error: unknown) =>
    error instanceof SwarmkeepError ? undefined : Promise.reject(error),
  );
  return root?.keptIn === "file" ? keepingSignatures(root, folder.path).sign("issuer-chain", message) : undefined;
}
