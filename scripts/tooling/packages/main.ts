/**
 * `npm run package`: writes the Debian packages and the archives of swarmkeep-lite into `packages`.
 * `npm run package -- agent engines`: only these, of `server`, `engines`, `agent`, `agent-arm64` and `lite`.
 * `--engines FOLDER`, or SWARMKEEP_ENGINES: takes geth and cometbft from that folder, instead of compiling them.
 * `--out FOLDER`: writes the packages there.
 *
 * A commit always gives the same bytes.
 */
import { mkdirSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import { parseArgs } from "node:util";

import { stageAgent } from "./agent.js";
import { type Control, expectDpkg, writeArchive } from "./archive.js";
import { stageEngines } from "./engines.js";
import { BuildError, bytesIn, output } from "./files.js";
import { liteArchives } from "./lite.js";
import { stageServer } from "./server.js";

type Stage = (root: string, engines: string | undefined) => Control | Promise<Control>;

const STAGES = new Map<string, Stage>([
  ["server", stageServer],
  ["agent", (root) => stageAgent(root, "amd64")],
  ["agent-arm64", (root) => stageAgent(root, "arm64")],
  ["engines", stageEngines],
]);

const NAMES = [...STAGES.keys(), "lite"];

const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;

async function main(work: string): Promise<void> {
  const options = { engines: { type: "string" }, out: { type: "string", default: "packages" } } as const;
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const unknown = positionals.find((name) => !NAMES.includes(name));
  if (unknown !== undefined) throw new BuildError(`choose among ${NAMES.join(", ")}, not ${unknown}`);
  // The server's native libraries come from node_modules.
  if (process.platform !== "linux" || process.arch !== "x64") throw new BuildError("build on Debian 12 for amd64");
  const isWanted = (name: string): boolean => positionals.length === 0 || positionals.includes(name);
  const show = (file: string, installed: number): void =>
    console.log(`${relative(".", file)}: ${megabytes(statSync(file).size)}, installed ${megabytes(installed)}`);
  mkdirSync(values.out, { recursive: true });
  if (isWanted("lite")) for (const { file, root } of liteArchives(work, resolve(values.out))) show(file, bytesIn(root));
  const stages = [...STAGES].filter(([name]) => isWanted(name));
  if (stages.length === 0) return;
  expectDpkg();
  const engines = values.engines ?? (process.env["SWARMKEEP_ENGINES"] || undefined);
  // Builds `dist` afresh, since it may have files of other commits.
  output("npm", ["run", "--silent", "prepack"]);
  for (const [name, stage] of stages) {
    const root = join(work, name);
    const control = await stage(root, engines && resolve(engines));
    const installed = bytesIn(root);
    show(writeArchive(root, control, resolve(values.out)), installed);
  }
}

// Folders get their modes from the umask.
process.umask(0o022);
// With any other value, Vite bundles for development, with the paths of the sources.
process.env["NODE_ENV"] = "production";
// Outside the checkout, so that a staged program cannot find a library that its package lacks.
const work = mkdtempSync(join(tmpdir(), "swarmkeep-packages-"));
try {
  await main(work);
} catch (error) {
  const isOfUsage = String((error as { code?: unknown }).code).startsWith("ERR_PARSE_ARGS");
  if (!(error instanceof BuildError) && !isOfUsage) throw error;
  console.error(`error: ${(error as Error).message}`);
  process.exitCode = 1;
} finally {
  rmSync(work, { recursive: true, force: true });
}
