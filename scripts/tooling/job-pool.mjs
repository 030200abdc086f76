// Runs jobs side by side, so that each gets the `cores` that it needs: a half, one, or all of them.

/**
 * Starts each job, in the order given, as soon as its cores are free. Resolves with the results in the order in which the
 * jobs ended, and passes each to `onEnd` with its job and duration in seconds.
 *
 * Larger jobs start first, since small ones would never leave them room. Jobs that need one core take only half of the
 * cores while smaller ones wait: they are often idle, and the smaller ones use that time.
 */
export async function runJobs(jobs, cores, onEnd) {
  const waiting = new Set(jobs.toSorted((one, other) => other.cores - one.cores));
  const running = new Map();
  const results = [];
  const coresOf = (some) => some.reduce((sum, job) => sum + job.cores, 0);
  const mayStart = (job) => {
    const active = [...running.keys()];
    if (coresOf([...active, job]) > cores) return false;
    if (job.cores !== 1 || ![...waiting].some((other) => other.cores < 1)) return true;
    return coresOf(active.filter((other) => other.cores === 1)) < cores / 2;
  };
  const finish = async (job) => {
    const begun = performance.now();
    const result = await job.run();
    running.delete(job);
    results.push(result);
    onEnd(job, result, (performance.now() - begun) / 1_000);
  };
  while (results.length < jobs.length) {
    for (const job of waiting) {
      if (!mayStart(job)) continue;
      waiting.delete(job);
      running.set(job, finish(job));
    }
    await Promise.race(running.values());
  }
  return results;
}
