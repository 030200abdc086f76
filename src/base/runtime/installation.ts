/** Commands that add packages to this installation of the program. They work with npm 10 to 12. */
import { existsSync, readFileSync } from "node:fs";
import { basename, dirname, join, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";

import * as v from "../encoding/schema.js";
import { shellWord } from "../statements/shell.js";
import { PACKAGE_FOLDER } from "./package-folder.js";

export interface InstallOptions {
  /** Whether the packages have to run a script that compiles them, which npm 12 allows only by name. */
  readonly compiles?: boolean;
  /** The folder of Swarmkeep's package; by default that of this program. */
  readonly folder?: string;
}

interface Installation {
  readonly kind: "checkout" | "project" | "global";
  /** The value of npm's `--prefix`. */
  readonly prefix: string;
}

/** Returns the name of the Debian package that has installed a folder, which that package's build writes into package.json. */
export function debianPackage(folder: string = fileURLToPath(PACKAGE_FOLDER)): string | undefined {
  const file = join(folder, "package.json");
  if (!existsSync(file)) return undefined;
  const manifest = v.object({ debianPackage: v.optional(v.string()) });
  return v.readJson(manifest, readFileSync(file), v.unexpected("package.json")).debianPackage;
}

/** Returns the command that installs a Debian package, such as `swarmkeep-engines`. */
export function aptCommand(name: string): string {
  return `apt install ./${name}_*.deb`;
}

function installationAt(folder: string): Installation {
  // npm must not change dpkg's folder, /usr/lib/swarmkeep. Node also searches /usr/lib/node_modules.
  if (debianPackage(folder) !== undefined) return { kind: "global", prefix: "/usr" };
  const parent = dirname(folder);
  if (basename(parent) !== "node_modules") return { kind: "checkout", prefix: folder };
  // Node finds packages in every `node_modules` above a file. npm manages the outermost one.
  const top = folder.slice(0, folder.indexOf(`${sep}node_modules${sep}`)) || sep;
  if (existsSync(join(top, "package.json"))) return { kind: "project", prefix: top };
  // Global packages are in PREFIX/lib/node_modules, and on Windows in PREFIX\node_modules.
  if (process.platform === "win32") return { kind: "global", prefix: top };
  return basename(top) === "lib" ? { kind: "global", prefix: dirname(top) } : { kind: "project", prefix: top };
}

/**
 * Returns the command that installs packages where this program finds them, from any working folder.
 * @param packages each as `name@version`; or all that an installation with `--omit=optional` lacks
 */
export function installCommand(packages: readonly string[] | "optional", options: InstallOptions = {}): string {
  const { compiles = false, folder = fileURLToPath(PACKAGE_FOLDER) } = options;
  if (packages === "optional" && debianPackage(folder) !== undefined) return aptCommand("swarmkeep");
  const { kind, prefix } = installationAt(resolve(folder));
  const place = `${kind === "global" ? "--global " : ""}--prefix ${shellWord(prefix)}`;
  if (packages === "optional") {
    return `npm install ${place} --include=optional${kind === "global" ? " ./swarmkeep-VERSION.tgz" : ""}`;
  }
  // In a checkout the packages are optional peers, which npm 11 and 12 skip unless they are given another type.
  const install = `npm install ${place} ${kind === "checkout" ? "--save-dev --no-save " : ""}${packages.join(" ")}`;
  if (!compiles) return install;
  const names = packages.map((one) => one.slice(0, one.lastIndexOf("@")));
  if (kind === "global") return `${install} --allow-scripts=${names.join(",")}`;
  // `install` does not compile a package that is already there. A checkout's package.json already allows the script.
  const compiled = `${install} --ignore-scripts && npm rebuild ${place} ${names.join(" ")}`;
  const allowed = names.map((name) => `allowScripts.${name}=true`).join(" ");
  return kind === "checkout" ? compiled : `npm pkg set ${place} --json ${allowed} && ${compiled}`;
}
