/** The parts that the packages of the server and of the agent share. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";

import manifest from "../../../package.json" with { type: "json" };
import type { Control } from "./archive.js";
import { type Architecture, NODE, NODE_VERSION, unpack } from "./downloads.js";
import { CACHE, CHECKOUT, commitTime, copy, copyFolder, filesIn, output, readSource, write } from "./files.js";
import { type ProgramPackage, filled, programScripts, systemdFiles } from "./services.js";

/** The folder that has the role of the npm package's root. */
export const HOME = "usr/lib/swarmkeep";

const COMPLETIONS = {
  bash: "usr/share/bash-completion/completions/swarmkeep",
  zsh: "usr/share/zsh/vendor-completions/_swarmkeep",
  fish: "usr/share/fish/vendor_completions.d/swarmkeep.fish",
};

/** The standalone tools serve containers, which have no systemd. */
const DEPENDS = ["systemd | systemd-standalone-sysusers", "systemd | systemd-standalone-tmpfiles"];

export function programControl(
  name: ProgramPackage,
  architecture: Architecture,
  description: readonly string[],
): Control {
  // Without `Replaces`, dpkg would refuse the agent by itself, and not ask the server's prerm, which names the next step.
  const relations =
    name === "swarmkeep"
      ? { Suggests: "swarmkeep-engines", Conflicts: "swarmkeep-agent", Replaces: "swarmkeep-agent" }
      : { Suggests: "tpm2-tools", Conflicts: "swarmkeep", Replaces: "swarmkeep" };
  const scripts = programScripts(name);
  return { name, architecture, description, scripts, depends: DEPENDS, relations };
}

export function addLauncher(root: string, command: string, entry: string): void {
  write(join(root, "usr/bin", command), filled("launcher", { ENTRY: entry }), 0o755);
}

/** Adds all but the code, Node and the manual pages. */
export function addFrame(root: string, name: ProgramPackage): void {
  // src/base/runtime/installation.ts reads `debianPackage`, to give the right advice.
  const { version, license, type } = manifest;
  const own = { name: manifest.name, version, license, type, debianPackage: name };
  write(join(root, HOME, "package.json"), `${JSON.stringify(own, undefined, 2)}\n`);
  addLauncher(root, "swarmkeep", "main");
  for (const script of ["swarmkeep-as", "swarmkeep-reload"])
    copy(join(CHECKOUT, "deploy/systemd", script), join(root, "usr/sbin", script), 0o755);
  for (const [path, text] of Object.entries(systemdFiles(name))) write(join(root, path), text);
  const share = join(root, "usr/share/swarmkeep");
  copyFolder(join(CHECKOUT, "deploy/systemd/drop-ins"), join(share, "drop-ins"));
  copyFolder(join(CHECKOUT, "deploy/monitoring"), join(share, "monitoring"), (file) => !file.includes(".test."));
  copyFolder(join(CHECKOUT, "deploy/nginx"), join(share, "nginx"));
  const documents = join(root, "usr/share/doc", name);
  write(join(documents, "copyright"), filled("copyright", { NODE: NODE_VERSION }));
  write(join(documents, "changelog"), readSource("CHANGELOG.md"));
  compress(documents, ["changelog"]);
}

export function addNode(root: string, name: ProgramPackage, architecture: Architecture): void {
  const folder = mkdtempSync(`${root}-node-`);
  unpack(NODE[architecture], folder, CACHE);
  copy(join(folder, "bin/node"), join(root, HOME, "bin/node"), 0o755);
  copy(join(folder, "LICENSE"), join(root, "usr/share/doc", name, "node-license.txt"));
  rmSync(folder, { recursive: true });
}

/** Lets the program in `root`, which has to be for amd64, write its manual pages and completion scripts into `into`. */
export function addHelp(root: string, into = root): void {
  const main = join(root, HOME, "dist/src/cli/main.js");
  const swarmkeep = (...words: string[]): string =>
    output(process.execPath, [main, ...words], root, { SWARMKEEP_CONTEXT: "" });
  for (const [shell, path] of Object.entries(COMPLETIONS)) write(join(into, path), swarmkeep("completion", shell));
  const [written, pages] = [mkdtempSync(`${root}-man-`), join(into, "usr/share/man/man1")];
  swarmkeep("man", "--out", written);
  const day = commitTime().toISOString().slice(0, 10);
  for (const page of filesIn(written))
    write(join(pages, page), readFileSync(join(written, page), "utf8").replace(/(?<=^\.TH \S+ 1 )\S+/, day));
  compress(pages, filesIn(pages));
}

/** Uses Debian's gzip, since the output of Node's zlib depends on its version and on the processor. */
function compress(folder: string, files: readonly string[]): void {
  output("gzip", ["--best", "--no-name", ...files], folder, { GZIP: "" });
}
