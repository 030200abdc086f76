/**
 * Makes child processes exit with their parent (the "owner"), even if the parent is killed. The parent can also tell a
 * child validator to send no transaction that ends the current epoch, which postpones the next rotation. A child
 * validator asks the parent to approve the repair of its share. A standalone validator has no such messages.
 */

/** Environment variable that tells a process that its IPC channel is for {endWithOwner}. */
const OWNED = "SWARMKEEP_OWNED";

/** Environment for a child that should detect the parent's exit; its last stream must be an IPC channel. */
export const OWNED_ENVIRONMENT: Readonly<Record<string, string>> = { [OWNED]: "1" };

/** The only message of a parent to its child. */
export interface OwnerMessage {
  readonly holdsEpoch: boolean;
}

/** The only message of a child to its parent: the validator is trying to have its share of that epoch repaired. */
export interface ShareRequest {
  readonly account: string;
  readonly epoch: number;
}

let isOwned = false;
let holdsEpoch = false;

/** Does nothing in a standalone process. */
export function askOwnerForShare(request: ShareRequest): void {
  // Pass a callback, so that sending on a closed channel emits no `error` event.
  if (isOwned) process.send?.(request, () => undefined);
}

/** Returns whether the parent wants this process to send no transaction that ends the epoch. */
export function isEpochHeldByOwner(): boolean {
  return holdsEpoch;
}

/** Stops this process, as SIGTERM does, when its parent exits. Does nothing in a standalone process. */
export function endWithOwner(): void {
  if (process.env[OWNED] === undefined) return;
  // Not passed on to children of this process.
  delete process.env[OWNED];
  const end = (): void => void process.kill(process.pid, "SIGTERM");
  if (!process.connected) return end();
  isOwned = true;
  process.once("disconnect", end);
  process.on("message", (message: OwnerMessage) => ({ holdsEpoch } = message));
  process.channel?.unref();
}
