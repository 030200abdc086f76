/** The package `swarmkeep-engines`: geth and CometBFT, unmodified, with the licences and sources of all their modules. */
import { existsSync, mkdirSync, readFileSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";

import type { Control } from "./archive.js";
import { BuildError, CACHE, copy, output, write } from "./files.js";
import { engineScripts, filled } from "./services.js";

export interface Engine {
  readonly module: string;
  readonly command: string;
  readonly version: string;
  /** The module's hash, as in go.sum. Its own go.sum pins all other modules. */
  readonly sum: string;
}

export const ENGINES: readonly Engine[] = [
  {
    module: "github.com/ethereum/go-ethereum",
    command: "geth",
    version: "v1.17.12",
    sum: "h1:qLnMdxy6Dp8IghNo8l+oF4wuA5nIIXB6w7BWuuKKx0w=",
  },
  {
    module: "github.com/cometbft/cometbft",
    command: "cometbft",
    version: "v0.40.1",
    sum: "h1:mYA1p9Ud0nkh3cMdC9z+ruiGkpEB+dSjIZ/jegMnsz4=",
  },
];

/** The compiler and the settings that determine a program's bytes. Another version of Go downloads this one. */
const GO = {
  GOTOOLCHAIN: "go1.27.5",
  GOAMD64: "v1",
  // An empty value would let the user's `go env -w` apply.
  GOFLAGS: "-buildvcs=false",
  CGO_ENABLED: "1",
  CC: "gcc",
  CGO_CFLAGS: "-O2 -g",
  CGO_LDFLAGS: "-O2 -g",
};

const DESCRIPTION = [
  "engines of a Swarmkeep consortium's ledger",
  "geth and CometBFT, in the versions with which Swarmkeep is tested. They are",
  "in /usr/lib/swarmkeep-engines, where the command swarmkeep finds them.",
];

const mainOf = ({ module, command }: Engine): string => `${module}/cmd/${command}`;

function compiled(engine: Engine): string {
  const folder = join(CACHE, `${engine.command}-${engine.version}-${GO.GOTOOLCHAIN}`);
  if (!existsSync(join(folder, engine.command))) {
    console.log(`Compiling ${engine.command}, which takes some minutes ...`);
    const words = ["install", "-trimpath", "-ldflags=-s -w", `${mainOf(engine)}@${engine.version}`];
    output("go", words, CACHE, { ...GO, GOBIN: folder });
  }
  return join(folder, engine.command);
}

/**
 * Checks a program's build information, and returns its modules as `PATH@VERSION`.
 * @param report the output of `go version -m`
 */
export function modulesOf(engine: Engine, report: string): string[] {
  const rows = report.split("\n").map((line) => line.trim().split("\t"));
  const expected = [
    ["path", mainOf(engine)],
    ["mod", engine.module, engine.version, engine.sum],
    ["build", "GOOS=linux"],
    ["build", "GOARCH=amd64"],
  ];
  const absent = expected.find((wanted) => !rows.some((row) => row.join() === wanted.join()));
  if (absent !== undefined) {
    const remedy = `Build it with \`go install ${mainOf(engine)}@${engine.version}\`.`;
    throw new BuildError(`\`go version -m\` of ${engine.command} does not report "${absent.join(" ")}". ${remedy}`);
  }
  return rows.filter(([kind]) => kind === "mod" || kind === "dep").map(([, path, version]) => `${path}@${version}`);
}

function licencesIn(title: string, folder: string): string {
  const files = readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isFile() && /^(licen[cs]e|unlicense|copying|notice|patents)/i.test(entry.name))
    .map(({ name }) => `==== ${title}: ${name}\n\n${readFileSync(join(folder, name), "utf8")}\n`);
  return files.join("") || `==== ${title}\n\nThis module has no licence file. Its source states its terms.\n\n`;
}

function licencesOf(modules: readonly string[]): string {
  // The command prints one JSON object for each module.
  const printed = output("go", ["mod", "download", "-json", ...modules], CACHE);
  const found = JSON.parse(`[${printed.replaceAll("}\n{", "},{")}]`) as Record<"Path" | "Version" | "Dir", string>[];
  const ofModules = found.map(({ Path, Version, Dir }) => licencesIn(`${Path}@${Version}`, Dir));
  return [...ofModules, licencesIn("Go", output("go", ["env", "GOROOT"], CACHE, GO).trim())].join("");
}

/** @param prebuilt a folder with both programs; without it, they are compiled */
export function stageEngines(root: string, prebuilt?: string): Control {
  const documents = join(root, "usr/share/doc/swarmkeep-engines");
  mkdirSync(CACHE, { recursive: true });
  for (const engine of ENGINES) {
    const program = prebuilt === undefined ? compiled(engine) : join(prebuilt, engine.command);
    if (!existsSync(program)) throw new BuildError(`${program} does not exist: omit --engines to compile it`);
    const installed = join(root, "usr/lib/swarmkeep-engines", basename(program));
    copy(program, installed, 0o755);
    const report = output("go", ["version", "-m", engine.command], join(installed, ".."));
    write(join(documents, `${engine.command}-licenses.txt`), licencesOf(modulesOf(engine, report)));
    // Omits the profile's path, which names a folder of the machine that has compiled the program.
    write(join(documents, `${engine.command}-modules.txt`), report.replace(/^.*-pgo=.*\n/m, ""));
  }
  const versions = Object.fromEntries(ENGINES.map(({ command, version }) => [command.toUpperCase(), version]));
  write(join(documents, "copyright"), filled("engines.copyright", versions));
  const relations = { Enhances: "swarmkeep" };
  const scripts = engineScripts();
  return { name: "swarmkeep-engines", architecture: "amd64", relations, description: DESCRIPTION, scripts };
}
