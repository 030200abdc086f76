// Runs jobs side by side, within a limit for all of them and a lower one for scenarios. A scenario with `isAlone` runs
// before the other scenarios, and beside none of them. A job with `isExclusive` runs first, and beside no other job.

/**
 * Starts each job, in the order given, as soon as it has a place. Resolves with the results
 * in the order in which the jobs ended, and passes each to `onEnd` with its job and duration in seconds.
 */
export async function runJobs(jobs, limits, onEnd) {
  const waiting = new Set(jobs);
  const running = new Map();
  const results = [];
  const hasPlaceAsScenario = ({ isAlone }) => {
    const scenarios = [...running.keys()].filter((job) => job.isScenario);
    if (isAlone) return scenarios.length === 0;
    return scenarios.length < limits.scenarios && ![...waiting, ...scenarios].some((job) => job.isAlone);
  };
  const isExcluded = (job) => {
    const exclusive = [...running.keys(), ...waiting].find(({ isExclusive }) => isExclusive);
    return exclusive !== undefined && job !== exclusive;
  };
  const mayStart = (job) =>
    !isExcluded(job) && running.size < limits.all && (!job.isScenario || hasPlaceAsScenario(job));
  const finish = async (job) => {
    const begun = performance.now();
    const result = await job.run();
    running.delete(job);
    results.push(result);
    onEnd(job, result, (performance.now() - begun) / 1_000);
  };
  while (results.length < jobs.length) {
    // Start scenarios first: few can run at once, so they determine the total duration.
    for (const job of [...waiting].toSorted((one, other) => Number(!one.isScenario) - Number(!other.isScenario))) {
      if (!mayStart(job)) continue;
      waiting.delete(job);
      running.set(job, finish(job));
    }
    await Promise.race(running.values());
  }
  return results;
}
