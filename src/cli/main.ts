#!/usr/bin/env node
/**
 * The command `swarmkeep`. Checks the version of Node first, before it loads anything that an old version cannot parse.
 * Each group of commands is loaded on demand, so that a device does not need the memory of a validator.
 */
import { setMaxListeners } from "node:events";

import { loadHttpAlone } from "../base/runtime/lean-http.js";
import { endWithOwner } from "../base/runtime/owner.js";
import { SUPPORTED_NODE, isSupportedNode } from "./node-versions.js";

const REQUIRED_MAJOR = 20;
/** Exit code for problems of the environment (src/base/runtime/errors.ts). */
const ENVIRONMENT = 3;
/** Listener limit. One abort signal can serve requests to 32 members, but Node warns at 11 listeners by default. */
const LISTENERS = 100;

/** Other versions from Node 20 on are not refused, since devices have run released versions on them. */
function warnOfNode(version: string): void {
  const [code, message] = ["node-unsupported", `swarmkeep supports ${SUPPORTED_NODE}, but this is ${version}`];
  const advice = "Install a supported version from nodejs.org.";
  const json = JSON.stringify({ warning: { code, message, advice } });
  process.stderr.write(process.argv.includes("--json") ? `${json}\n` : `warning: ${message} (${code})\n  ${advice}\n`);
}

async function main(): Promise<void> {
  endWithOwner();
  setMaxListeners(LISTENERS);
  // A reader such as `head` closes the pipe before everything is written.
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code !== "EPIPE") throw error;
    process.exit();
  });
  const { node: version } = process.versions;
  if (Number.parseInt(version, 10) < REQUIRED_MAJOR) {
    process.stderr.write(
      `error: swarmkeep needs ${SUPPORTED_NODE}, but this is ${version}: install a newer version from nodejs.org\n`,
    );
    process.exitCode = ENVIRONMENT;
    return;
  }
  if (!isSupportedNode(version)) warnOfNode(version);
  await loadHttpAlone();
  const { run } = await import("./program.js");
  process.exitCode = await run(process.argv);
}

await main();
