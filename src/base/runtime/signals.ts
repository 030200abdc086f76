/**
 * Time for an orderly shutdown, which takes seconds; a connection to an unreachable host could block it for minutes.
 */
const PATIENCE_MILLISECONDS = 10_000;

/**
 * Calls `stop` on SIGINT or SIGTERM. If the process is still running some seconds later, it exits anyway: files on disk
 * are consistent at any moment.
 */
export function stopOnSignal(stop: () => void, patienceMs = PATIENCE_MILLISECONDS): void {
  const end = (): void => {
    setTimeout(() => process.exit(), patienceMs).unref();
    stop();
  };
  process.once("SIGINT", end).once("SIGTERM", end);
}

/** Runs a daemon until it ends, or stops it on SIGINT or SIGTERM. @throws the error with which it ended */
export async function runUntilStopped(daemon: {
  readonly ended: Promise<unknown>;
  stop(): Promise<void>;
}): Promise<void> {
  // Ignore errors here, because the code below awaits the same shutdown and reports them.
  stopOnSignal(() => void daemon.stop().catch(() => undefined));
  try {
    await daemon.ended;
  } finally {
    await daemon.stop();
  }
}
