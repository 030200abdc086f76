/** Measures files with this program. Shows the procedure on machines without suitable hardware; proves nothing about them. */
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { resolve } from "node:path";
import { pipeline } from "node:stream/promises";

import { SOFTWARE, signSoftware } from "../../evidence/kinds/software.js";
import { fileError } from "../../../base/runtime/errors.js";
import type { EvidenceSource } from "../attestation.js";
import type { DeviceIdentity } from "../../../ca/client/device/identity.js";

/** @throws SwarmkeepError of files */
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

/** @param folder in which relative paths begin. A measurement is named by its path as it is given */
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
