/** The package `swarmkeep`: the files of the npm package, with its dependencies as the lock file has them. */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";

import manifest from "../../../package.json" with { type: "json" };
import type { Control } from "./archive.js";
import { BuildError, CHECKOUT, copy, copyFolder, output } from "./files.js";
import { addPkcs11 } from "./pkcs11.js";
import { HOME, addFrame, addHelp, addLauncher, addNode, programControl } from "./program.js";

const DESCRIPTION = [
  "certificate authority for fleets of devices that no single machine holds",
  "The command swarmkeep for all roles: validator, founder, registrar, holder,",
  "explorer and device. It has its own Node.js, and a systemd unit for each role.",
];

/** anvil has 43 MB, and serves only meshes on one machine, which can also run on geth. */
const LIBRARIES = Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies }).filter(
  (name) => !name.startsWith("@foundry-rs/anvil"),
);

/** Types, source maps, other platforms' binaries, and a library's own tests and manual. */
const UNUSED = /\.([cm]?ts|map|bare)$|^prebuilds\/(?!linux-x64\/)|^(tests?|docs|examples?|benchmarks?)\/|(^|\/)\./;

interface Dependencies {
  readonly dependencies?: object;
  readonly optionalDependencies?: object;
}

/** Finds a library as Node does, from the folder of the package that needs it. */
function folderOf(name: string, from: string): string | undefined {
  const folder = join(from, "node_modules", name);
  if (existsSync(folder)) return folder;
  return relative(CHECKOUT, from) === "" ? undefined : folderOf(name, dirname(from));
}

function libraryFolders(): Set<string> {
  const needed = (name: string, from: string): string => {
    const folder = folderOf(name, from);
    if (folder === undefined) throw new BuildError(`node_modules lacks ${name}: run npm ci`);
    return folder;
  };
  const found = new Set(LIBRARIES.map((name) => needed(name, CHECKOUT)));
  for (const folder of found) {
    const own = JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as Dependencies;
    for (const name of Object.keys(own.dependencies ?? {}))
      if (!name.startsWith("@types/")) found.add(needed(name, folder));
    for (const name of Object.keys(own.optionalDependencies ?? {})) found.add(folderOf(name, folder) ?? folder);
  }
  return found;
}

function packedFiles(): string[] {
  const report = output("npm", ["pack", "--dry-run", "--ignore-scripts", "--foreground-scripts=false", "--json"]);
  // npm 12 reports an object by name, and earlier versions a list.
  const [packed] = Object.values(JSON.parse(report) as Record<string, { files: { path: string }[] }>);
  return (packed?.files ?? []).map(({ path }) => path);
}

export function stageServer(root: string): Control {
  const isUsed = (file: string): boolean => !/\.d\.ts$|^deploy\/(debian|systemd|monitoring|nginx)\//.test(file);
  for (const file of packedFiles().filter(isUsed)) copy(join(CHECKOUT, file), join(root, HOME, file));
  for (const folder of libraryFolders()) {
    const isWanted = (file: string): boolean => !file.startsWith("node_modules/") && !UNUSED.test(file);
    copyFolder(folder, join(root, HOME, relative(CHECKOUT, folder)), isWanted);
  }
  addPkcs11(root);
  addFrame(root, "swarmkeep");
  addLauncher(root, "age-plugin-swarmkeep", "age-plugin");
  addNode(root, "swarmkeep", "amd64");
  addHelp(root);
  return programControl("swarmkeep", "amd64", DESCRIPTION);
}
