/** Checks of a data folder's own files, for every role. They work while its process runs, and repair nothing. */
import { constants, existsSync } from "node:fs";
import { access, stat, statfs } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";

import * as v from "../../base/encoding/schema.js";
import { readLimited } from "../../base/runtime/atomic-file.js";
import { makeTemporaryFolder, removeTemporaryFolder } from "../../base/runtime/temporaries.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { wantedBytes } from "../../base/runtime/free-space.js";
import { checkJournal } from "../../base/runtime/journal.js";
import { expectResealed } from "../../base/runtime/resealed.js";
import { expectSealedForm, openSealer } from "../../base/runtime/sealed-file.js";
import { damageOfDatabase } from "../../base/runtime/sqlite.js";
import { SUSPECT_SUFFIX } from "../../base/runtime/sqlite-store.js";
import { parseJsonObject } from "../../base/statements/json.js";
import { isDeviceVolume } from "../../base/runtime/volumes.js";
import { shellWord } from "../../base/statements/shell.js";
import { decodeText } from "../../base/statements/text.js";
import { missingFiles } from "../folders/roles.js";
import { takeSnapshot } from "../folders/snapshot.js";
import type { Found } from "../folders/walk.js";
import { type Finding, attempt, ok, problem, warning } from "./finding.js";

const MEGABYTE = 1 << 20;
/** Free space below which a low disk is a problem. A device writes only a few kilobytes, and geth stops at 64 MB. */
const LEAST_BYTES = { device: MEGABYTE, other: 64 * MEGABYTE } as const;
const FREE_INODES = 1_000;
/** Size limit for checking a database. It has to be copied first, because the daemon holds an exclusive lock. */
const MAXIMUM_DATABASE_BYTES = 256n << 20n;
const MAXIMUM_SEALED_BYTES = 256 * MEGABYTE;
const MAXIMUM_FINDINGS = 10;
const RESTORE = "Restore it from a backup: `swarmkeep restore` into a new folder has the file.";

/** Files that name a path outside the folder, and their field. */
const LINKS = [
  [/(^|-)token\.json$/, "module", "the PKCS#11 module"],
  [/(^|-)custody\.json$/, "folder", "the folder of the key in custody"],
] as const;

export interface Examined {
  readonly path: string;
  readonly role: string;
  /** The folder's entries, excluding the contents of nested data folders. */
  readonly entries: readonly Found[];
}

export async function checkPermissions({ path, role, entries }: Examined): Promise<Finding[]> {
  const folder = await stat(path);
  const { uid, mode } = folder;
  // Kubernetes gives the group access to all files at each start, and the pod cannot change the volume's mode.
  const isVolume = isDeviceVolume(role, folder);
  const [word, findings] = [shellWord(path), [] as Finding[]];
  if (process.platform !== "win32" && !isVolume) {
    const foreign = entries.find(({ stats }) => stats !== undefined && Number(stats.uid) !== uid);
    const exposed = entries.find(
      ({ name, stats }) => /\.sealed$|^passphrase$/.test(name) && (Number(stats?.mode) & 0o077) !== 0,
    );
    if (foreign !== undefined && uid !== 0) {
      findings.push(
        problem("permissions", `${foreign.path} is not owned by the folder's owner`, `Run: chown -R ${uid} ${word}`),
      );
    }
    if ((mode & 0o077) !== 0)
      findings.push(warning("permissions", "other users can enter the folder", `Run: chmod 700 ${word}`));
    if (exposed !== undefined) {
      findings.push(warning("permissions", `other users may read ${exposed.path}`, `Run: chmod -R go-rwx ${word}`));
    }
  }
  await access(path, constants.W_OK).catch(() => {
    findings.push(
      problem(
        "permissions",
        "this user cannot write to the folder",
        "Run as its owner, on a disk that is not read-only.",
      ),
    );
  });
  const users = isVolume ? "all users of this volume have access" : "only its owner has access";
  return findings.length > 0 ? findings : [ok("permissions", users)];
}

export function diskFinding(
  role: string,
  space: { bavail: number; blocks: number; bsize: number; files: number; ffree: number },
): Finding {
  const least = role === "device" ? LEAST_BYTES.device : LEAST_BYTES.other;
  const free = space.bavail * space.bsize;
  const text = `${Math.floor(free / MEGABYTE)} MB are free`;
  const remedy = "Free some space or enlarge the disk: a process that cannot store a record sends nothing.";
  // File systems without a limit report no inodes.
  if (space.files > 0 && space.ffree < FREE_INODES)
    return problem("disk", `only ${space.ffree} more files fit`, remedy);
  if (free >= wantedBytes(role, space)) return ok("disk", text);
  return (free < least ? problem : warning)("disk", `only ${text}`, remedy);
}

export async function checkDisk({ path, role }: Examined): Promise<Finding> {
  return diskFinding(role, await statfs(path));
}

export async function checkFiles({ path, role, entries }: Examined): Promise<Finding[]> {
  const findings = missingFiles(role, (name) => existsSync(join(path, name))).map((names) =>
    problem("files", `${names} is missing`, `${RESTORE} If its \`init\` was interrupted, repeat that.`),
  );
  const journals = new Set<string>();
  for (const found of entries) {
    if (findings.length >= MAXIMUM_FINDINGS) break;
    const file = join(path, found.path);
    if (found.name.endsWith(".journal") && journals.has(dirname(file))) continue;
    if (found.name.endsWith(".journal")) journals.add(dirname(file));
    const results = await attempt("files", () => checkFile(file, found));
    // A running process may have removed the file meanwhile.
    findings.push(...results.filter(({ code }) => code !== "file-missing"));
  }
  return findings.length > 0 ? findings : [ok("files", `${entries.length} files and folders, none found damaged`)];
}

async function checkFile(file: string, { name, path, stats }: Found): Promise<Finding[]> {
  // Skip chain.json: in a folder of `up`, it contains either the whole chain or a plain-text note.
  if (stats?.isFile() !== true || path === "chain.json") return [];
  if (name.endsWith(".journal")) await checkJournal(dirname(file));
  // Skip retained-keys.sealed, which is encrypted under the device's shard root in a different format.
  if (name.endsWith(".sealed") && name !== "retained-keys.sealed")
    expectSealedForm(file, await readLimited(file, MAXIMUM_SEALED_BYTES));
  if (name.endsWith(".sqlite") && stats.size <= MAXIMUM_DATABASE_BYTES) return checkDatabase(file);
  // Check the syntax of top-level JSON files and of the files in `LINKS`, some of which users edit.
  if (
    !name.endsWith(".json") ||
    stats.size > MEGABYTE ||
    (path.includes("/") && !LINKS.some(([form]) => form.test(name)))
  )
    return [];
  const text = decodeText(await readLimited(file));
  if (v.tryJson(v.unknown(), text) !== undefined && !LINKS.some(([form]) => form.test(name))) return [];
  const { fields } = parseJsonObject(text, (what) => {
    const advice = "Correct this field, or restore the file from a backup.";
    return new SwarmkeepError(`${file} cannot be read: ${what}`, {
      kind: "environment",
      code: "folder-damaged",
      advice,
    });
  });
  return LINKS.flatMap(([form, field, what]) => {
    const target = String(fields[field]);
    const isGone = form.test(name) && target.startsWith("/") && !existsSync(target);
    return isGone
      ? problem("files", `${what}, ${target}, does not exist`, `Put it there, or correct \`${field}\` in ${file}.`)
      : [];
  });
}

/** Without the marker, a start does not check a large database. */
const rebuildAdvice = (file: string): string =>
  `Run \`touch ${shellWord(file + SUSPECT_SUFFIX)}\` as the folder's owner. Restart the validator: it sets the database aside, and rebuilds it from the other members.`;

async function checkDatabase(file: string): Promise<Finding[]> {
  const [copy, name] = [await makeTemporaryFolder(join(tmpdir(), "swarmkeep-doctor-")), basename(file)];
  try {
    const isWanted = (found: Found): boolean => found.path === name || found.path === `${name}-wal`;
    await takeSnapshot(dirname(file), copy, { isWanted, areIndependent: false });
    const damage = await damageOfDatabase(join(copy, name));
    return damage === undefined
      ? []
      : [
          problem(
            "files",
            `the database ${file} is damaged: ${damage}`,
            /^(issued|codes)\.sqlite$/.test(name) ? rebuildAdvice(file) : RESTORE,
          ),
        ];
  } finally {
    await removeTemporaryFolder(copy);
  }
}

/** @param passphrase undefined if none was given: the other checks need none */
export async function checkPassphrase(
  { path }: Examined,
  passphrase: ((folder: string) => Promise<string>) | undefined,
): Promise<Finding[]> {
  expectResealed(path);
  const header = ["seal.json", "kdf.json"].map((name) => join(path, name)).find((one) => existsSync(one));
  if (header === undefined || passphrase === undefined) return [];
  (await openSealer(header, await passphrase(path))).wipe();
  return [ok("passphrase", "it opens the folder")];
}
