/** Locates and opens the memory of revocation heads for a command that verifies. */
import { join } from "node:path";

import { equalBytes } from "../../base/crypto/bytes.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { makeFolder } from "../../base/runtime/atomic-file.js";
import { hasDataFolder } from "../../base/runtime/data-folder.js";
import type { MeshTrust } from "../../ca/core/bundle.js";
import type { HeadMemory } from "../../ca/core/head-memory.js";
import type { Accepted } from "../../ca/core/verify.js";
import { decodeCrl } from "../../ca/core/x509/x509-crl.js";
import { CRL_FILES, readLevels } from "../../device/revocation/stored-crl.js";
import { checkedMemoryPath, joinHeadMemories, verifierHeadFile } from "../../device/revocation/head-file.js";
import { HEAD_FILE, damagedFile, readDeviceFiles } from "../../device/store.js";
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
  if (options.memory !== undefined) return checkedMemoryPath(options.memory);
  const folder = context.dataFolder("verifier");
  await makeFolder(folder);
  return join(folder, verifierHeadFile(meshId));
}

/**
 * Opens the memory of the device in the data folder, which its agent uses too, and otherwise that of the verifier. A
 * file given with `--memory` is used in addition to a device's memory, never in its place.
 * @throws as `openHeadMemory`
 */
export async function commandMemory(
  context: CommandContext,
  options: MemoryOptions,
  trust: MeshTrust,
): Promise<HeadMemory> {
  const path = await memoryPath(context, options, trust);
  const device = await deviceFolder(context, trust);
  if (device === undefined) return joinHeadMemories([path], []);
  const [own, former] = [join(device, HEAD_FILE), join(device, verifierHeadFile(trust.meshId))];
  return options.memory === undefined
    ? joinHeadMemories([own], [former, path])
    : joinHeadMemories([own, path], [former]);
}

/**
 * Refuses a certificate that the CRL in the device's folder lists. A newer proof ends only a hold, since proofs do not
 * show the revocation of a single certificate. A CRL has serials and not words, so the memory of heads cannot hold it.
 * @param head that of the accepted proof
 * @param receivedAt a revocation after this time does not count
 * @throws Refusal `head-rollback` or `revoked`; SwarmkeepError `device-folder-damaged`
 */
export async function checkStoredCrl(
  context: CommandContext,
  trust: MeshTrust,
  { serial, index, head }: Pick<Accepted, "serial" | "index" | "head">,
  receivedAt = Infinity,
): Promise<void> {
  const device = await deviceFolder(context, trust);
  if (device === undefined) return;
  const stored = await crlIn(device);
  if (stored === undefined) return;
  const { number, thisUpdate, entries } = stored;
  const entry = entries.find((one) => equalBytes(one.serial, serial) && one.revoked <= receivedAt);
  if (entry === undefined) return;
  if (thisUpdate < head.issued) {
    if (entry.reason === "certificateHold") return;
    throw new Refusal("revoked", `CRL ${number}, which was seen before, lists this certificate of device ${index}`);
  }
  throw new Refusal(
    "head-rollback",
    `head ${head.number} is older than CRL ${number}, which was seen before, and device ${index} has been revoked or held since`,
  );
}

/** A damaged list or layer is an error, since it may have had the certificate. */
async function crlIn(folder: string): Promise<ReturnType<typeof decodeCrl> | undefined> {
  try {
    const list = (await readLevels({ file: (name) => join(folder, name) })).at(-1);
    return list && decodeCrl(list);
  } catch (error) {
    throw error instanceof Refusal ? damagedFile(join(folder, CRL_FILES[0]), error) : error;
  }
}

/** Returns the data folder, if it is that of a device of this mesh. */
async function deviceFolder(context: CommandContext, trust: MeshTrust): Promise<string | undefined> {
  const folder = context.dataFolder("device");
  if (!(await hasDataFolder(folder))) return undefined;
  const { meshId } = (await readDeviceFiles(folder)).provisioning;
  return equalBytes(meshId, trust.meshId) ? folder : undefined;
}
