// Divides the files of a run of tests among shards and processes. Paths have forward slashes, and `durations` has the
// recorded seconds of the clock and of processors by path (test/durations.json).
import { SHARED_CORE, needsOf } from "./test-needs.mjs";

/**
 * A new process loads the sources and optimises them again, so most files run in few processes. The last ones are short, so
 * that all end at about the same time.
 */
const BATCH_SECONDS = { least: 30, most: 400 };
/** The durations assumed for a file that has not been timed yet. */
const UNKNOWN = [5, 5];

/**
 * Divides files among processes, and returns these with the longest first. Neighbours stay together, since they load the
 * same sources. Each process gets a share of the files that are left, as if they were divided among `processes` and one more.
 * A file that needs a core has its own process, unless it shares a mesh with others.
 * @param declared the content of test/needs.json
 */
export function batchesOf(files, durations, declared, processes) {
  const secondsOf = (paths) => paths.reduce((sum, path) => sum + (durations[path] ?? UNKNOWN)[0], 0);
  const { left = [], apart = [] } = Object.groupBy(files, (path) =>
    needsOf(path, declared).cores === SHARED_CORE ? "left" : "apart",
  );
  const batches = [...Map.groupBy(apart, (path) => needsOf(path, declared).mesh ?? path).values()];
  while (left.length > 0) {
    const share = Math.min(Math.max(secondsOf(left) / (processes + 1), BATCH_SECONDS.least), BATCH_SECONDS.most);
    const batch = [left.shift()];
    while (left.length > 0 && secondsOf([...batch, left[0]]) <= share) batch.push(left.shift());
    batches.push(batch);
  }
  return batches.toSorted((one, other) => secondsOf(other) - secondsOf(one));
}

/** Returns the files of shard `index` (from 1) of `count`. The longest file goes to the shard with the least work. */
export function shardFiles(files, durations, index, count) {
  const secondsOf = (path) => (durations[path] ?? UNKNOWN)[0];
  const shards = Array.from({ length: count }, () => ({ seconds: 0, files: [] }));
  for (const path of files.toSorted().toSorted((one, other) => secondsOf(other) - secondsOf(one))) {
    const least = shards.reduce((one, other) => (other.seconds < one.seconds ? other : one));
    least.seconds += secondsOf(path);
    least.files.push(path);
  }
  return shards[index - 1].files.toSorted();
}

/**
 * Returns the skipped tests that no entry of `allowed` names by a part of its title, with a reason. An entry with `file`
 * applies only to that file, and one with `unlessSet` only while that variable is empty or not set.
 */
export function unexpectedSkips(skipped, allowed) {
  const entries = allowed.filter(
    ({ reason, unlessSet }) => reason?.length > 0 && !(unlessSet && process.env[unlessSet]),
  );
  const isAllowed = ({ file, title }) =>
    entries.some((entry) => (entry.file ?? file) === file && title.includes(entry.title));
  return skipped.filter((test) => !isAllowed(test));
}
