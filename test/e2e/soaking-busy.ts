/**
 * Rotations while all cores are busy, and afterwards: they have to complete, and honest members may lose one small fine
 * only.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { availableParallelism } from "node:os";

import { AskingDevices, type Requests } from "./asking-devices.js";
import type { ScenarioMesh } from "./harness.js";
import { guarded } from "./processes.js";
import { eventually } from "./waiting.js";

/** Leaves a small part of the processor time to the mesh. */
const PROCESSES_PER_CORE = 4;
/** Maximum response time while the cores are busy. */
const LOST_SECONDS = 600;
/** Number of rotations after the cores are free again. */
const ROTATIONS_AFTERWARDS = 3;
/** Maximum number of seconds for each of them. */
const PATIENCE = 230;

export interface BusySoakReport extends Requests {
  readonly busySeconds: number;
  /** Number of rotations while the cores were busy, and the duration in seconds of each later one. */
  readonly rotations: { readonly busy: number; readonly afterwards: readonly number[] };
  readonly publicKeyChanges: number;
  /** Slashed validators, and the percentage of the stake that each lost. */
  readonly slashed: readonly { readonly account: string; readonly times: number; readonly percent: number }[];
}

export async function soakBusy(mesh: ScenarioMesh, busySeconds: number, devices: number): Promise<BusySoakReport> {
  const { groupKeys } = mesh.ledger.contracts;
  const key = await groupKeys.edKey();
  const first = await groupKeys.epoch();
  const asking = await AskingDevices.open(mesh, devices, LOST_SECONDS);
  asking.begin();
  const afterwards: number[] = [];
  let last: bigint;
  try {
    const busy = keepCoresBusy();
    await new Promise((resolve) => setTimeout(resolve, 1000 * busySeconds));
    for (const child of busy) child.kill("SIGKILL");
    last = await groupKeys.epoch();
    let begun = performance.now();
    for (let epoch = last + 1n; epoch <= last + BigInt(ROTATIONS_AFTERWARDS); epoch++) {
      const hasBegun = async (): Promise<true | undefined> => ((await groupKeys.epoch()) >= epoch ? true : undefined);
      await eventually(`epoch ${epoch} began`, hasBegun, PATIENCE);
      afterwards.push(Math.round((performance.now() - begun) / 1000));
      begun = performance.now();
    }
  } finally {
    asking.stop();
  }
  await asking.close();
  return {
    busySeconds,
    rotations: { busy: Number(last - first), afterwards },
    ...asking.report(),
    publicKeyChanges: (await groupKeys.edKey()) === key ? 0 : 1,
    slashed: await slashedIn(mesh),
  };
}

function keepCoresBusy(): ChildProcess[] {
  return Array.from({ length: PROCESSES_PER_CORE * availableParallelism() }, () => {
    const child = spawn(process.execPath, ["-e", "for (;;);"], { stdio: "ignore" });
    guarded(child);
    return child;
  });
}

async function slashedIn({ ledger }: ScenarioMesh): Promise<BusySoakReport["slashed"]> {
  const { registry } = ledger.contracts;
  const events = (await registry.queryFilter(registry.filters.Slashed())).map(({ args }) => args);
  return [...new Set(events.map(({ account }) => account))].map((account) => {
    const own = events.filter((event) => event.account === account);
    const lost = own.reduce((sum, { amount }) => sum + amount, 0n);
    const left = own.at(-1)?.stake ?? 0n;
    return { account, times: own.length, percent: Number((10_000n * lost) / (lost + left)) / 100 };
  });
}
