/**
 * Collects software evidence: this program hashes files and signs the result. It demonstrates attestation on machines
 * without suitable hardware, but proves nothing, since a compromised machine can sign any hashes.
 */
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { resolve } from "node:path";
import { pipeline } from "node:stream/promises";

import { SOFTWARE, signSoftware } from "../../evidence/kinds/software.js";
import { fileError } from "../../../base/runtime/errors.js";
import type { DeviceIdentity } from "../../../ca/client/provisioning/identity.js";
import type { EvidenceSource } from "../evidence-source.js";

/** Returns a file's SHA-256 digest. @throws SwarmkeepError of files */
async function digestOf(path: string, signal: AbortSignal | undefined): Promise<Uint8Array> {
  const hash = createHash("sha256");
  try {
    await pipeline(createReadStream(path), hash, { signal });
  } catch (error) {
    signal?.throwIfAborted();
    throw fileError(path, error);
  }
  return hash.digest();
}

/**
 * Returns an evidence source that hashes `files` and signs the digests with the device's key.
 * @param folder in which relative paths begin. A measurement is named by its path as it is given
 */
export function softwareSource(files: readonly string[], { key, sign }: DeviceIdentity, folder = "."): EvidenceSource {
  return async (nonce, signal) => {
    const names = [...new Set(files)];
    const measured = await Promise.all(
      names.map(async (name) => ({ name, digest: await digestOf(resolve(folder, name), signal) })),
    );
    const evidence = await signSoftware({ nonce, key, files: measured }, (message) => sign(message));
    return { kind: SOFTWARE.number, evidence };
  };
}
