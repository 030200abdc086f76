/**
 * Loaded into a daemon with `--import`: appends a line `time milliseconds` to the file in `SWARMKEEP_BENCH_PAUSES` for
 * each long pause of the event loop. A pause is the processor time of the main thread between two turns, so that other
 * processes on a busy machine do not count. Linux only.
 */
import { appendFileSync, openSync, readSync } from "node:fs";

const TURN_MILLISECONDS = 10;
const REPORTED_MILLISECONDS = 20;

const path = process.env["SWARMKEEP_BENCH_PAUSES"];
const [file, text] = [openSync("/proc/thread-self/schedstat", "r"), Buffer.alloc(64)];
const now = (): number => Number.parseInt(text.toString("latin1", 0, readSync(file, text, 0, text.length, 0))) / 1e6;
let last = now();
setInterval(() => {
  const before = last;
  last = now();
  const pause = last - before;
  if (path !== undefined && pause > REPORTED_MILLISECONDS) appendFileSync(path, `${Date.now()} ${pause}\n`);
}, TURN_MILLISECONDS).unref();
