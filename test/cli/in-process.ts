/** Runs the command line in this process, for tests of what a command does and prints: most commands take less time than a start of Node. */
import { run } from "../../src/cli/program.js";
import { type Outcome, PASSPHRASE } from "./command-line.js";

/** As `swarmkeep`, but one command at a time, and none that reads the standard input, logs, or waits for a signal. */
export async function swarmkeepInProcess(
  words: readonly string[],
  environment: Readonly<Record<string, string>> = { SWARMKEEP_PASSPHRASE: PASSPHRASE },
): Promise<Outcome> {
  const { env, stdout, stderr } = process;
  const writers = [stdout.write, stderr.write] as const;
  const printed = { stdout: "", stderr: "" };
  const into = (name: keyof typeof printed) => (text: string | Uint8Array) => {
    printed[name] += Buffer.from(text).toString();
    return true;
  };
  const inherited = Object.entries(env).filter(([name]) => !/^SWARMKEEP_(?!BACKUP_)/.test(name));
  process.env = { ...Object.fromEntries(inherited), ...environment };
  [stdout.write, stderr.write] = [into("stdout"), into("stderr")];
  try {
    const code = await run([process.execPath, "swarmkeep", ...words]);
    // In this way every test of a command also looks for options that it ignores.
    if (printed.stderr.includes("option-unread")) throw new Error(`${words.join(" ")}: ${printed.stderr}`);
    return { code, ...printed };
  } finally {
    process.env = env;
    [stdout.write, stderr.write] = writers;
  }
}
