/** Stores the newest root CA that a verifier has accepted, so that it accepts no earlier root after a restart. */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, tuple, uint } from "../../../base/encoding/reader.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { decodeBundle } from "../../core/bundle.js";
import { type RootMark, decodeRootHistory, expectReached, markOf } from "../../core/roots/root-history.js";
import { type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";

const readMark = tuple<RootMark>({ key: bytes(33), notAfter: uint() });

/** Returns all root certificates of a verified bundle, the one in force last. */
export function rootsIn(bundle: Uint8Array): readonly X509Certificate[] {
  const { root, rootHistory } = decodeBundle(bundle);
  return rootHistory ? decodeRootHistory(rootHistory, root).certificates : [decodeX509Certificate(root, "root")];
}

/** Records the root of a verified bundle. @throws Refusal `root-old`; SwarmkeepError `root-file-damaged` */
export async function keepRootMark(path: string, bundle: Uint8Array): Promise<void> {
  const certificates = rootsIn(bundle);
  const stored = await readIfPresent(path, 256);
  if (stored !== undefined) expectReached(certificates, markIn(stored, path));
  const { key, notAfter } = markOf({ certificates });
  const encoded = encodeCbor([key, notAfter]);
  if (certificates.length > 1 && !(stored && equalBytes(stored, encoded))) await writeAtomically(path, encoded);
}

function markIn(content: Uint8Array, path: string): RootMark {
  try {
    return readMark(decodeCbor(content, "root"), "root");
  } catch (cause) {
    throw rootFileDamaged(path, cause);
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
