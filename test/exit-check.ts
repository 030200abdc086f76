/**
 * Fails a run whose process stays alive after its last test, and names what keeps it alive. scripts/tooling/test-jobs.mjs adds this
 * file to each run; without it, one forgotten socket makes the run wait for ever.
 */

/** Longer than the timers and idle connections that end by themselves. */
const GRACE_MILLISECONDS = Number(process.env["SWARMKEEP_EXIT_GRACE_SECONDS"] ?? 90) * 1_000;

/** An entry of `libuv` in Node's diagnostic report. */
interface Handle {
  readonly is_active?: boolean;
  readonly is_referenced?: boolean;
}

after("the process exits after its last test", () => {
  setTimeout(() => {
    const { libuv } = process.report.getReport() as { readonly libuv: readonly Handle[] };
    console.error(`error: the process still runs after its last test, with ${process.getActiveResourcesInfo().join()}`);
    for (const handle of libuv) if (handle.is_active && handle.is_referenced) console.error(JSON.stringify(handle));
    process.exit(1);
  }, GRACE_MILLISECONDS).unref();
});
