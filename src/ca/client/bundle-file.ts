/** Reads the file in which a verifier stores the last trust bundle that it has accepted. */
import { Refusal } from "../../base/encoding/refusal.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";
import { readIfPresent } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type TrustedBundle, reopenBundle } from "../core/next-bundle.js";

/**
 * Returns the stored bundle, which may have expired; undefined if there is no file.
 * @param rootFingerprint the pinned root, before which no root is trusted
 * @throws SwarmkeepError `root-file-damaged`, and those of files
 */
export async function readBundleFile(
  path: string,
  checks: SignatureChecks,
  rootFingerprint?: Uint8Array,
): Promise<TrustedBundle | undefined> {
  const stored = await readIfPresent(path);
  if (stored === undefined) return undefined;
  try {
    return reopenBundle(stored, checks, rootFingerprint);
  } catch (error) {
    throw error instanceof Refusal ? rootFileDamaged(path, error) : error;
  }
}

export function rootFileDamaged(path: string, cause: unknown): SwarmkeepError {
  return new SwarmkeepError(`${path} does not contain a valid record of the mesh's root`, {
    kind: "environment",
    code: "root-file-damaged",
    advice: "Restore it from a backup. If that is impossible, remove it and make sure that the next bundle is current.",
    details: { path },
    cause,
  });
}
