/** Builds embedded/test/driver.c with the sanitizers, and calls the C library through it. */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { run, withTool } from "../tools.js";

const SOURCE = fileURLToPath(new URL("../../embedded", import.meta.url));
const BUILD = fileURLToPath(new URL("../../cache/lite/driver", import.meta.url));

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

/** Builds one at a time, since several test files share the folder. */
async function build(): Promise<void> {
  mkdirSync(BUILD, { recursive: true });
  const configure = ["-S", SOURCE, "-B", BUILD, "-DSWARMKEEP_TESTS=ON", "-DSWARMKEEP_SANITIZE=ON"];
  for (const args of [configure, ["--build", BUILD, "--target", "swarmkeep-driver"]]) {
    const { code, stdout, stderr } = await run("flock", [BUILD, "cmake", ...args], "", 600);
    expect(code, stdout + stderr).to.equal(0);
  }
}

/** Defines tests that share one process of the driver. A report of a sanitizer fails the call that has caused it. */
export function withDriver(define: (call: Driver) => void): void {
  withTool("cmake", "the C library", () => {
    let child: ChildProcessByStdio<Writable, Readable, null> | undefined;
    let lines: AsyncIterator<string, undefined>;

    before(async function () {
      this.timeout(1_200_000);
      await build();
      child = spawn(`${BUILD}/test/swarmkeep-driver`, { stdio: ["pipe", "pipe", "inherit"] });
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
