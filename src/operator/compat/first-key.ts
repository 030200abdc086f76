/** After a planned replacement, the first root key also signs the issuer chain, for agents before 0.4.0. */
import { join } from "node:path";

import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { openRootOf } from "../mesh/root-ca.js";
import type { OperatedMesh } from "../issuer/operated-mesh.js";
import type { RootOwner } from "../issuer/second-root.js";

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
  const { key, notAfter } = decodeX509Certificate(first, "root");
  if (now > notAfter) return undefined;
  const isValid = (signature: Uint8Array): boolean => nativeSignatures.verifyP256(key.bytes, message, signature);
  // Cache the signature: the current root signs over it, and an external root needs identical bytes in each run.
  const path = join(folder.path, "issuer-chain-first.sig");
  const kept = await readIfPresent(path);
  if (kept?.length === 64 && isValid(kept)) return kept;
  const root = await openRootOf(first, folder.path, sealer).catch((error: unknown) =>
    error instanceof SwarmkeepError ? undefined : Promise.reject(error),
  );
  if (root?.keptIn !== "file") return undefined;
  const signature = await root.sign("issuer-chain", message);
  // In a folder created for a spare key, the key file contains a different key, so the signature is invalid.
  if (!isValid(signature)) return undefined;
  await writeAtomically(path, signature);
  return signature;
}
