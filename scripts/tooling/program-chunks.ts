/**
 * Divides the modules of the bundled program among files. The bundler's own rule gives a file to each combination of
 * some 90 lazy imports, so that a command would still load 300 files. This rule combines only the most used commands:
 * each of them loads exactly its own modules from a few files, and the others load a little more than they need.
 */

/** The modules with which the most used commands begin, by the word that names their files. */
export const COMMANDS: Readonly<Record<string, readonly string[]>> = {
  main: ["src/cli/main.ts"],
  help: ["src/cli/program.ts"],
  device: ["src/cli/device.ts", "src/base/runtime/blst.ts"],
  mesh: ["src/commands/mesh/mesh.ts"],
  fleet: ["src/commands/fleet/fleet.ts"],
  validator: ["src/commands/validator/validator.ts", "src/daemon/daemon.ts"],
};

/** Returns modules with all that they import statically, directly or not. */
export function reachable(ids: readonly string[], importsOf: (id: string) => readonly string[]): Set<string> {
  const found = new Set(ids);
  for (const id of found) for (const next of importsOf(id)) found.add(next);
  return found;
}

export interface ModuleGraph {
  getModuleInfo(id: string): { readonly importedIds: readonly string[] } | null;
}

/**
 * Returns a function that names the file of a module, or leaves it to the bundler. A module's imports are used by at
 * least its own commands, and need at most its own packages, so the files form no cycle.
 * @param pathOf resolves a path of the checkout
 * @param needOf names what a module needs and a device may lack. Only modules with the same needs share a file.
 * @param mostUsed the commands to combine, if the bundle lacks some of `COMMANDS`
 */
export function chunkNames(
  pathOf: (name: string) => string,
  needOf: (id: string) => string | undefined,
  mostUsed: typeof COMMANDS = COMMANDS,
): (id: string, graph: ModuleGraph) => string | undefined {
  const imports = new Map<string, readonly string[]>();
  let used: [command: string, modules: Set<string>][] | undefined;
  return (id, graph) => {
    const importsOf = (one: string): readonly string[] => {
      if (!imports.has(one)) imports.set(one, graph.getModuleInfo(one)?.importedIds ?? []);
      return imports.get(one) ?? [];
    };
    used ??= Object.entries(mostUsed).map(([command, names]) => {
      const absent = names.find((name) => graph.getModuleInfo(pathOf(name)) === null);
      if (absent !== undefined) throw new Error(`the program lacks ${absent}: correct program-chunks.ts`);
      return [command, reachable(names.map(pathOf), importsOf)];
    });
    const commands = used.filter(([, modules]) => modules.has(id)).map(([command]) => command);
    if (commands.length === 0 || commands.includes("main")) return undefined;
    const needs = new Set([...reachable([id], importsOf)].flatMap((one) => needOf(one) ?? []));
    return [commands.join("-"), ...[...needs].toSorted()].join(".");
  };
}
