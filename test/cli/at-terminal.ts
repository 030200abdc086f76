/** Runs the program at a pseudo-terminal, which `script` provides. */
import { spawn } from "node:child_process";
import { once } from "node:events";

import { shellWord } from "../../src/base/statements/shell.js";
import { guarded } from "../e2e/processes.js";
import { MAIN } from "./command-line.js";

/** Types `answer` after the program's question. @returns its exit code, and all that the terminal showed */
export async function answered(
  answer: string,
  words: readonly string[],
  variables: Readonly<Record<string, string>> = {},
): Promise<{ readonly code: number; readonly shown: string }> {
  const line = [process.execPath, MAIN, ...words].map(shellWord).join(" ");
  const env = { PATH: process.env["PATH"], TERM: "xterm", ...variables };
  const child = spawn("script", ["-qec", line, "/dev/null"], { env, stdio: ["pipe", "pipe", "inherit"] });
  guarded(child);
  let shown = "";
  const hasAsked = (): boolean => shown.includes("[y/N]");
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    const wasAnswered = hasAsked();
    shown += text;
    if (!wasAnswered && hasAsked()) child.stdin.write(`${answer}\r`);
  });
  const [code] = (await once(child, "close")) as [number];
  return { code, shown };
}
