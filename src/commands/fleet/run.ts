/** `swarmkeep fleet run`, the registrar's daemon, and `fleet metrics`, which prints the daemon's metrics once. */
import { type Command, Option } from "commander";

import { parseEndpoint } from "../../base/net/endpoint.js";
import { startSideServer } from "../../base/net/side-server.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { pause } from "../../base/runtime/clock.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { writeOutput } from "../../base/runtime/output.js";
import { stopOnSignal } from "../../base/runtime/signals.js";
import { type CommandContext, action, asSwarmkeepError } from "../../terminal/command.js";
import { withSharedRegistrar } from "../shared/sessions.js";
import { FleetMetrics } from "../../fleet/answers/fleet-metrics.js";
import { type KeyEvent, ROUND_SECONDS, checkKeys, keepKeys, keyFolderOf } from "../../fleet/channel-keys/service.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { type DeliveryOptions, devicePassphraseOption, passphrasesOf, printKeyEvent } from "./channel-keys.js";
import { warn } from "./named-devices.js";
import { withFleetAnswers } from "./sources.js";

interface RunOptions extends DeliveryOptions {
  readonly listen?: string;
  readonly interval: string;
}

export function registerRun(group: Command): void {
  group
    .command("run")
    .description("send members the channel keys that they lack, and report missing ones, until stopped")
    .option("--listen <host:port>", "also serve /metrics and /health")
    .option(
      "--interval <time>",
      `time between two readings of the metrics; the pause between two checks of keys is at most ${ROUND_SECONDS} s`,
      "5m",
    )
    .addOption(devicePassphraseOption())
    .action(action(run));
  group
    .command("metrics")
    .description(
      "print the numbers of overdue and never enrolled devices, and of missing channel keys, as Prometheus metrics",
    )
    .option("--out <file>", "write them to this file, for the textfile collector of node_exporter")
    .addOption(new Option("--listen <host:port>", "run as `fleet run --listen`, until stopped").conflicts("out"))
    .option("--interval <time>", "with --listen: time between two readings", "5m")
    .action(action(metrics));
}

const intervalOf = ({ interval }: RunOptions): number =>
  parseDuration(interval, "--interval", { minimum: 1, maximum: 86_400 });

async function read(registrar: RegistrarFolder, gauges: FleetMetrics): Promise<void> {
  await withFleetAnswers(registrar, async (answers) => {
    gauges.readKeys(
      await checkKeys(keyFolderOf(registrar)).catch((error: unknown) => ({
        holdings: [],
        shortages: [],
        unread: [error],
      })),
    );
    await gauges.read(answers);
  });
}

async function metrics(context: CommandContext, options: RunOptions & { readonly out?: string }): Promise<void> {
  if (options.listen !== undefined) return run(context, options);
  intervalOf(options);
  await withSharedRegistrar(context, async (registrar) => {
    const gauges = new FleetMetrics();
    await read(registrar, gauges);
    await writeOutput(options.out ?? "-", await gauges.metrics.text(), PUBLIC_FILE);
  });
}

async function run(context: CommandContext, options: RunOptions): Promise<void> {
  const interval = intervalOf(options);
  const intervalSeconds = Math.min(interval, ROUND_SECONDS);
  const address = options.listen === undefined ? undefined : parseEndpoint(options.listen);
  await withSharedRegistrar(context, async (registrar) => {
    const passphrases = await passphrasesOf(context, registrar, options);
    const stopping = new AbortController();
    stopOnSignal(() => stopping.abort());
    const onEvent = (event: KeyEvent): void => printKeyEvent(context, event);
    const deliver = (): Promise<void> =>
      keepKeys(registrar, { passphrases, intervalSeconds, onEvent }, stopping.signal);
    if (address === undefined) {
      const text = `started      checks the members' channel keys every ${intervalSeconds} s; Ctrl-C stops it`;
      context.print({ event: "started", intervalSeconds }, text);
      return deliver();
    }
    const gauges = new FleetMetrics();
    let problem: string | undefined = "the first reading is under way";
    const health = () => ({ ok: problem === undefined, problem });
    const server = await startSideServer({ ...address, metrics: gauges.metrics, health });
    const url = `http://${options.listen}/metrics`;
    context.print({ url }, `metrics      ${url}`);
    const delivering = deliver();
    // The error is thrown below, once the server is closed.
    delivering.catch(() => stopping.abort());
    while (!stopping.signal.aborted) {
      problem = await read(registrar, gauges).then(
        () => undefined,
        (error: unknown) => asSwarmkeepError(error).message,
      );
      if (problem !== undefined) warn(context, problem);
      await pause(1_000 * interval, stopping.signal);
    }
    await server.close();
    await delivering;
  });
}
