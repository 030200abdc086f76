/**
 * Loaded into a daemon with `--import`: appends a line `time milliseconds` to the file in `SWARMKEEP_BENCH_PAUSES` for
 * each long pause of the event loop. A pause counts up to the processor time used in it, so that other processes on a
 * busy machine do not.
 */
import { appendFileSync } from "node:fs";

const TURN_MILLISECONDS = 10;
const REPORTED_MILLISECONDS = 20;

const path = process.env["SWARMKEEP_BENCH_PAUSES"];
const now = (): readonly [clock: number, processor: number] => {
  const { user, system } = process.cpuUsage();
  return [performance.now(), (user + system) / 1000];
};
let last = now();
setInterval(() => {
  const [before, after] = [last, (last = now())];
  const pause = Math.min(after[0] - before[0], after[1] - before[1]);
  if (path !== undefined && pause > REPORTED_MILLISECONDS) appendFileSync(path, `${Date.now()} ${pause}\n`);
}, TURN_MILLISECONDS).unref();
