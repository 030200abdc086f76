/** Advice for a command that lacks a folder or a mesh file because no context was selected. */
import { existsSync } from "node:fs";
import { basename } from "node:path";

import { hasDataFolder, roleOfFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { type ChosenContext, OWN_MESH, chosen, contextNames, findContext } from "./contexts.js";
import { defaultFolder } from "./default-folder.js";

/** The global options that select a folder. */
interface Selection {
  readonly data?: string;
  readonly context?: string;
}

/** Returns whether a context has what a command lacks. */
type Fits = (context: ChosenContext) => Promise<boolean>;

/** Maximum number of contexts in an advice. */
const NAMED = 3;

/** Puts the contexts that would remedy a usage error, if there are any, in front of its advice. */
export async function withContextAdvice(error: SwarmkeepError, selection: Selection): Promise<SwarmkeepError> {
  const names = await contextsThat(await remedyOf(error), selection);
  if (names.length === 0) return error;
  const { message, kind, code, advice, details } = error;
  const flags = names.slice(0, NAMED).map((name) => `--context ${name}`);
  const more = names.length > NAMED ? " (`swarmkeep context list` shows more)" : "";
  const otherwise = advice.charAt(0).toLowerCase() + advice.slice(1);
  return new SwarmkeepError(message, {
    kind,
    code,
    advice: `Add ${flags.join(" or ")}${more}, or set SWARMKEEP_CONTEXT to that name. Otherwise, ${otherwise}`,
    details,
    cause: error,
  });
}

/**
 * Keeps a command from asking for the passphrase of a default folder that does not exist, if a context has such a folder.
 * @throws SwarmkeepError `passphrase-missing`
 */
export async function refuseIfContextForgotten(path: string, selection: Selection): Promise<void> {
  if ((await contextsThat(await replacementOf(path), selection)).length === 0) return;
  throw new SwarmkeepError(`there is no data folder at ${path}, and no passphrase was given`, {
    kind: "usage",
    code: "passphrase-missing",
    advice: "Give a folder with --data, and its passphrase with --passphrase-file.",
    details: { path },
  });
}

async function remedyOf({ code, details }: SwarmkeepError): Promise<Fits | undefined> {
  const { path, option } = details;
  const missing = code === "option-missing" ? option : undefined;
  if (code === "no-mesh-file" || missing === "--mesh") {
    // A device's context has a mesh file too, but none of the accounts that most commands need.
    return async (context) => existsSync(context.mesh ?? "") && !(await hasFolder(context, "device"));
  }
  if (missing === "--data") return async ({ folders, folder }) => existsSync(folders?.[OWN_MESH] ?? folder ?? "");
  return typeof path === "string" ? replacementOf(path) : undefined;
}

async function replacementOf(path: string): Promise<Fits | undefined> {
  const role = basename(path);
  if (path !== defaultFolder(role) || (await hasDataFolder(path))) return undefined;
  return (context) => hasFolder(context, role);
}

async function hasFolder(context: ChosenContext, role: string): Promise<boolean> {
  const path = context.folderOf(role);
  return (await hasDataFolder(path)) && (await roleOfFolder(path)) === role;
}

async function contextsThat(fits: Fits | undefined, { data, context }: Selection): Promise<string[]> {
  const { SWARMKEEP_DATA, SWARMKEEP_CONTEXT } = process.env;
  if (fits === undefined || data || context || SWARMKEEP_DATA || SWARMKEEP_CONTEXT) return [];
  const found: string[] = [];
  // Skip whatever cannot be read, which must not hide the command's own error.
  for (const name of await contextNames().catch(() => [])) {
    const isFitting = await findContext(name)
      .then((named) => named !== undefined && fits(chosen(named)))
      .catch(() => false);
    if (isFitting) found.push(name);
  }
  return found;
}
