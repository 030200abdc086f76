/**
 * Applies the context (a named set of folders and files) that `--context` or the environment selects, or else the mesh
 * file of the role's unit. Flags override both.
 */
import type { Command } from "commander";

import { serviceMeshFile } from "../base/runtime/service-role.js";
import type { GlobalOptions } from "../terminal/command.js";
import { type ChosenContext, OWN_MESH, chosen, findContext, readContext } from "../terminal/contexts.js";

/** Command groups that ignore contexts, and must work even if SWARMKEEP_CONTEXT names a deleted context. */
const WITHOUT = ["start", "context", "completion", "man"];
/** Commands that work without a ledger unless they get `--mesh`, and so do not get the unit's file. */
const OFFLINE = ["approve", "replace-tls-key"];
/** Options that a command takes in place of `--mesh`. */
const INSTEAD_OF_MESH = ["anchor", "file"];
/** The same for `shards verify`. Other commands may take options of these names together with a mesh. */
const INSTEAD_OF_LEDGER = ["oneTimeRoot", "bundle", "proof", "validator"];

/**
 * Returns the context of `--context`, else that of SWARMKEEP_CONTEXT. The latter does not apply to a command that is given
 * its folder: it would combine that folder with the passphrase and the mesh of another one.
 * @throws SwarmkeepError `no-context`, `bad-context-name`, `context-damaged`
 */
export async function chosenContext(
  { context, data }: GlobalOptions,
  read: typeof findContext = readContext,
): Promise<ChosenContext | undefined> {
  const hasFolder = (data ?? process.env["SWARMKEEP_DATA"]) !== undefined;
  const name = context ?? (hasFolder ? undefined : process.env["SWARMKEEP_CONTEXT"] || undefined);
  const named = name === undefined ? undefined : await read(name);
  return named && chosen(named);
}

/** Gives the chosen context to the commands of `group`, before their options are parsed. */
export async function useContext(program: Command, group: Command): Promise<void> {
  if (WITHOUT.includes(group.name()) || program.args.some((word) => word === "--help" || word === "-h")) return;
  const globals = program.opts<GlobalOptions>();
  // `up` creates its context if it is missing, and reuses an existing context only if `up` created it.
  const isUp = group.name() === "up";
  const named = await chosenContext(globals, isUp ? findContext : readContext);
  const ofUnit = named === undefined && globals.data === undefined ? serviceMeshFile() : undefined;
  if (ofUnit !== undefined) offerMesh(group, ofUnit, OFFLINE);
  if (named === undefined || (isUp && named.folders?.[OWN_MESH] === undefined)) return;
  program.setOptionValue("named", named);
  if (named.mesh !== undefined) offerMesh(group, named.mesh);
}

function offerMesh(command: Command, mesh: string, except: readonly string[] = []): void {
  for (const inner of command.commands) offerMesh(inner, mesh, except);
  if (except.includes(command.name()) || !command.options.some(({ long }) => long === "--mesh")) return;
  const isVerifier = command.parent?.name() === "shards" && command.name() === "verify";
  command.setOptionValueWithSource("mesh", mesh, "default").hook("preAction", () => {
    const isReplaced = isVerifier
      ? INSTEAD_OF_LEDGER.some((name) => command.getOptionValue(name) !== undefined)
      : INSTEAD_OF_MESH.some((name) => typeof command.getOptionValue(name) === "string");
    if (isReplaced && command.getOptionValueSource("mesh") === "default") command.setOptionValue("mesh", undefined);
  });
}
