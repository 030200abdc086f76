/** Runs `swarmkeep up` like a user. */
import { createInterface } from "node:readline";

import { type Command, command } from "./processes.js";

/** Environment of a command that a shell starts, without npm. */
const SHELL = { npm_command: "" };

const started: Command[] = [];

/** Starts the command. Resolves with its output when the mesh is running. */
export async function up(words: readonly string[], environment = {}): Promise<Command & { readonly printed: string }> {
  const one = command(["up", ...words], { ...SHELL, ...environment });
  started.push(one);
  const lines: string[] = [];
  const reader = createInterface({ input: one.child.stdout as NodeJS.ReadableStream });
  const ready = new Promise<void>((resolve) => {
    reader.on("line", (line) => {
      lines.push(line);
      if (/cert verify/.test(line)) resolve();
    });
  });
  const early = one.ended.then(({ code, stdout, stderr }) => {
    throw new Error(`it ended with ${code}: ${stdout}\n${stderr}`);
  });
  await Promise.race([ready, early]);
  early.catch(() => undefined);
  return { ...one, printed: lines.join("\n") };
}

/** Stops all that `up` has started, also in tests that have failed. */
export async function stopEveryUp(): Promise<void> {
  for (const { child, ended } of started.splice(0)) {
    child.kill("SIGTERM");
    await ended;
  }
}
