/** Builds embedded/test/driver.c with the sanitizers, and calls the C library through it. */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";

import { staticProgram } from "../../scripts/tooling/packages/lite-programs.js";
import { withTool } from "../tools.js";
import { builtTarget } from "./build.js";
import { IS_EMULATED } from "./built-agent.js";

/** Null and undefined stand for no bytes, and so for the number 0. */
type Argument = Uint8Array | string | number | boolean | null | undefined;

export interface Result {
  /** `accepted`, or the code of the failure. */
  readonly code: string;
  readonly values: readonly Buffer[];
  /** The values of 8 bytes as numbers, and NaN for the others. */
  readonly numbers: readonly number[];
}

export type Driver = (command: string, ...args: readonly Argument[]) => Promise<Result>;

function hexOf(argument: Argument): string {
  if (typeof argument === "number" || typeof argument === "boolean")
    return BigInt(argument).toString(16).padStart(16, "0");
  return Buffer.from(argument ?? "").toString("hex");
}

/** Returns the command that runs the driver. The one for MIPS has no sanitizers. */
function driverCommand(target: string): [string, ...string[]] {
  if (!IS_EMULATED) return [builtTarget(target, `test/${target}`)];
  return ["qemu-mips-static", staticProgram("mips", `test/${target}`)];
}

/** Defines tests that share one process of the driver. A report of a sanitizer fails the call that has caused it. */
export function withDriver(define: (call: Driver) => void, target = "swarmkeep-driver"): void {
  withTool("cmake", "the C library", () => {
    let child: ChildProcessByStdio<Writable, Readable, null> | undefined;
    let lines: AsyncIterator<string, undefined>;

    before(function () {
      this.timeout(1_200_000);
      const [program, ...words] = driverCommand(target);
      child = spawn(program, words, { stdio: ["pipe", "pipe", "inherit"] });
      child.stdin.on("error", () => undefined);
      lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    });

    after(async () => {
      if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
      child.stdin.end();
      await once(child, "exit");
    });

    define(async (command, ...args) => {
      child?.stdin.write(`${[command, ...args.map((one) => `x${hexOf(one)}`)].join(" ")}\n`);
      const { value } = await lines.next();
      if (value === undefined) throw new Error(`the driver has ended in the command ${command}`);
      const [code = "", ...words] = value.split(" ");
      const values = words.map((word) => Buffer.from(word.slice(1), "hex"));
      const numbers = values.map((one) => (one.length === 8 ? Number(one.readBigUInt64BE()) : NaN));
      return { code: code === "ok" ? "accepted" : code, values, numbers };
    });
  });
}
