/**
 * A validator's load while no device and no operator asks for anything: a committee of seven, each member in its
 * own process, some time after it took office.
 */
import { fork } from "node:child_process";
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

import type { LocalMesh } from "../../src/local/local-mesh.js";
import { PUBLIC_PARAMETERS } from "../../src/committee/client/parameters.js";
import type { OffchainFigure } from "../figure.js";
import { median } from "../ratio.js";
import { withMesh } from "./local-mesh.js";
import { processorTime } from "./processor-time.js";

/** Warm-up time, in which startup memory is released and most code is compiled. */
const SETTLED_MILLISECONDS = 60_000;
const MEASURED_MILLISECONDS = 60_000;
const BLOCK_SECONDS = 12;

/** Percent of a core of the median validator, and of the process in bare-member.ts. */
async function idlePercent(
  { running, workspace }: LocalMesh,
  statements: number,
): Promise<{ readonly validator: number; readonly bare: number }> {
  const words = [running.node?.webSocketUrl ?? "", workspace.folder.file("bare"), String(statements)];
  const child = fork(new URL("bare-member.js", import.meta.url), words);
  try {
    await sleep(SETTLED_MILLISECONDS);
    const pids = [child.pid as number, ...running.validators.map(({ pid }) => pid)];
    const times = (): Promise<number[]> => Promise.all(pids.map(processorTime));
    const [before, begun] = [await times(), performance.now()];
    await sleep(MEASURED_MILLISECONDS);
    const [after, passed] = [await times(), performance.now() - begun];
    const [bare, ...validators] = after.map((time, i) => (100 * (time - (before[i] as number))) / passed);
    return { validator: median(validators), bare: bare as number };
  } finally {
    child.kill();
  }
}

/** @param field of /proc/PID/status */
async function megabytes({ running }: LocalMesh, field: "VmRSS" | "RssAnon"): Promise<number> {
  const resident = running.validators.map(async ({ pid }) => {
    const text = await readFile(`/proc/${pid}/status`, "utf8");
    return (Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, "m").exec(text)?.[1]) * 1024) / 1e6;
  });
  return median(await Promise.all(resident));
}

function measureLocal(): Promise<Record<string, number>> {
  return withMesh({}, async (local) => {
    // A member signs three statements per interval: head, committee list and checkpoint.
    const { validator, bare } = await idlePercent(local, 3);
    return {
      idleValidatorCpuPercent: validator,
      idleBareCpuPercent: bare,
      validatorResidentMegabytes: await megabytes(local, "VmRSS"),
      validatorPrivateMegabytes: await megabytes(local, "RssAnon"),
    };
  });
}

function measurePublic(): Promise<Record<string, number>> {
  return withMesh(PUBLIC_PARAMETERS, async (local) => {
    await local.ledger.endpoint.send("evm_setIntervalMining", [BLOCK_SECONDS]);
    const { validator, bare } = await idlePercent(local, 0);
    return { idleValidatorCpuPercentPublic: validator, idleBareCpuPercentPublic: bare };
  });
}

const GOALS: Readonly<Record<string, number>> = {
  validatorResidentMegabytes: 100,
  idleValidatorCpuPercent: 1,
  idleValidatorCpuPercentPublic: 0.1,
};
const BARE = "% of a core for a Node process that does only what the protocol requires, with the same settings";

export const idleValidator: readonly OffchainFigure[] = (
  [
    [
      "validatorResidentMegabytes",
      "MB of a member in office, with `MALLOC_ARENA_MAX=1` as in `deploy`; Node alone takes 43",
      measureLocal,
    ],
    ["validatorPrivateMegabytes", "MB of these, without the programs' files that all processes share", measureLocal],
    ["idleValidatorCpuPercent", "% of a core, local settings: a block a second, a head every 10 s", measureLocal],
    ["idleBareCpuPercent", BARE, measureLocal],
    [
      "idleValidatorCpuPercentPublic",
      `% of a core, defaults of a public chain: a block every ${BLOCK_SECONDS} s, a head every 10 min`,
      measurePublic,
    ],
    ["idleBareCpuPercentPublic", BARE, measurePublic],
  ] as const
).map(([operation, unit, measure]) => ({
  operation,
  unit,
  measure,
  goal: GOALS[operation],
  best: undefined,
  source: undefined,
}));
