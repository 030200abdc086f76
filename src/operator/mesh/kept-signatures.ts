/**
 * Keeps a root's signatures until a change is complete. ECDSA signatures are random, and an external root that signs
 * over one of them needs the same bytes in each run of the command.
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes } from "@noble/hashes/utils.js";

import { makeFolder, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import type { RootAuthority } from "./root-ca.js";

const placeIn = (folder: string): string => join(folder, "drafts", "signatures");

/** Returns a root that repeats its signature of a message. @param folder the founder's */
export function keepingSignatures(root: RootAuthority, folder: string): RootAuthority {
  return {
    ...root,
    async sign(name, message) {
      const path = join(placeIn(folder), bytesToHex(sha256(concatBytes(root.key.bytes, message))));
      const kept = await readIfPresent(path);
      if (kept?.length === 64 && nativeSignatures.verifyP256(root.key.bytes, message, kept)) return kept;
      const signature = await root.sign(name, message);
      await makeFolder(placeIn(folder));
      await writeAtomically(path, signature);
      return signature;
    },
  };
}

export function forgetSignatures(folder: string): Promise<void> {
  return rm(placeIn(folder), { recursive: true, force: true });
}
