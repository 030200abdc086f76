/** The last step of `mesh create`: the spare root key. */
import { existsSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { join, sep } from "node:path";

import { equalBytes } from "../../base/crypto/bytes.js";
import { makeFolder, readIfPresent } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type MeshFile, fingerprintOf, readMeshFile } from "../../base/runtime/mesh-file.js";
import { MESH_FILE } from "../../invitation/guest-folder.js";
import { namedSpareFile, readRootCertificate } from "../../operator/mesh/root-ca.js";
import { NAMING_FILE } from "../../operator/roots/root-operator.js";

/** Returns undefined until this step is done. After a replacement of the root, the spare may be unknown. */
export async function spareOf(data: string): Promise<{ readonly fingerprint?: Uint8Array } | undefined> {
  if (!existsSync(join(data, MESH_FILE))) return undefined;
  const certificate = await readIfPresent(namedSpareFile(data, (await readRootCertificate(data)).encoded));
  if (certificate !== undefined) return { fingerprint: fingerprintOf(certificate) };
  return existsSync(join(data, "later-roots")) ? {} : undefined;
}

/**
 * Creates the empty folder before the confirmation, so that a wrong path shows early. Afterwards the folder has to exist,
 * so that a repeated command notices a forgotten `--spare-out`, or a missing medium. It notices neither if the default
 * folder is left from an earlier run, or if the path is the mount point itself.
 * @throws SwarmkeepError `bad-spare-folder`
 */
export async function expectSpareFolder(path: string, data: string, isConfirmed: boolean): Promise<void> {
  const problem = await problemOf(path, data, isConfirmed);
  if (problem === undefined) return;
  throw new SwarmkeepError(`the spare key cannot go to ${path}, which is ${problem}`, {
    kind: "usage",
    code: "bad-spare-folder",
    advice:
      "Give --spare-out an empty folder outside the data folder, best on a removable medium. To continue a founding, give the same folder as before, or create another.",
    details: { path },
  });
}

async function problemOf(path: string, data: string, isConfirmed: boolean): Promise<string | undefined> {
  if (`${path}${sep}`.startsWith(`${data}${sep}`)) return "in the founder's folder";
  if (isConfirmed) return existsSync(path) ? undefined : "missing";
  await makeFolder(path);
  return (await readdir(path)).every((name) => name === "lost+found") ? undefined : "not empty";
}

/** Lets `mesh root spare` use the key again that it has completed for this mesh, but not recorded with the founder. */
export async function reopenSpare(path: string, { meshId }: MeshFile): Promise<void> {
  const file = join(path, MESH_FILE);
  if (!existsSync(file) || !existsSync(join(path, NAMING_FILE))) return;
  if (equalBytes((await readMeshFile(file)).meshId, meshId)) await rm(file);
}
