/**
 * A factory line at the API of `fleet run`, on `swarmkeep up` with its defaults. Each of 16 connections adds one device
 * with a code and an idempotency key, and waits for the answer before it sends the next.
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { Agent } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { freePorts } from "../../src/base/net/free-ports.js";
import { httpRequest } from "../../src/base/net/http-request.js";
import { inParallel } from "../../src/base/runtime/in-parallel.js";
import type { AddResult } from "../../src/registrar/operations/add-types.js";
import type { OffchainFigure } from "../figure.js";
import { seconds } from "../ratio.js";

const MAIN = fileURLToPath(new URL("../../src/cli/main.js", import.meta.url));
const DEVICES = 1_000;
const CONNECTIONS = 16;

export const registrarDevicesPerSecond: OffchainFigure = {
  operation: "registrarDevicesPerSecond",
  unit: `devices/s on \`up\`, final and with codes; ${CONNECTIONS} connections, one device in each request`,
  goal: 20,
  atLeast: true,
  best: undefined,
  source: undefined,

  async measure(size = DEVICES) {
    const home = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
    const [mesh, list] = [join(home, "mesh"), join(home, "list.csv")];
    const own = { ...process.env, HOME: home, SWARMKEEP_CONTEXTS: join(home, "contexts") };
    const env = { ...own, SWARMKEEP_CONTEXT: "local", SWARMKEEP_PASSPHRASE_FILE: join(mesh, "passphrase") };
    const run = async (words: string, ...more: string[]): Promise<Record<string, unknown>> => {
      const line = [MAIN, "--json", "fleet", ...words.split(" "), ...more];
      return JSON.parse((await promisify(execFile)(process.execPath, line, { env })).stdout);
    };
    try {
      return await whileRunning(["up", "--data", mesh], own, '"ready":true', async () => {
        await writeFile(list, "serial\nSN-first\n");
        await run("provision first --scope grp:local --first-boot agent --inventory", list);
        const { fleet } = await run("register first");
        const { token } = await run(`token create line --allow add --fleet ${fleet}`);
        const api = `127.0.0.1:${await freePorts(1)}`;
        return whileRunning(["fleet", "run", "--api", api], env, '"event":"api"', () =>
          devicesPerSecond(`http://${api}/v1/fleets/${fleet}/devices`, String(token), size),
        );
      });
    } finally {
      await rm(home, { recursive: true, force: true });
    }
  },
};

/** Starts a command, runs `work` once it has printed `ready`, and stops it. */
async function whileRunning<T>(
  words: readonly string[],
  env: NodeJS.ProcessEnv,
  ready: string,
  work: () => Promise<T>,
): Promise<T> {
  const child = spawn(process.execPath, [MAIN, "--json", ...words], { stdio: ["ignore", "pipe", "pipe"], env });
  // The daemon logs each request.
  createInterface({ input: child.stderr }).on("line", (line) => line.includes('"level":"info"') || console.error(line));
  const ended = once(child, "close");
  try {
    for await (const line of createInterface({ input: child.stdout })) {
      if (line.includes(ready)) return await work();
    }
    throw new Error(`${words.join(" ")} has ended before it was ready`);
  } finally {
    child.kill("SIGINT");
    child.stdout.resume();
    await ended;
  }
}

async function devicesPerSecond(url: string, token: string, count: number): Promise<number> {
  const agent = new Agent({ keepAlive: true, maxSockets: CONNECTIONS });
  const [indexes, batches] = [new Set<number>(), new Set<string>()];
  const add = async (serialNumber: string): Promise<void> => {
    const { status, body } = await httpRequest(url, {
      method: "POST",
      agent,
      headers: {
        authorization: `Bearer ${token}`,
        "content-type": "application/json",
        "idempotency-key": serialNumber,
      },
      body: JSON.stringify({ devices: [{ serialNumber }], withCodes: true }),
      maximumBytes: 1 << 16,
      milliseconds: 300_000,
    });
    const { devices: [device] = [], batch = "" }: Partial<AddResult> = JSON.parse(body.toString());
    if (typeof device?.code !== "string") throw new Error(`${serialNumber} got ${status}: ${body}`);
    indexes.add(device.index);
    batches.add(batch);
  };
  const serials = Array.from({ length: count }, (_, i) => `SN-${i}`);
  const time = await seconds(async () => void (await inParallel(serials, CONNECTIONS, add))).finally(() =>
    agent.destroy(),
  );
  if (indexes.size !== count) throw new Error(`${count} devices got ${indexes.size} indexes`);
  console.error(`${count} devices in ${batches.size} batches`);
  return count / time;
}
