#!/usr/bin/env node
/**
 * The command `swarmkeep`. Checks the version of Node first, before it loads anything that an old version cannot parse.
 * Each group of commands is loaded on demand, so that a device does not need the memory of a validator.
 */
import { setMaxListeners } from "node:events";

import { loadHttpAlone } from "../base/runtime/lean-http.js";
import { endWithOwner } from "../base/runtime/owner.js";
import { exitOnOldNode } from "./node-versions.js";

/** Listener limit. One abort signal can serve requests to 32 members, but Node warns at 11 listeners by default. */
const LISTENERS = 100;

async function main(): Promise<void> {
  exitOnOldNode();
  endWithOwner();
  setMaxListeners(LISTENERS);
  // A reader such as `head` closes the pipe before everything is written.
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code !== "EPIPE") throw error;
    process.exit();
  });
  await loadHttpAlone();
  const { run } = await import("./program.js");
  process.exitCode = await run(process.argv);
}

await main();
