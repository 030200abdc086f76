/** Agents renew at the rate of a million: first through a round of the registrar, and then through a handover. */
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

import { DEFAULT_QUOTA } from "../../../src/ca/core/outage-budget.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { median } from "../../ratio.js";
import { Arrivals, type Request, SERVED_GOAL, servedShare } from "../arrivals.js";
import { note } from "../progress.js";
import { approveHandover, untilCopied } from "../requested-handover.js";
import { type Device, withAgent } from "./agents.js";
import { type Cost, costOf, sumOf } from "./day.js";
import { LONGEST_SECONDS } from "./mesh.js";

/** Members compare their records at this interval. */
const SLICE_SECONDS = 30;

export interface Phases {
  readonly perSecond: number;
  /** Both are multiples of `SLICE_SECONDS`. */
  readonly warmUpSeconds: number;
  readonly steadySeconds: number;
}

export interface UnderLoad {
  /** Everything that the validators do in a second before the handover. */
  readonly steadySecond: Cost;
  /** What the handover adds to that. */
  readonly handover: Cost;
  readonly shippedHandoverMegabytes: number;
  readonly handoverOverSteady: number;
}

/** Returns the bytes of all packets on the loopback interface so far. Linux only. */
async function loopbackBytes(): Promise<number> {
  return Number(/^\s*lo:\s*(\d+)/m.exec(await readFile("/proc/self/net/dev", "utf8"))?.[1]);
}

export async function during(
  local: LocalMesh,
  work: () => Promise<unknown>,
): Promise<{ readonly cost: Cost; readonly bytes: number; readonly seconds: number }> {
  const [begun, before] = [performance.now(), await loopbackBytes()];
  const cost = await costOf(local, work);
  return { cost, bytes: (await loopbackBytes()) - before, seconds: (performance.now() - begun) / 1000 };
}

/** Returns as many renewals as the devices' quota allows after their joins. */
function renewalsOf(devices: readonly Device[]): Request[] {
  const renewals = devices.map(
    (device) => (signal: AbortSignal) => withAgent(device, (agent) => agent.renew({ signal })),
  );
  return Array.from({ length: DEFAULT_QUOTA - 1 }, () => renewals).flat();
}

export async function renewThroughHandover(
  local: LocalMesh,
  devices: readonly Device[],
  phases: Phases,
): Promise<UnderLoad> {
  const requestHandover = await approveHandover(local);
  const arrivals = new Arrivals(renewalsOf(devices), phases.perSecond);
  try {
    await sleep(1000 * phases.warmUpSeconds);
    const slices: Awaited<ReturnType<typeof during>>[] = [];
    const steadyWaits = await arrivals.during(async () => {
      while (slices.length * SLICE_SECONDS < phases.steadySeconds)
        slices.push(await during(local, () => sleep(1000 * SLICE_SECONDS)));
    });
    const steadySeconds = slices.reduce((sum, { seconds }) => sum + seconds, 0);
    const steadySecond = sumOf(...slices.map(({ cost }) => [1 / steadySeconds, cost] as const));
    // The median leaves out the registrar's round, so that too little is subtracted rather than too much.
    const bytesPerSecond = median(slices.map(({ bytes, seconds }) => bytes / seconds));
    note(`steady: ${slices.map(({ bytes, seconds }) => Math.round(bytes / seconds / 1e3)).join(", ")} kB a second`);

    let handoverWaits = steadyWaits;
    const { cost, bytes, seconds } = await during(local, async () => {
      handoverWaits = await arrivals.during(() =>
        Promise.all([requestHandover(), untilCopied(local, LONGEST_SECONDS)]),
      );
      // The first comparison of the new term belongs to the handover's cost.
      await arrivals.during(() => sleep(1000 * (SLICE_SECONDS + 5)));
    });
    const [before, meanwhile] = [await steadyWaits(), await handoverWaits()];
    for (const [name, waits] of Object.entries({ before, during: meanwhile }))
      note(
        `${name} the handover: ${servedShare(waits).toFixed(3)} of ${waits.length} served, the slowest in ${Math.max(...waits).toFixed(0)} ms`,
      );
    if (servedShare(before) < SERVED_GOAL)
      throw new RangeError("the steady load alone overloads the mesh: use a quiet machine");
    return {
      steadySecond,
      handover: sumOf([1, cost], [-seconds, steadySecond]),
      shippedHandoverMegabytes: Math.max(0, bytes - seconds * bytesPerSecond) / 1e6,
      handoverOverSteady: servedShare(meanwhile) / servedShare(before),
    };
  } finally {
    arrivals.stop();
  }
}
