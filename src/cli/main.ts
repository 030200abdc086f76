#!/usr/bin/env node
/**
 * The command `swarmkeep`. Checks the version of Node first, before it loads anything that an old version cannot parse.
 * Each group of commands is loaded on demand, so that a device does not need the memory of a validator.
 */
import { setMaxListeners } from "node:events";

import { exitCode, fileError, isUnwritable } from "../base/runtime/errors.js";
import { loadHttpAlone } from "../base/runtime/lean-http.js";
import { endWithOwner } from "../base/runtime/owner.js";
import { eraseTemporariesOnSignals } from "../base/runtime/temporaries.js";
import { exitOnOldNode } from "./node-versions.js";

/** Listener limit. One abort signal can serve requests to 32 members, but Node warns at 11 listeners by default. */
const LISTENERS = 100;

async function main(): Promise<void> {
  exitOnOldNode();
  endWithOwner();
  eraseTemporariesOnSignals();
  setMaxListeners(LISTENERS);
  // Messages that go to a file on a full disk must not stop a revocation or an agent. A lost result is a failure.
  process.stderr.on("error", (error) => {
    if (!isUnwritable(error)) throw error;
  });
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    // A reader such as `head` closes the pipe before everything is written.
    if (error.code === "EPIPE") process.exit();
    if (!isUnwritable(error)) throw error;
    if (process.exitCode) return;
    const lost = fileError("the standard output", error);
    process.stderr.write(`error: ${lost.message} (${lost.code})\n`);
    process.exitCode = exitCode(lost);
  });
  await loadHttpAlone();
  const { run } = await import("./program.js");
  process.exitCode = (await run(process.argv)) || process.exitCode;
}

await main();
