/** `swarmkeep doctor`: checks a data folder of any role and what it depends on, and gives the remedy for each finding. */
import { existsSync } from "node:fs";
import { join, posix, resolve } from "node:path";

import type { Command } from "commander";

import { roleOfFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { hasPassphrase, readPassphrase } from "../../base/runtime/passphrase.js";
import { visibleText } from "../../base/statements/text.js";
import { shownRole } from "../../terminal/founder-role.js";
import { isSpareWithin, rolesWithin } from "../folders/nested.js";
import { isStrayOfNode } from "../folders/node-entries.js";
import { type RoleOption, chosenFolder, onlyFolder, withRoleOption } from "../folders/chosen-folder.js";
import { isTransient, isWholeMesh } from "../folders/roles.js";
import { type Found, walk } from "../folders/walk.js";
import { type CommandContext, action, loaded } from "../../terminal/command.js";
import { type Finding, attempt, failure, ok, warning } from "./finding.js";
import { type Examined, checkDisk, checkFiles, checkPassphrase, checkPermissions } from "./folder-checks.js";
import { NOT_RUNNING, checkRole } from "./role-checks.js";

interface DoctorOptions extends RoleOption {
  readonly mesh?: string;
  readonly strict?: boolean;
}

/** A finding, with the path of its data folder if that is inside the examined one. */
type Placed = Finding & { readonly folder?: string };

export function register(group: Command): void {
  withRoleOption(group)
    .description(
      "check a data folder of any role, its node, clock, balance, reachability and certificates; exits with 3 if it finds a problem",
    )
    .option("--mesh <file>", "the mesh file; by default the one in the folder, if it has one")
    .option("--strict", "exit with 3 after a warning too")
    .action(action(doctor));
}

async function doctor(context: CommandContext, options: DoctorOptions): Promise<void> {
  const folder = resolve(chosenFolder(context, options, onlyFolder(context)));
  const { role, findings } = await examine(context, folder, options.mesh);
  const count = (level: Finding["level"]): number => findings.filter((one) => one.level === level).length;
  const [problems, warnings] = [count("problem"), count("warning")];
  const summary = `${problems} ${problems === 1 ? "problem" : "problems"}, ${warnings} ${warnings === 1 ? "warning" : "warnings"}`;
  // Hide the successful checks of nested folders, which would fill the screen for a local mesh.
  const shown = findings.filter((one) => one.folder === undefined || one.level !== "ok" || one.permanent);
  const lines = [
    `${folder}${role === undefined ? "" : `, role ${shownRole(role)}`}`,
    ...shown.flatMap(linesOf),
    summary,
  ];
  context.print({ folder, role, ok: problems === 0, problems, warnings, findings }, lines.join("\n"));
  if (problems === 0 && (warnings === 0 || options.strict !== true)) return;
  throw new SwarmkeepError(`the checks of ${folder} have found ${summary}`, {
    kind: "environment",
    code: "checks-failed",
    advice: "Follow the remedy of each finding, and run the command again.",
    details: { problems, warnings },
  });
}

/** Formats a finding. Control characters are escaped, because messages may quote other machines. */
function linesOf({ level, check, folder, message, permanent, remedy }: Placed): string[] {
  const label = level !== "ok" ? level.toUpperCase() : permanent ? "LIMIT" : level;
  const start = `${label.padEnd(8)} ${check.padEnd(13)}`;
  const first = `${start} ${visibleText(folder === undefined ? message : `${folder}: ${message}`)}`;
  return remedy === undefined ? [first] : [first, `${" ".repeat(start.length)} ${visibleText(remedy)}`];
}

async function examine(
  context: CommandContext,
  root: string,
  meshFile: string | undefined,
): Promise<{ role: string | undefined; findings: readonly Placed[] }> {
  if (!existsSync(join(root, "folder.json"))) await roleOfFolder(root);
  let roles: ReadonlyMap<string, string>;
  try {
    roles = await rolesWithin(root);
  } catch (error) {
    return { role: undefined, findings: [failure("folder", error)] };
  }
  const role = roles.get("") ?? "";
  const folders = new Map<string, Examined>();
  for (const [inner, own] of roles) {
    const isOwn = (found: Found): boolean => {
      const path = posix.join(inner, found.path);
      return !isTransient(found.name) && !roles.has(path) && !isStrayOfNode(roles, path);
    };
    const entries = [...walk(join(root, inner), isOwn)];
    folders.set(inner, { path: join(root, inner), role: own, entries });
  }
  const passphrase = passphraseOf(context, root, role);
  const findings: Placed[] = [];
  const add = (inner: string, some: readonly Finding[]): void =>
    void findings.push(...some.map((one) => (inner === "" ? one : { ...one, folder: inner })));
  for (const [inner, folder] of folders) {
    add(inner, await attempt("permissions", () => checkPermissions(folder)));
    add(inner, await attempt("files", () => checkFiles(folder)));
    if (isSpareWithin(root, inner)) continue;
    add(inner, await attempt("passphrase", () => checkPassphrase(folder, passphrase)));
    if (inner === "") add(inner, await attempt("disk", () => checkDisk(folder)));
    // Do not report nested folders as not running, since `up` manages their processes.
    const ofRole = await attempt("process", () => checkRole(folder));
    add(inner, inner === "" ? ofRole : ofRole.filter(({ message }) => message !== NOT_RUNNING));
  }
  const file =
    meshFile ?? ["mesh.json", "operator/mesh.json"].map((name) => join(root, name)).find((one) => existsSync(one));
  const ofLedger = async (): Promise<readonly Finding[]> => {
    if (file === undefined && role === "operator") {
      const { checkFirstSpare } = await loaded("doctor", () => import("./root-checks.js"));
      return [ok("node", "the mesh is not deployed yet"), ...(await checkFirstSpare(root))];
    }
    if (file === undefined || role === "device") return withoutMesh(role);
    const { checkLedger } = await loaded("doctor", () => import("./ledger-checks.js"));
    const { localNames } = await import("../mesh/operator-names.js");
    // The check of the files reports a damaged genesis.
    const names = await localNames(context).catch(() => []);
    const inUse = [...folders].flatMap(([inner, folder]) => (isSpareWithin(root, inner) ? [] : folder));
    const { ofMesh, byFolder } = await checkLedger(await readMeshFile(file), inUse, names, passphrase);
    for (const [inner, folder] of folders) add(inner, byFolder.get(folder) ?? []);
    return ofMesh;
  };
  add("", await attempt("node", ofLedger));
  return { role, findings: withoutDuplicates(findings) };
}

/** Both the file check and the role check report a damaged file. The ledger and every validator report a dissolution. */
export function withoutDuplicates(findings: readonly Placed[]): readonly Placed[] {
  const keyOf = ({ code, folder, message }: Placed) => (code === "mesh-dissolved" ? code : `${folder} ${message}`);
  return [...new Map(findings.map((one) => [keyOf(one), one])).values()];
}

/** Returns a passphrase source if one is configured. `doctor` never prompts for a passphrase. */
function passphraseOf(
  context: CommandContext,
  root: string,
  role: string,
): ((folder: string) => Promise<string>) | undefined {
  if (isWholeMesh(role)) return (folder) => readPassphrase({ file: join(root, "passphrase") }, folder);
  const { passphraseFile, named } = context.globals;
  return (passphraseFile ?? named?.passphraseFile) !== undefined || hasPassphrase() ? context.passphrase : undefined;
}

function withoutMesh(role: string): Finding[] {
  if (!["validator", "holder", "explorer"].includes(role)) return [];
  return [warning("node", "node, history, clock and balance were not checked", "Give the mesh file with --mesh.")];
}
