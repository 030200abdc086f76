/**
 * Child processes of this program that exit with their parent, also if it is killed without a chance to stop them. The
 * parent can also ask a validator to leave the epoch running, which a validator that was started otherwise never does.
 */

/** Environment variable that tells a process that its IPC channel is for {endWithOwner}. */
const OWNED = "SWARMKEEP_OWNED";

/** Environment for a child that should detect the parent's exit; its last stream must be an IPC channel. */
export const OWNED_ENVIRONMENT: Readonly<Record<string, string>> = { [OWNED]: "1" };

/** The only message of a parent to its child. */
export interface OwnerMessage {
  readonly holdsEpoch: boolean;
}

let holdsEpoch = false;

/** Returns whether the parent wants this process to send no transaction that ends the epoch. */
export function isEpochHeldByOwner(): boolean {
  return holdsEpoch;
}

/** Stops this process, as SIGTERM does, when its parent exits. Does nothing if the process was started by itself. */
export function endWithOwner(): void {
  if (process.env[OWNED] === undefined) return;
  // Not passed on to children of this process.
  delete process.env[OWNED];
  const end = (): void => void process.kill(process.pid, "SIGTERM");
  if (!process.connected) return end();
  process.once("disconnect", end);
  process.on("message", (message: OwnerMessage) => ({ holdsEpoch } = message));
  process.channel?.unref();
}
