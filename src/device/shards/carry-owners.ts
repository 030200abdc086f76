/**
 * Gives a restored backup the owner or master of the folder that it replaces (docs/protocol/joint-shards.md, section 6).
 * A damaged folder is the usual reason for a restore, so an unreadable file counts as missing.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { eraseFile, makeFolder, writeAtomically } from "../../base/runtime/atomic-file.js";
import { isMasterCode } from "../../shards/core/master-approval.js";
import { readProvisioning } from "../store.js";
import { MASTER_FILE } from "./device-master.js";
import { formerNames, hasLeft, markLeft, readCode, removePin, unmarkLeft } from "./former-owners.js";
import { type JointFiles, jointFiles, ownerCodeOf, readCopy } from "./joint/files.js";
import { SHARDS_FILE } from "./registrar-way.js";
import { rootsAside } from "./shard-counters.js";

/** A folder's record of owners and masters. `pin` and `master` are undefined if they are unknown or left. */
interface Owners {
  readonly device: string | undefined;
  readonly files: JointFiles;
  readonly pin: string | undefined;
  readonly master: string | undefined;
  readonly former: readonly string[];
  readonly isJoint: boolean;
}

/** @param restored a draft, which is discarded after a crash */
export async function carryOwners(replaced: string, restored: string): Promise<void> {
  const [from, to] = [await ownersIn(replaced), await ownersIn(restored)];
  if (from.device !== undefined && from.device !== to.device) return;
  const { files } = to;
  const present = from.pin ?? from.master;
  const names = [from.pin, from.master, ...from.former].filter((name) => name !== undefined);
  const isBackupNewer = present !== undefined && names.every((name) => hasLeft(files, name));
  if (isBackupNewer) return;

  const left: (string | undefined)[] = [...from.former];
  const hasLeftJoint = to.isJoint && !from.isJoint && existsSync(join(replaced, SHARDS_FILE));
  if (present !== undefined || hasLeftJoint) left.push(to.pin);
  if (from.master !== undefined || from.isJoint) left.push(to.master);
  // Earlier software recorded a change of root only by these counters. They also stay after a return to their root.
  if (from.master === undefined || from.master !== to.master) left.push(...(await rootsAside(replaced)));
  for (const name of left) await markLeft(files, name);
  for (const name of [from.pin, from.master]) await unmarkLeft(files, name);

  if (present === undefined) {
    if (hasLeft(files, to.pin)) await removePin(files, undefined);
    return;
  }
  await makeFolder(files.folder);
  await writeAtomically(files.owner, `${present}\n`);
  const isOpen = from.pin !== undefined && existsSync(from.files.openPin);
  await (isOpen ? writeAtomically(files.openPin, "") : eraseFile(files.openPin));
  // This ends the use of the backup's root, whose name only the keystore knows.
  if (from.isJoint && !to.isJoint) await writeAtomically(files.certified, "");
}

async function ownersIn(folder: string): Promise<Owners> {
  const files = jointFiles({ file: (...names) => join(folder, ...names) });
  const unlessLeft = (code: string | undefined): string | undefined =>
    code !== undefined && isMasterCode(code) && !hasLeft(files, code) ? code : undefined;
  const codeIn = (path: string): Promise<string | undefined> => readCode(path).then(unlessLeft, () => undefined);
  const provisioning = await readProvisioning(join(folder, "provisioning.json")).catch(() => undefined);
  const key = await readCopy(files).catch(() => undefined);
  return {
    device: provisioning && `${provisioning.meshId.join()} ${provisioning.index}`,
    files,
    pin: (await codeIn(files.owner)) ?? unlessLeft(key && ownerCodeOf(key.terms)),
    master: await codeIn(join(folder, MASTER_FILE)),
    former: await formerNames(files).catch(() => []),
    isJoint: existsSync(files.certified),
  };
}
