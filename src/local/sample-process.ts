/** Runs the sample devices in a process of their own, since their work would delay a Hardhat node in this one. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";

import { killAtExit } from "../base/runtime/children.js";
import { OWNED_ENVIRONMENT } from "../base/runtime/owner.js";
import { shareCompiledCode } from "./compile-cache.js";

const ENTRY = fileURLToPath(new URL("../local/sample-main.js", import.meta.url));

/** Starts the process, which prints to this one's terminal. @returns a function that ends it */
export function startSampleProcess(folder: string, devices: number): () => Promise<void> {
  // In a process group of its own, as in `startDaemon`.
  const child = spawn(process.execPath, [ENTRY, folder, String(devices)], {
    stdio: ["ignore", "inherit", "inherit", "ipc"],
    env: { ...shareCompiledCode(), ...process.env, ...OWNED_ENVIRONMENT },
    detached: true,
  });
  killAtExit(child);
  const ended = once(child, "exit").catch((error: unknown) =>
    process.stderr.write(`The devices cannot start: ${error}\n`),
  );
  return async () => {
    // Devices and the registrar's folder survive being killed at any time.
    child.kill();
    await ended;
  };
}
