/**
 * Fails a run whose code has tried to start another program than Node, even if it caught the error: a test that looks
 * for a program would run differently where that is installed. scripts/tooling/test-jobs.mjs adds this file to `npm test`.
 */
import childProcess from "node:child_process";
import { syncBuiltinESMExports } from "node:module";

const attempts = new Set<string>();

function note(program: unknown): void {
  if (program === process.execPath) return;
  const frames = new Error().stack?.split("\n").slice(1) ?? [];
  const caller = frames.find((frame) => !/\bnode:|only-node\.ts/.test(frame)) ?? "";
  // Libraries start the programs that npm has installed with them, such as esbuild.
  if (!caller.includes("node_modules")) attempts.add(`${String(program)} ${caller.trim()}`);
}

function watch<First>(owner: object, name: string, programOf: (first: First) => unknown): void {
  const original = Reflect.get(owner, name) as (...args: unknown[]) => unknown;
  Reflect.set(owner, name, function (this: unknown, first: First, ...others: unknown[]) {
    note(programOf(first));
    return original.call(this, first, ...others);
  });
}

// All asynchronous functions of the module call this method.
watch(childProcess.ChildProcess.prototype, "spawn", ({ file }: { file: string }) => file);
for (const name of ["spawnSync", "execFileSync", "execSync"]) watch(childProcess, name, (program) => program);
syncBuiltinESMExports();

// Not a hook of Mocha, whose failure would prevent the hooks that clean up.
process.once("exit", () => {
  for (const attempt of attempts) {
    console.error(`error: only tests outside test/suite.txt may start ${attempt}`);
    process.exitCode = 1;
  }
});
