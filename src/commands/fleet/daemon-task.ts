/** The tasks of `fleet run` work side by side. This is what they share. */
import type { FleetMetrics } from "../../fleet/answers/fleet-metrics.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import type { RegistrarSession } from "../../registrar/session.js";
import type { CommandContext } from "../../terminal/command.js";

export interface RegistrarDaemon {
  readonly context: CommandContext;
  readonly session: RegistrarSession;
  /** The session's folder, open without its lock. */
  readonly registrar: RegistrarFolder;
  /** The passphrases that may open deliveries. */
  readonly passphrases: readonly string[];
  readonly gauges: FleetMetrics;
  /** Aborted when the daemon stops. */
  readonly signal: AbortSignal;
}

/** Works until the daemon's signal is aborted. An error stops the whole daemon. */
export type DaemonTask = (daemon: RegistrarDaemon) => Promise<void>;

/** Runs the tasks until all have ended. @throws the first error, after it has stopped the other tasks */
export async function runTasks(
  tasks: readonly DaemonTask[],
  shared: Omit<RegistrarDaemon, "signal">,
  stopping: AbortController,
): Promise<void> {
  const errors: unknown[] = [];
  const fail = (error: unknown): void => {
    errors.push(error);
    stopping.abort();
  };
  await Promise.all(tasks.map((task) => task({ ...shared, signal: stopping.signal }).catch(fail)));
  if (errors.length > 0) throw errors[0];
}
