/** Locates and opens the memory of revocation heads for a command that verifies. */
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { makeFolder } from "../../base/runtime/atomic-file.js";
import type { MeshTrust } from "../../ca/core/bundle.js";
import type { HeadMemory } from "../../ca/core/head-memory.js";
import { openHeadMemory } from "../../device/revocation/head-file.js";
import type { CommandContext } from "../../terminal/command.js";

interface MemoryOptions {
  readonly memory?: string;
}

/**
 * Returns the file in which a verifier remembers the newest head. The default is in a data folder, not a temporary one,
 * so that an older head is still refused after a reboot.
 */
export async function memoryPath(
  context: CommandContext,
  options: MemoryOptions,
  { meshId }: Pick<MeshTrust, "meshId">,
): Promise<string> {
  if (options.memory !== undefined) return options.memory;
  const folder = context.dataFolder("verifier");
  await makeFolder(folder);
  return join(folder, `heads-${bytesToHex(meshId.subarray(0, 8))}.json`);
}

/** @throws as `openHeadMemory` */
export async function commandMemory(
  context: CommandContext,
  options: MemoryOptions,
  trust: MeshTrust,
): Promise<HeadMemory> {
  return openHeadMemory(await memoryPath(context, options, trust));
}
