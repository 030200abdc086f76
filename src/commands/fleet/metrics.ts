/** Reads a registrar's metrics, and serves them in `fleet run`. */
import { parseEndpoint } from "../../base/net/endpoint.js";
import { startSideServer } from "../../base/net/side-server.js";
import { type Clock, pause, systemClock } from "../../base/runtime/clock.js";
import { serverFolders, withFreeSpace } from "../../base/runtime/free-space.js";
import type { Metrics } from "../../base/runtime/metrics.js";
import { asSwarmkeepError } from "../../terminal/command.js";
import type { FleetMetrics } from "../../fleet/answers/fleet-metrics.js";
import { KeptTallies } from "../../fleet/answers/kept-tallies.js";
import { checkKeys, keyFolderOf } from "../../fleet/channel-keys/service.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import type { DaemonTask } from "./daemon-task.js";
import { warn } from "../shared/warning.js";
import { withFleetAnswers } from "../../registrar/answers.js";

/** Longest pause after a failed reading. After a reboot, the first one usually comes before the ledger node answers. */
const RETRY_SECONDS = 30;

/** @returns the errors of the check of channel keys, which do not keep the other numbers from being read */
export function readMetrics(
  registrar: RegistrarFolder,
  gauges: FleetMetrics,
  tallies?: KeptTallies,
): Promise<readonly unknown[]> {
  return withFleetAnswers(
    registrar,
    async (answers) => {
      const keys = await checkKeys(keyFolderOf(registrar)).catch((error: unknown) => ({
        holdings: [],
        shortages: [],
        unread: [error],
      }));
      gauges.readKeys(keys);
      await gauges.read(answers);
      return keys.unread;
    },
    tallies,
  );
}

/** Returns all metrics of a registrar. Its free space is current even if the last reading has failed. */
export function metricsOf(registrar: RegistrarFolder, gauges: FleetMetrics): Metrics {
  return withFreeSpace(gauges.metrics, "registrar", serverFolders(registrar.folder.path));
}

/** Serves /metrics and /health at `listen`. @throws SwarmkeepError `bad-endpoint` */
export function metricsTask(listen: string, intervalSeconds: number, clock: Clock = systemClock): DaemonTask {
  const address = parseEndpoint(listen);
  return async ({ context, registrar, gauges, signal }) => {
    let problem: string | undefined = "the first reading is under way";
    const health = () => ({ ok: problem === undefined, problem });
    const server = await startSideServer({ ...address, metrics: metricsOf(registrar, gauges), health });
    const url = `http://${listen}/metrics`;
    context.print({ url }, `metrics      ${url}`);
    const tallies = new KeptTallies(registrar.folder.path, registrar.mesh.meshId, "daemon");
    while (!signal.aborted) {
      const errors = await readMetrics(registrar, gauges, tallies).catch((error: unknown) => [error]);
      problem = errors.length === 0 ? undefined : asSwarmkeepError(errors[0]).message;
      if (problem !== undefined) warn(context, problem);
      const seconds = problem === undefined ? intervalSeconds : Math.min(intervalSeconds, RETRY_SECONDS);
      await pause(1_000 * seconds, signal, clock);
    }
    await server.close();
  };
}
