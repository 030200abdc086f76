/** Runs validators in this process for its parent. Each has its own folder, keys, ports and log, and fails alone. */
import { type DestinationStream, destination } from "pino";

import { createLogger } from "../base/runtime/log.js";
import { readMeshFile } from "../base/runtime/mesh-file.js";
import type { OwnerMessage } from "../base/runtime/owner.js";
import { stopOnSignal } from "../base/runtime/signals.js";
import { withValidator } from "../daemon/folder-validator.js";
import { asSwarmkeepError, contextOf } from "../terminal/command.js";
import type { HostOrder, HostReport } from "./host-messages.js";

/** By path. A log stays open, since a validator that has ended may be started again. */
const logs = new Map<string, DestinationStream>();

function logAt(dest: string): DestinationStream {
  // A full disk must not end the validators.
  const log = logs.get(dest) ?? destination({ dest, mode: 0o600 }).on("error", () => undefined);
  logs.set(dest, log);
  return log;
}

function report(message: HostReport): void {
  // Pass a callback, so that sending on a closed channel emits no `error` event.
  process.send?.(message, () => undefined);
}

/** Runs one validator until `stopped` resolves, and reports an earlier end. Never rejects. */
async function run(
  { dataFolder, meshFile, passphraseFile, logFile }: HostOrder,
  stopped: Promise<void>,
): Promise<void> {
  let file: DestinationStream | undefined;
  try {
    file = logAt(logFile);
    const options = {
      path: dataFolder,
      passphrase: () => contextOf({ passphraseFile }).passphrase(dataFolder),
      mesh: await readMeshFile(meshFile),
      log: createLogger({ name: "validator", destination: file }),
      sharesProcess: true,
    };
    await withValidator(options, async (validator, ready) => {
      report({ dataFolder, ready });
      await Promise.race([validator.ended, stopped]).finally(() => validator.stop());
    });
  } catch (cause) {
    const { code, message, advice } = asSwarmkeepError(cause);
    file?.write(`${JSON.stringify({ error: { code, message, advice } })}\n`);
    report({ dataFolder, error: { code, message } });
  }
}

/** Serves the parent's orders until SIGTERM. */
export function hostValidators(): void {
  const stopped = Promise.withResolvers<void>();
  process.on("message", (message: OwnerMessage | HostOrder) => {
    if ("dataFolder" in message) void run(message, stopped.promise);
  });
  // The process waits for orders also while no validator runs.
  process.channel?.ref();
  stopOnSignal(() => {
    stopped.resolve();
    process.channel?.unref();
  });
  process.stdout.write(`${JSON.stringify({ ready: true })}\n`);
}
