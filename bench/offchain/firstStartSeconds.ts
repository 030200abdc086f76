/** A newcomer's wait after `npm ci`: time from `npm start` to the first device with a certificate. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

import type { OffchainFigure } from "../figure.js";

const PROJECT = fileURLToPath(new URL("../../../", import.meta.url));

export const firstStartSeconds: OffchainFigure = {
  operation: "firstStartSeconds",
  unit: "s from `npm start` to the first certificate, with 7 validators on this machine",
  goal: 40,
  best: undefined,
  source: undefined,

  async measure() {
    const folder = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
    const args = ["start", "--silent", "--", "--once", "--json", "--data", join(folder, "mesh")];
    const begun = performance.now();
    const child = spawn("npm", args, { cwd: PROJECT, stdio: ["ignore", "pipe", "inherit"] });
    const ended = once(child, "close");
    try {
      for await (const line of createInterface({ input: child.stdout })) {
        if (line.startsWith('{"step":"enrol"')) return (performance.now() - begun) / 1000;
      }
      throw new Error("it ended before a device had a certificate");
    } finally {
      child.kill("SIGINT");
      // Wait for the mesh to exit before deleting its folder.
      child.stdout.resume();
      await ended;
      await rm(folder, { recursive: true, force: true });
    }
  },
};
