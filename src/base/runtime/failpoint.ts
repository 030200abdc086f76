/**
 * Named places at which tests can kill the process, to show that a crash there loses nothing.
 *
 * `SWARMKEEP_FAILPOINT=journal.before-sync` kills the process with SIGKILL, like a power failure, the first time it
 * reaches that place; `journal.before-sync:3` the third time. Without the variable a failpoint does nothing.
 *
 * Tests find all names by searching the source for `failpoint("...")`: always use a string literal.
 */

const [armed, count] = (process.env["SWARMKEEP_FAILPOINT"] ?? "").split(":");
let remaining = Math.max(1, Number.parseInt(count ?? "1", 10) || 1);

/** Kills the process if the environment names this place. */
export function failpoint(name: string): void {
  if (name !== armed) return;
  remaining--;
  if (remaining === 0) process.kill(process.pid, "SIGKILL");
}
