/** Creates the context of a `swarmkeep up` mesh: a saved set of paths that commands select by name with `--context`. */
import { existsSync } from "node:fs";

import { SwarmkeepError } from "../base/runtime/errors.js";
import { type NamedContext, OWN_MESH, contextNames, findContext, writeContext } from "../terminal/contexts.js";
import { KEYS_ROLE } from "../custody/client/key-folder.js";
import { customerFolder } from "./local-custody.js";
import type { Workspace } from "./workspace.js";

/**
 * Writes the context, and returns its name: `wanted`, or `wanted-2` and so on if that one belongs to something else. Only the
 * context of this folder, or of a mesh whose folder is gone, is replaced.
 * @throws SwarmkeepError those of files
 */
export async function provideContext(workspace: Workspace, wanted: string): Promise<string> {
  const { folder, passphraseFile } = workspace;
  const names = await contextNames();
  for (let number = 1; ; number++) {
    const name = number === 1 ? wanted : `${wanted}-${number}`;
    const before = names.includes(name) ? await readable(name) : undefined;
    const owner = before?.folders?.[OWN_MESH];
    if (names.includes(name) && (owner === undefined || (owner !== folder.path && existsSync(owner)))) continue;
    const folders = {
      ...(owner === folder.path && before?.folders),
      [OWN_MESH]: folder.path,
      operator: folder.file("operator"),
      registrar: folder.file("registrar"),
      verifier: folder.file("verifier"),
      [KEYS_ROLE]: customerFolder(workspace),
    };
    await writeContext({ name, folders, mesh: folder.file("operator", "mesh.json"), passphraseFile });
    return name;
  }
}

function readable(name: string): Promise<NamedContext | undefined> {
  return findContext(name).catch((error: unknown) => {
    if (error instanceof SwarmkeepError && error.code === "context-damaged") return undefined;
    throw error;
  });
}
