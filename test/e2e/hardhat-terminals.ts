/** The checkout as a Hardhat project with a mesh folder of its own, and terminals in which commands are typed. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

import { expect } from "chai";

import { OWN_CONTEXTS, forgetPid, watchPid } from "./processes.js";
import { eventually } from "./waiting.js";

export interface Terminal {
  readonly ended: Promise<{ code: number | null; output: string }>;
  /** Waits for a text, and returns all output so far. */
  prints(text: string | RegExp): Promise<string>;
  /** Sends a signal to the terminal's process group, by default that of Ctrl-C. */
  interrupt(signal?: string): Terminal["ended"];
}

/** Returns the first Hardhat command of a page that has this word. */
export function commandWith(word: string, page: string): string {
  const commands = readFileSync(page, "utf8").match(/^npx hardhat \w+[^#\n]*/gm) ?? [];
  return commands.find((line) => line.includes(word))?.trim() ?? expect.fail(`${page} has no command with ${word}`);
}

/** After Ctrl-C, npx exits with 130 whatever the command's code is. */
export const withoutNpx = (line: string): string => line.replace("npx ", `${resolve("node_modules/.bin")}/`);

export const partsOf = (output: string, pattern: RegExp): string[] =>
  pattern.exec(output)?.slice(1) ?? expect.fail(output);

/** Returns the output of a command that succeeds without the Solidity compiler. */
export async function outputOf(terminal: Terminal): Promise<string> {
  const { code, output } = await terminal.ended;
  expect(code, output).to.equal(0);
  expect(output).not.to.match(/compil/i);
  return output;
}

export class Terminals {
  /** Within the checkout, so that Hardhat finds its packages, but apart from a mesh of the developer. */
  readonly cwd: string;
  /** The data folder of the mesh. */
  readonly folder: string;
  readonly #open: Terminal[] = [];

  constructor(port?: number) {
    mkdirSync("cache", { recursive: true });
    this.cwd = mkdtempSync(resolve("cache", "workflow-"));
    this.folder = join(this.cwd, ".swarmkeep.hardhat");
    symlinkSync(resolve("scripts"), join(this.cwd, "scripts"));
    const swarmkeep = JSON.stringify({ folder: this.folder, port });
    const config = `import config from "../../hardhat.config.js";\nexport default { ...config, swarmkeep: ${swarmkeep} };\n`;
    writeFileSync(join(this.cwd, "hardhat.config.ts"), config);
  }

  /** Runs a command in a new terminal. */
  type(line: string): Terminal {
    const inherited = Object.entries(process.env).filter(([name]) => !/^(npm_|HARDHAT_|SWARMKEEP_)/.test(name));
    const env = { ...Object.fromEntries(inherited), ...OWN_CONTEXTS };
    const child = spawn("/bin/sh", ["-c", `exec ${line} 2>&1`], { cwd: this.cwd, env, detached: true });
    const group = -(child.pid as number);
    watchPid(group);
    let [output, hasEnded] = ["", false];
    child.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
    const ended = once(child, "close").then(([code]) => {
      hasEnded = true;
      forgetPid(group);
      return { code: code as number | null, output };
    });
    const terminal: Terminal = {
      ended,
      async prints(text) {
        const isPrinted = (): boolean => (typeof text === "string" ? output.includes(text) : text.test(output));
        await eventually(`${line} prints ${text}`, async () => hasEnded || isPrinted() || undefined, 500);
        expect(isPrinted(), `${text} in ${output}`).to.equal(true);
        return output;
      },
      interrupt(signal = "SIGINT") {
        if (!hasEnded) process.kill(group, signal);
        return ended;
      },
    };
    this.#open.push(terminal);
    return terminal;
  }

  async interruptAll(): Promise<void> {
    for (const terminal of this.#open.splice(0).reverse()) await terminal.interrupt();
  }

  async remove(): Promise<void> {
    await this.interruptAll();
    rmSync(this.cwd, { recursive: true, force: true });
  }
}
