/** Locates the bundled anvil executable, and checks that this machine can run it. */
import { execFile } from "node:child_process";
import { createRequire } from "node:module";
import { promisify } from "node:util";

import { systemCode } from "../base/runtime/errors.js";
import { aptCommand, debianPackage } from "../base/runtime/installation.js";
import { LedgerError } from "./errors.js";

const MACHINE = `${process.platform}-${process.arch === "x64" ? "amd64" : process.arch}`;
const PATIENCE_MILLISECONDS = 120_000;

/** Returns the path of the executable; undefined if it is not installed. */
export function anvilProgram(): string | undefined {
  try {
    return createRequire(import.meta.url).resolve(`@foundry-rs/anvil-${MACHINE}/bin/anvil`);
  } catch {
    return undefined;
  }
}

/** Tries the program, and returns why it cannot run; undefined if it can. */
export async function anvilProblem(program = anvilProgram()): Promise<string | undefined> {
  if (program === undefined) return `no build for ${MACHINE} is installed`;
  try {
    await promisify(execFile)(program, ["--version"], { timeout: PATIENCE_MILLISECONDS });
    return undefined;
  } catch (error) {
    const { stderr = "", message } = error as Error & { readonly stderr?: string };
    if (/GLIBC_[\d.]+' not found/.test(stderr)) return "it needs glibc 2.35 or newer, and this system has an older one";
    // The executable exists, so ENOENT means that glibc's loader is missing. With a compatibility layer, musl's loader
    // fails to relocate symbols instead.
    if (systemCode(error) === "ENOENT" || stderr.includes("Error relocating")) {
      return "it needs glibc, and this system has another C library, such as Alpine's musl";
    }
    return (stderr || message).trim().replace(/\s+/g, " ").slice(0, 300);
  }
}

/**
 * Checks that anvil can run on this machine.
 * @throws LedgerError `node-ended`, with the cause and the other chains that a mesh can use
 */
export async function expectAnvil(program = anvilProgram()): Promise<void> {
  const problem = await anvilProblem(program);
  if (problem === undefined) return;
  if (debianPackage() !== undefined) {
    const remedy = `Use \`swarmkeep up --node geth\`, after \`${aptCommand("swarmkeep-engines")}\`. The demonstration, and a mesh that already runs on anvil, need Swarmkeep's npm package.`;
    throw new LedgerError("node-ended", "the Debian package has no anvil", {}, undefined, remedy);
  }
  const advice =
    "Run `npx hardhat node` in a Hardhat project, and then `swarmkeep up --rpc http://127.0.0.1:8545`. For a chain that is kept, install geth and use `swarmkeep up --node geth`. Both create a new mesh: if the folder already has one, choose another folder with --data.";
  throw new LedgerError("node-ended", `the embedded chain, anvil, cannot run here: ${problem}`, {}, undefined, advice);
}
