import { readFileSync, readdirSync } from "node:fs";
import { readFile, readdir } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

import { seconds } from "../ratio.js";

/** Processor time of all threads of a process, in milliseconds. Linux only. */
export async function processorTime(pid: number): Promise<number> {
  const times = (await readdir(`/proc/${pid}/task`)).map(async (thread) => {
    // A thread may have ended.
    const text = await readFile(`/proc/${pid}/task/${thread}/schedstat`, "utf8").catch(() => "0");
    return Number(text.split(" ", 1)[0]) / 1e6;
  });
  return (await Promise.all(times)).reduce((sum, time) => sum + time, 0);
}

/** Linux counts in hundredths of a second. */
const TICK_MILLISECONDS = 10;

/**
 * Processor time of a process and all its descendants, also of those that have ended, in milliseconds. It blocks, so
 * that the processes are read at nearly one moment. Linux only.
 */
export function treeTime(pid: number): number {
  const read = (name: string): string => readFileSync(`/proc/${pid}/${name}`, "utf8");
  // After the program's name: fields 14 to 17 of proc_pid_stat(5).
  const ticks = read("stat").split(") ").at(-1)?.split(" ").slice(11, 15) ?? [];
  const children = readdirSync(`/proc/${pid}/task`).flatMap((id) => read(`task/${id}/children`).match(/\d+/g) ?? []);
  const times = [...ticks.map((count) => TICK_MILLISECONDS * Number(count)), ...children.map(Number).map(treeTime)];
  return times.reduce((sum, time) => sum + time);
}

/**
 * Seconds that `work` takes, without those in which this process's main thread waited because other programs had all
 * processors.
 */
export async function undisturbedSeconds(work: () => Promise<void>): Promise<number> {
  const waited = async (): Promise<number> => {
    const text = await readFile(`/proc/self/task/${process.pid}/schedstat`, "utf8");
    return Number(text.split(" ")[1]) / 1e9;
  };
  const before = await waited();
  const took = await seconds(work);
  return took - ((await waited()) - before);
}

/** Measures the processor time of some work, in milliseconds. */
export type Measured = (work: () => Promise<unknown>) => Promise<number>;

/** Returns a function that measures the processor time of these processes and this one. */
export function timeOf(pids: readonly number[]): Measured {
  const now = async (): Promise<number> => {
    const { user, system } = process.cpuUsage();
    const others = await Promise.all(pids.map(processorTime));
    return others.reduce((sum, time) => sum + time, (user + system) / 1000);
  };
  return async (work) => {
    const before = await now();
    await work();
    return (await now()) - before;
  };
}

/** Validators work at each block, a second apart, and at each head. */
const IDLE_SECONDS = 5;

/** Returns a function that measures the processor time of each of these processes, less that which it uses when idle. */
export async function eachServersTime(
  pids: readonly number[],
): Promise<(work: () => Promise<unknown>) => Promise<number[]>> {
  const now = (): Promise<number[]> => Promise.all(pids.map(processorTime));
  const during = async (work: () => Promise<unknown>): Promise<{ used: number[]; took: number }> => {
    const before = await now();
    const took = await seconds(async () => void (await work()));
    return { used: (await now()).map((time, i) => time - (before[i] as number)), took };
  };
  // Use the lowest of three idle samples, since a server may still be starting.
  let idle = pids.map(() => Infinity);
  for (let turn = 0; turn < 3; turn++) {
    const { used, took } = await during(() => sleep(IDLE_SECONDS * 1_000));
    idle = idle.map((least, i) => Math.min(least, (used[i] as number) / took));
  }
  return async (work) => {
    const { used, took } = await during(work);
    return used.map((time, i) => time - (idle[i] as number) * took);
  };
}

/** Like `eachServersTime`, for their sum. */
export async function serversTime(pids: readonly number[]): Promise<Measured> {
  const timed = await eachServersTime(pids);
  return async (work) => (await timed(work)).reduce((sum, time) => sum + time);
}
