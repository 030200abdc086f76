/** Hardhat's minimal project outside the checkout, in which a test types commands as a user does. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";

import { expect } from "chai";

import { scratchFolder } from "../base/runtime/scratch.js";
import { OWN_CONTEXTS, forgetPid, watchPid } from "../e2e/processes.js";

const TEMPLATE = "node_modules/hardhat/templates/03-minimal";

/** Creates the files of `hardhat --init`. The first `npm install` installs their packages too. */
export async function emptyProject(): Promise<string> {
  const folder = await scratchFolder();
  cpSync(TEMPLATE, folder, { recursive: true });
  const manifest = readFileSync(join(TEMPLATE, "package.json"), "utf8");
  writeFileSync(join(folder, "package.json"), manifest.replaceAll("workspace:", ""));
  return folder;
}

/** Has this process's Node, and none of the settings of this checkout's npm and test runner. */
function userEnvironment(): NodeJS.ProcessEnv {
  const own = /^(npm_|INIT_CWD|NODE$|NODE_ENV$|NODE_OPTIONS$|HARDHAT_|HH_|SWARMKEEP_)/i;
  const inherited = Object.entries(process.env).filter(([name]) => !own.test(name));
  const path = (process.env["PATH"] ?? "").split(delimiter).filter((folder) => !folder.includes("node_modules"));
  const npm = { npm_config_audit: "false", npm_config_fund: "false", npm_config_prefer_offline: "true" };
  const PATH = [dirname(process.execPath), ...path].join(delimiter);
  return { ...Object.fromEntries(inherited), ...OWN_CONTEXTS, ...npm, PATH };
}

export interface Terminal {
  /** Resolves when the command has printed the text, and fails if it ends first. */
  prints(text: string): Promise<void>;
  /** Returns the output of the command, and fails unless its exit code is 0. */
  succeeds(): Promise<string>;
  /** Presses Ctrl-C, and waits until the command has ended. */
  interrupt(): Promise<void>;
}

export function type(line: string, cwd: string): Terminal {
  const options = { cwd, env: userEnvironment(), detached: true };
  const child = spawn("bash", ["-c", `${line} 2>&1`], { ...options, stdio: ["ignore", "pipe", "inherit"] });
  const group = -(child.pid as number);
  watchPid(group);
  let [output, hasEnded] = ["", false];
  child.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
  const ended = once(child, "close").then(([code]) => {
    hasEnded = true;
    forgetPid(group);
    return code as number | null;
  });
  return {
    async prints(text) {
      while (!output.includes(text)) {
        expect(hasEnded, `${line} has ended:\n${output}`).to.equal(false);
        await Promise.race([ended, once(child.stdout, "data")]);
      }
    },
    async succeeds() {
      expect(await ended, `${line}:\n${output}`).to.equal(0);
      return output;
    },
    async interrupt() {
      if (!hasEnded) process.kill(group, "SIGINT");
      await ended;
    },
  };
}
