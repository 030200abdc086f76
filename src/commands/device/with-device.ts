/** Opens a device for the length of one command. */
import { type ChosenOptions, type OpenedDevice, openWithChoices } from "../../device/open.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type CommandContext, warningsOf } from "../../terminal/command.js";

/** Opens the device in the data folder, and ends `work` on an interruption. */
export async function withDevice(
  context: CommandContext,
  options: ChosenOptions,
  work: (device: OpenedDevice, signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const folder = context.dataFolder("device");
  const device = await openWithChoices(folder, await context.passphrase(folder), {
    ...options,
    onWarning: warningsOf(context),
  });
  try {
    await interruptible((signal) => work(device, signal));
  } finally {
    await device.agent.close();
  }
}

/** Runs `work` with a signal that an interruption aborts. */
export async function interruptible<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const controller = new AbortController();
  const stop = (): void =>
    controller.abort(
      new SwarmkeepError("interrupted before completion", {
        kind: "environment",
        code: "stopped",
        advice: "Run the same command again to continue.",
      }),
    );
  process.once("SIGINT", stop).once("SIGTERM", stop);
  try {
    return await work(controller.signal);
  } finally {
    process.off("SIGINT", stop).off("SIGTERM", stop);
  }
}
