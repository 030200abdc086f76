/**
 * A "context" stores the paths of data folders, a mesh file and a passphrase file under one name. It applies only if
 * `--context` or SWARMKEEP_CONTEXT names it. There is no stored "current" context, since that would redirect scripts
 * that rely on the default folders.
 */
import { readdir, rm } from "node:fs/promises";
import { homedir } from "node:os";
import { isAbsolute, join, resolve } from "node:path";

import * as v from "../base/encoding/schema.js";
import { makeFolder, readIfPresent, writeAtomically } from "../base/runtime/atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "../base/runtime/errors.js";

/** All paths are absolute. */
export type NamedContext = {
  readonly name: string;
  /** Default data folder for roles that are not listed in `folders`. */
  readonly folder?: string | undefined;
  /** Data folders by role, such as `registrar`. */
  readonly folders?: Readonly<Record<string, string>> | undefined;
  readonly mesh?: string | undefined;
  readonly passphraseFile?: string | undefined;
};

/** Name of the context of `swarmkeep up`, unless another mesh has it. */
export const LOCAL_CONTEXT = "local";
/** Role of the folder of `swarmkeep up`. */
export const OWN_MESH = "own-mesh";

const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,47}$/;
const MAXIMUM_BYTES = 1 << 16;

function contextsFolder(): string {
  return resolve(process.env["SWARMKEEP_CONTEXTS"] || join(homedir(), ".swarmkeep", "contexts"));
}

/** @throws SwarmkeepError `bad-context-name` */
export function checkedContextName(name: string): string {
  if (NAME.test(name)) return name;
  throw new SwarmkeepError(`${JSON.stringify(name.slice(0, 80))} is not a valid name for a context`, {
    kind: "usage",
    code: "bad-context-name",
    advice: "Use 1 to 48 letters, digits, dots, hyphens and underscores, and begin with a letter or a digit.",
  });
}

const fileOf = (name: string): string => join(contextsFolder(), `${checkedContextName(name)}.json`);

/** A context in use. */
export interface ChosenContext extends NamedContext {
  /** Returns a role's folder. If the context names none, returns a context-specific path, never the global default. */
  folderOf(role: string): string;
}

export function chosen(named: NamedContext): ChosenContext {
  const { name, folder, folders } = named;
  return { ...named, folderOf: (role) => folders?.[role] ?? folder ?? join(contextsFolder(), `${name}.data`, role) };
}

const PATH = v.text("an absolute path", isAbsolute);
const CONTEXT = v.looseObject({
  ...v.each(["folder", "mesh", "passphraseFile"], v.optional(PATH)),
  folders: v.optional(v.record(PATH)),
});

/** @throws SwarmkeepError `bad-context-name`, `context-damaged`, and those of files */
export async function findContext(name: string): Promise<NamedContext | undefined> {
  const path = fileOf(name);
  const content = await readIfPresent(path, MAXIMUM_BYTES);
  if (content === undefined) return undefined;
  const damaged = (problem: string): SwarmkeepError =>
    new SwarmkeepError(`the context in ${path} is damaged: ${problem}`, {
      kind: "environment",
      code: "context-damaged",
      advice: "Correct the file, or remove it with `swarmkeep context delete`.",
      details: { path },
    });
  const { folder, folders, mesh, passphraseFile, ...unknown } = v.readEdited(CONTEXT, content, damaged);
  return { ...unknown, name, folder, folders, mesh, passphraseFile };
}

/** @throws SwarmkeepError `no-context`, and errors of `findContext` */
export async function readContext(name: string): Promise<NamedContext> {
  const found = await findContext(name);
  if (found === undefined) throw await noContext(name);
  return found;
}

async function noContext(name: string): Promise<SwarmkeepError> {
  const names = await contextNames();
  const others = names.length === 0 ? "" : `, only ${names.slice(0, 20).join(", ")}`;
  return new SwarmkeepError(`there is no context ${name}${others}`, {
    kind: "usage",
    code: "no-context",
    advice:
      "Check --context and SWARMKEEP_CONTEXT, or create it with `swarmkeep context set`; `swarmkeep up` creates its own.",
    details: { name },
  });
}

export async function contextNames(): Promise<string[]> {
  const files = await readdir(contextsFolder()).catch((error: unknown) => {
    if (systemCode(error) === "ENOENT") return [];
    throw fileError(contextsFolder(), error);
  });
  return files
    .flatMap((file) => /^(.*)\.json$/.exec(file)?.slice(1) ?? [])
    .filter((name) => NAME.test(name))
    .toSorted();
}

export async function writeContext({ name, ...paths }: NamedContext): Promise<void> {
  const path = fileOf(name);
  await makeFolder(contextsFolder());
  await writeAtomically(path, `${JSON.stringify(paths, undefined, 2)}\n`);
}

/** Removes the name, also of a damaged context, and none of its folders. @throws SwarmkeepError `no-context` */
export async function deleteContext(name: string): Promise<void> {
  const path = fileOf(name);
  await rm(path).catch(async (error: unknown) => {
    throw systemCode(error) === "ENOENT" ? await noContext(name) : fileError(path, error);
  });
}
