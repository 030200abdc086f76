/** Child processes of this program that exit with their parent, also if it is killed without a chance to stop them. */

/** Environment variable that tells a process that its IPC channel is for {endWithOwner}. */
const OWNED = "SWARMKEEP_OWNED";

/** Environment for a child that should detect the parent's exit; its last stream must be an IPC channel. */
export const OWNED_ENVIRONMENT: Readonly<Record<string, string>> = { [OWNED]: "1" };

/** Stops this process, as SIGTERM does, when its parent exits. Does nothing if the process was started by itself. */
export function endWithOwner(): void {
  if (process.env[OWNED] === undefined) return;
  // Not passed on to children of this process.
  delete process.env[OWNED];
  const end = (): void => void process.kill(process.pid, "SIGTERM");
  if (!process.connected) return end();
  process.once("disconnect", end);
  process.channel?.unref();
}
