/** `swarmkeep fleet run`, the registrar's daemon, and `fleet metrics`, which prints the daemon's metrics once. */
import { type Command, Option } from "commander";

import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { writeOutput } from "../../base/runtime/output.js";
import { stopOnSignal } from "../../base/runtime/signals.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { withSession, withSharedRegistrar } from "../shared/sessions.js";
import { FleetMetrics } from "../../fleet/answers/fleet-metrics.js";
import { type KeyEvent, ROUND_SECONDS, keepKeys } from "../../fleet/channel-keys/service.js";
import { type KeepOptions, auditTask, withAuditOptions } from "./audit.js";
import { type ApiOptions, apiTasks, withApiOptions } from "./api.js";
import { type DeliveryOptions, devicePassphraseOption, passphrasesOf, printKeyEvent } from "./channel-keys.js";
import { type DaemonTask, runTasks } from "./daemon-task.js";
import { metricsOf, metricsTask, readMetrics } from "./metrics.js";
import { scopesTask } from "./scopes-task.js";
import { shardsTask } from "./shards-task.js";
import { upkeepTask } from "./upkeep-task.js";

interface RunOptions extends ApiOptions, DeliveryOptions, KeepOptions {
  readonly listen?: string;
  readonly interval: string;
}

export function registerRun(group: Command): void {
  withApiOptions(withAuditOptions(group.command("run")))
    .description(
      "tighten fleets, erase delivered keys, and send members the channel keys that they lack, until stopped",
    )
    .option("--listen <host:port>", "also serve /metrics and /health")
    .option(
      "--interval <time>",
      `time between two readings of the metrics and of the fleets' state; the pause between two checks of keys is at most ${ROUND_SECONDS} s`,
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

async function metrics(context: CommandContext, options: RunOptions & { readonly out?: string }): Promise<void> {
  if (options.listen !== undefined) return run(context, { ...options, audit: false });
  intervalOf(options);
  await withSharedRegistrar(context, async (registrar) => {
    const gauges = new FleetMetrics();
    await readMetrics(registrar, gauges);
    await writeOutput(options.out ?? "-", await metricsOf(registrar, gauges).text(), PUBLIC_FILE);
  });
}

async function run(context: CommandContext, options: RunOptions): Promise<void> {
  const interval = intervalOf(options);
  const roundSeconds = Math.min(interval, ROUND_SECONDS);
  // Each task checks its options here, before the folder is opened.
  const tasks: DaemonTask[] = [
    options.listen === undefined ? startedTask(roundSeconds) : metricsTask(options.listen, interval),
    channelKeysTask(roundSeconds),
    shardsTask(interval),
    scopesTask(interval),
    upkeepTask(interval),
    auditTask(options),
    ...apiTasks(options),
  ];
  await withSession(context, async (session) => {
    const { registrar } = session;
    const passphrases = await passphrasesOf(context, registrar, options);
    const stopping = new AbortController();
    stopOnSignal(() => stopping.abort());
    await runTasks(tasks, { context, session, registrar, passphrases, gauges: new FleetMetrics() }, stopping);
  });
}

function startedTask(intervalSeconds: number): DaemonTask {
  return async ({ context }) => {
    const text = `started      checks the members' channel keys every ${intervalSeconds} s; Ctrl-C stops it`;
    context.print({ event: "started", intervalSeconds }, text);
  };
}

function channelKeysTask(intervalSeconds: number): DaemonTask {
  return ({ context, registrar, passphrases, signal }) => {
    const onEvent = (event: KeyEvent): void => printKeyEvent(context, event);
    return keepKeys(registrar, { passphrases, intervalSeconds, onEvent }, signal);
  };
}
