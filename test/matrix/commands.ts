/** Runs command lines in this process, several at once. Importing this file redirects what they print. */
import { AsyncLocalStorage } from "node:async_hooks";

import { KeyedQueues } from "../../src/base/runtime/work-queue.js";
import { run } from "../../src/cli/program.js";
import { withConsent } from "../cli/permanent-commands.js";

const printing = new AsyncLocalStorage<{ stdout: string; stderr: string }>();
for (const name of ["stdout", "stderr"] as const) {
  const write = process[name].write.bind(process[name]);
  process[name].write = (text: string | Uint8Array) => {
    const printed = printing.getStore();
    if (printed === undefined) return write(text);
    printed[name] += Buffer.from(text).toString();
    return true;
  };
}

/** A command locks its data folder. */
const folders = new KeyedQueues();

/**
 * Runs a command with `--json` and the consent to a permanent change, and returns its last result.
 * @param words are split at spaces, unlike `more`
 * @throws Error with the words and all that the command has printed
 */
export function swarmkeep<T = unknown>(folder: string, words: string, ...more: string[]): Promise<T> {
  return folders.run(folder, async () => {
    const printed = { stdout: "", stderr: "" };
    const line = [
      process.execPath,
      "swarmkeep",
      "--json",
      `--data=${folder}`,
      ...withConsent([...words.split(" "), ...more]),
    ];
    if ((await printing.run(printed, () => run(line))) !== 0)
      throw new Error(`${words}: ${printed.stderr}${printed.stdout}`.trim());
    return JSON.parse(printed.stdout.split(/^(?=\{)/m).at(-1) || "null") as T;
  });
}
