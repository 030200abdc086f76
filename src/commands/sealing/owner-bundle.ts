/** The trust bundle beside an owner's key file, which proves origins without further options. */
import { sha256 } from "@noble/hashes/sha2.js";

import { readIfPresent } from "../../base/runtime/atomic-file.js";
import { rootsIn } from "../../ca/core/bundle.js";
import { MAXIMUM_BYTES, type PinnedBundle, type TrustOptions } from "../shared/trust.js";
import { decodeFile } from "../shared/wrong-file.js";

export const bundleBeside = (keyFile: string): string => `${keyFile}.bundle`;

export function hasTrust({ bundle, root, validator, memory }: TrustOptions): boolean {
  return (bundle ?? root ?? validator ?? memory) !== undefined;
}

/** The file is as trusted as the key beside it, so its own root is the pin. */
export async function readOwnerBundle(keyFile: string): Promise<PinnedBundle | undefined> {
  const path = bundleBeside(keyFile);
  const bundle = await readIfPresent(path, MAXIMUM_BYTES);
  if (bundle === undefined) return undefined;
  const advice = "Replace it with the file that `swarmkeep drl proof` writes to --bundle-out.";
  return decodeFile(path, "a trust bundle", advice, () => ({
    bundle,
    rootFingerprint: sha256(rootsIn(bundle).at(-1)?.encoded ?? bundle),
  }));
}
