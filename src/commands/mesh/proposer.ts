/** The mesh and the account with which a founder, a validator's operator or a registrar proposes and submits. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { equalBytes } from "../../base/crypto/bytes.js";
import { hasDataFolder, roleOfFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type MeshFile, readMeshFile } from "../../base/runtime/mesh-file.js";
import { type MeshLedger, withSender } from "../../committee/client/ledger.js";
import { readAccount } from "../../daemon/settings.js";
import { REGISTRAR_ROLE } from "../../fleet/registrar-folder.js";
import type { TransactionSender } from "../../ledger/sender.js";
import { OPERATOR_ROLE } from "../../operator/mesh/operator-folder.js";
import type { CommandContext } from "../../terminal/command.js";
import { withOperator, withSharedRegistrar } from "../shared/sessions.js";

/** The roles that have an account, in the order of preference. */
const ROLES = [OPERATOR_ROLE, "validator", REGISTRAR_ROLE] as const;

interface RoleFolder {
  readonly role: (typeof ROLES)[number];
  readonly path: string;
  /** The folder's own mesh file. A validator's folder has one only if it joined by invitation. */
  readonly meshPath: string | undefined;
}

async function existingFolders(context: CommandContext): Promise<RoleFolder[]> {
  const found: RoleFolder[] = [];
  for (const role of ROLES) {
    const path = context.dataFolder(role);
    if (!(await hasDataFolder(path)) || (await roleOfFolder(path)) !== role) continue;
    const meshPath = join(path, "mesh.json");
    found.push({ role, path, meshPath: existsSync(meshPath) ? meshPath : undefined });
  }
  return found;
}

/**
 * Returns the path of the mesh file: the given one, or else that of the first folder that has one.
 * @throws SwarmkeepError `no-mesh-file`
 */
export async function meshPathOf(context: CommandContext, given: string | undefined): Promise<string> {
  const path = given ?? (await existingFolders(context)).find(({ meshPath }) => meshPath !== undefined)?.meshPath;
  if (path !== undefined) return path;
  throw new SwarmkeepError("no mesh file was given, and the data folder has none", {
    kind: "usage",
    code: "no-mesh-file",
    advice: "Add --mesh with the mesh.json that the validators run with.",
  });
}

/**
 * Returns the folder whose account pays. A founder's or registrar's folder of another mesh, or of none, comes last.
 * @throws SwarmkeepError `no-account`
 */
export async function payingFolder(context: CommandContext, { meshId }: MeshFile): Promise<RoleFolder> {
  const folders = await existingFolders(context);
  for (const folder of folders) {
    const { role, meshPath } = folder;
    if (role === "validator") return folder;
    if (meshPath !== undefined && equalBytes((await readMeshFile(meshPath)).meshId, meshId)) return folder;
  }
  if (folders[0] !== undefined) return folders[0];
  const paths = [...new Set(ROLES.map((role) => context.dataFolder(role)))];
  throw new SwarmkeepError(`there is no account to pay for the transaction in ${paths.join(", ")}`, {
    kind: "usage",
    code: "no-account",
    advice: "Select the folder of a validator, a registrar or the founder with --data.",
    details: { paths },
  });
}

/** Runs `work` with the account of `payingFolder`, also while that folder's daemon runs. */
export async function withPayer<T>(
  context: CommandContext,
  { mesh, endpoint }: MeshLedger,
  work: (sender: TransactionSender) => Promise<T>,
): Promise<T> {
  const { role, path } = await payingFolder(context, mesh);
  if (role === OPERATOR_ROLE) return withOperator(context, ({ wallet }) => withSender(endpoint, wallet, work));
  if (role === REGISTRAR_ROLE) return withSharedRegistrar(context, (account) => withSender(endpoint, account, work));
  return withSender(endpoint, (await readAccount(path, await context.passphrase(path))).privateKey, work);
}
