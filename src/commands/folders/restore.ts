/** Restores a data folder from its backup. The folder appears only when the whole archive was read and is on disk. */
import { existsSync, readdirSync, realpathSync, renameSync } from "node:fs";
import { chmod, readdir, rename } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";

import { PRIVATE_FOLDER, makeFolder, syncFolder, syncPathBlocking } from "../../base/runtime/atomic-file.js";
import { hasDataFolder, markAsRestored, roleOfFolder, setAside } from "../../base/runtime/data-folder.js";
import { SwarmkeepError, fileError } from "../../base/runtime/errors.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { syncAll } from "../../base/runtime/file-group.js";
import { lockHolder, takeLock } from "../../base/runtime/lock.js";
import { isSealed, readPassphrase } from "../../base/runtime/passphrase.js";
import { isWindows } from "../../base/runtime/windows-files.js";
import { makeTemporaryFolder, removeTemporaryFolder } from "../../base/runtime/temporaries.js";
import { dateApprovedMasters } from "../../shards/node/approved-masters.js";
import { type ArchiveSource, type Manifest, badBackup, unpack } from "./archive.js";
import { openSecrets } from "./earlier-secrets.js";
import { rolesWithin } from "./nested.js";
import { type PassphraseChoice, type RestoredPassphrase, settlePassphrase } from "./restored-passphrase.js";
import { isTransient, isWholeMesh } from "./roles.js";
import { walk } from "./walk.js";

const UNPACKING = ".swarmkeep-restore-";
/** Roles with decisions about shards. A device's installation lacks the packages that their code needs. */
const HAS_SHARDS: readonly string[] = ["validator", "registrar"];

export interface RestoreOptions extends ArchiveSource {
  /** Whether a data folder of the same role is moved aside. */
  readonly replace: boolean;
  /** Called with the unpacked folder if the backup is of format 2; by default it is read from the environment. */
  readonly passphrase?: (folder: string) => Promise<string>;
  /** For a backup that contains its passphrase. By default the folder keeps that one. */
  readonly choice?: PassphraseChoice;
}

export type Restored = Manifest &
  RestoredPassphrase & {
    /** Whether the folder needs a passphrase that the backup lacks, since an earlier version made it. */
    readonly lacksPassphrase: boolean;
    readonly folder: string;
    readonly setAside: string | undefined;
    /** Lines that name the later changes of shards that were kept, and the commands that repeat the others. */
    readonly laterShards: readonly string[];
  };

/** @throws SwarmkeepError `folder-exists`, `folder-locked`, `folder-role`, and errors of `unpack`, `openSecrets` and `settlePassphrase` */
export async function restore(
  archive: AsyncIterable<Uint8Array>,
  path: string,
  options: RestoreOptions,
): Promise<Restored> {
  const folder = existsSync(path) ? realpathSync(path) : resolve(path);
  const isTaken = existsSync(folder) && !isEmpty(folder);
  if (isTaken && !(options.replace && (await hasDataFolder(folder)))) {
    throw new SwarmkeepError(`${folder} is not empty`, {
      kind: "usage",
      code: "folder-exists",
      advice: "Give --data a new folder. With --replace, a data folder that is there is moved aside, not deleted.",
      details: { folder },
    });
  }
  // Fill an existing empty folder in place, because it may be a mount point or have an unwritable parent.
  const isFilled = existsSync(folder) && !isTaken;
  const parent = isFilled ? folder : dirname(folder);
  const lock = isTaken ? await takeLock(folder) : undefined;
  let [draft, aside]: (string | undefined)[] = [];
  let laterShards: readonly string[] = [];
  try {
    await makeFolder(parent);
    draft = await makeTemporaryFolder(join(parent, UNPACKING));
    const { manifest, passphrase } = await unpackChecked(archive, draft, options);
    if (isTaken) {
      await expectRole(folder, manifest.role);
      await expectUnused(folder);
    }
    const settled =
      passphrase === undefined || options.choice === undefined
        ? { resealed: false, passphraseFile: undefined }
        : await settlePassphrase({ draft, folder }, passphrase, options.choice);
    const lacksPassphrase = passphrase === undefined && isSealed(draft);
    await prepareAcme(folder, draft);
    failpoint("restore.before-rename");
    if (isTaken) {
      await carryRevocations(folder, draft);
      await keepWithheld(folder, draft);
      if (HAS_SHARDS.includes(manifest.role) || isWholeMesh(manifest.role))
        laterShards = await (await import("./later-shards.js")).keepLaterShards(folder, draft, manifest);
      if (manifest.role === "device")
        await (await import("../../device/shards/carry-owners.js")).carryOwners(folder, draft);
      // Windows cannot rename a folder with an open file, so release the lock. If another process takes it, the rename
      // fails.
      if (isWindows()) await lock?.release();
      aside = await setAside(folder);
    }
    if (isFilled) await moveContent(draft, folder);
    else await rename(draft, folder);
    await syncFolder(parent);
    return { ...manifest, ...settled, lacksPassphrase, folder, setAside: aside, laterShards };
  } catch (error) {
    throw fileError(folder, error);
  } finally {
    if (draft !== undefined) await removeTemporaryFolder(draft);
    await lock?.release();
  }
}

function isEmpty(folder: string): boolean {
  try {
    return readdirSync(folder).every((name) => name === "lost+found" || name.startsWith(UNPACKING));
  } catch (error) {
    throw fileError(folder, error);
  }
}

async function unpackChecked(
  archive: AsyncIterable<Uint8Array>,
  draft: string,
  { name, sha256, key, passphrase = (folder) => readPassphrase({}, folder) }: RestoreOptions,
) {
  const unpacked = await unpack(archive, draft, { name, sha256, key });
  const { manifest } = unpacked;
  if (!(await hasDataFolder(draft)) || (await roleOfFolder(draft)) !== manifest.role) {
    throw badBackup(name, `it has no data folder of the role ${manifest.role}`);
  }
  await openSecrets(draft, name, passphrase);
  for (const [inner, role] of await rolesWithin(draft)) {
    await markAsRestored(join(draft, inner), manifest.createdAt);
    if (role === "validator") await dateApprovedMasters(join(draft, inner, "approvals"), manifest.createdAt);
  }
  await syncAll([
    draft,
    ...[...walk(draft, ({ name: one }) => !isTransient(one))].map(({ path }) => join(draft, path)),
  ]);
  return unpacked;
}

/**
 * Carries validators' revocations and replicated records over from the replaced folder, so that they can resubmit
 * revocations that a restored chain lacks.
 */
async function carryRevocations(folder: string, draft: string): Promise<void> {
  for (const [inner, role] of await rolesWithin(draft)) {
    if (role !== "validator") continue;
    const { SEEN_REVOCATIONS_FILE: name, SeenRevocations } =
      await import("../../ca/node/revocation/seen-revocations.js");
    await SeenRevocations.carry(join(folder, inner, name), join(draft, inner, name));
    const { carryRecords } = await import("../../ca/node/replication/carrying.js");
    await carryRecords(join(folder, inner), join(draft, inner));
  }
}

/** Keeps registrars from using keys that were withheld, or found to be compromised, after the backup. */
async function keepWithheld(folder: string, draft: string): Promise<void> {
  for (const [inner, role] of await rolesWithin(draft)) {
    if (role !== "registrar") continue;
    const { carryWithholding } = await import("../../fleet/channel-keys/keyed-batch.js");
    await carryWithholding(join(folder, inner, "batches"), join(draft, inner, "batches"));
    const { carryCompromised } = await import("../../fleet/former-ca/compromised-keys.js");
    await carryCompromised(join(folder, inner), join(draft, inner));
  }
}

/** Keeps validators from serving ACME accounts as they were at the time of the backup. */
async function prepareAcme(folder: string, draft: string): Promise<void> {
  for (const [inner, role] of await rolesWithin(draft)) {
    if (role !== "validator") continue;
    const [restored, replaced] = [join(draft, inner, "acme"), join(folder, inner, "acme")];
    // A validator without this folder reads all accounts from the other members.
    if (!existsSync(restored) && !existsSync(replaced)) continue;
    const { restoreAcmeFolder } = await import("../../acme/node/records/folder.js");
    await restoreAcmeFolder(restored, replaced);
  }
}

/** Checks the locks of nested folders, such as the validators of `up`. @throws SwarmkeepError `folder-locked` */
async function expectUnused(folder: string): Promise<void> {
  // A damaged folder is the usual reason for a restore, so other errors are ignored.
  const entries = await readdir(folder, { withFileTypes: true }).catch(() => []);
  for (const inner of entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(folder, name))) {
    if (await lockHolder(inner).catch(() => undefined)) await (await takeLock(inner)).release();
    await expectUnused(inner);
  }
}

async function expectRole(folder: string, wanted: string): Promise<void> {
  // Tolerate an unreadable role, since a damaged folder is the usual reason for a restore.
  const role = await roleOfFolder(folder).catch(() => wanted);
  if (role === wanted) return;
  throw new SwarmkeepError(`${folder} is a data folder for the role ${role}, but the backup is of the role ${wanted}`, {
    kind: "usage",
    code: "folder-role",
    advice: "Choose another data folder.",
    details: { root: folder, role, wanted },
  });
}

/** Moves the restored files into place. folder.json is moved last, because it marks the data folder as valid. */
async function moveContent(draft: string, folder: string): Promise<void> {
  await chmod(folder, PRIVATE_FOLDER);
  const paths = readdirSync(draft).map((name) => join(draft, name));
  const last = join(draft, "folder.json");
  // Synchronous, so that no signal leaves a part, which a repetition would refuse.
  for (const path of paths.filter((one) => one !== last)) renameSync(path, join(folder, basename(path)));
  syncPathBlocking(folder);
  renameSync(last, join(folder, basename(last)));
}
