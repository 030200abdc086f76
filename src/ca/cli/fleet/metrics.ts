/** `swarmkeep fleet metrics`: devices that stopped renewing or never came, for Prometheus. */
import { type Command, Option } from "commander";

import { parseEndpoint } from "../../../base/net/endpoint.js";
import { startSideServer } from "../../../base/net/side-server.js";
import { PUBLIC_FILE } from "../../../base/runtime/atomic-file.js";
import { pause } from "../../../base/runtime/clock.js";
import { parseDuration } from "../../../base/runtime/option-values.js";
import { writeOutput } from "../../../base/runtime/output.js";
import { stopOnSignal } from "../../../base/runtime/signals.js";
import { type CommandContext, action, asSwarmkeepError } from "../../../cli/shared/command.js";
import { withSharedRegistrar } from "../../../cli/shared/sessions.js";
import { FleetMetrics } from "../../client/registrar/answers/fleet-metrics.js";
import { warn } from "./named-devices.js";
import { withFleetAnswers } from "./sources.js";

interface MetricsOptions {
  readonly out?: string;
  readonly listen?: string;
  readonly interval: string;
}

export function registerMetrics(group: Command): void {
  group
    .command("metrics")
    .description("print the numbers of overdue and never enrolled devices as Prometheus metrics, or serve them")
    .option("--out <file>", "write them to this file, for the textfile collector of node_exporter")
    .addOption(new Option("--listen <host:port>", "serve /metrics and /health, until stopped").conflicts("out"))
    .option("--interval <time>", "with --listen: time between two readings", "5m")
    .action(action(metrics));
}

async function metrics(context: CommandContext, options: MetricsOptions): Promise<void> {
  const interval = parseDuration(options.interval, "--interval", { minimum: 1, maximum: 86_400 });
  const address = options.listen === undefined ? undefined : parseEndpoint(options.listen);
  await withSharedRegistrar(context, async (registrar) => {
    const gauges = new FleetMetrics();
    const read = (): Promise<void> => withFleetAnswers(registrar, (answers) => gauges.read(answers));
    if (address === undefined) {
      await read();
      return writeOutput(options.out ?? "-", await gauges.metrics.text(), PUBLIC_FILE);
    }
    const stopping = new AbortController();
    stopOnSignal(() => stopping.abort());
    let problem: string | undefined = "the first reading is under way";
    const health = () => ({ ok: problem === undefined, problem });
    const server = await startSideServer({ ...address, metrics: gauges.metrics, health });
    const url = `http://${options.listen}/metrics`;
    context.print({ url }, `metrics      ${url}`);
    while (!stopping.signal.aborted) {
      problem = await read().then(
        () => undefined,
        (error: unknown) => asSwarmkeepError(error).message,
      );
      if (problem !== undefined) warn(context, problem);
      await pause(1_000 * interval, stopping.signal);
    }
    await server.close();
  });
}
