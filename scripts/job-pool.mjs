// Runs jobs side by side, within a limit for all of them and a lower one for scenarios; those with `isAlone` first.

/**
 * Starts each job, in the order given, as soon as it has a place and its job `after` has ended. Resolves with the results
 * in the order in which the jobs ended, and passes each to `onEnd` with its job and duration in seconds.
 */
export async function runJobs(jobs, limits, onEnd) {
  const waiting = new Set(jobs);
  const running = new Map();
  const results = [];
  const mayStart = ({ after, isScenario, isAlone }) =>
    running.size <
      ([...waiting, ...running.keys()].some((job) => job.isAlone) ? Number(isAlone === true) : limits.all) &&
    !waiting.has(after) &&
    !running.has(after) &&
    !(isScenario && [...running.keys()].filter((job) => job.isScenario).length >= limits.scenarios);
  const finish = async (job) => {
    const begun = performance.now();
    const result = await job.run();
    running.delete(job);
    results.push(result);
    onEnd(job, result, (performance.now() - begun) / 1_000);
  };
  while (results.length < jobs.length) {
    // Scenarios come first: their few places decide when the run ends.
    for (const job of [...waiting].toSorted((one, other) => Number(!one.isScenario) - Number(!other.isScenario))) {
      if (!mayStart(job)) continue;
      waiting.delete(job);
      running.set(job, finish(job));
    }
    await Promise.race(running.values());
  }
  return results;
}
