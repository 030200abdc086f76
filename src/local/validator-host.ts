/**
 * Runs the validators of a local mesh in one process. A starting validator spends most of its time on loading and
 * compiling code, which these validators do once.
 */
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { SwarmkeepError } from "../base/runtime/errors.js";
import { type DaemonProcess, startDaemon } from "./daemon-process.js";
import type { HostMessage, HostOrder } from "./host-messages.js";
import { rotateLog } from "./log-rotation.js";
import { ROOMY_HEAP } from "./start-tuning.js";
import type { ValidatorProcess, ValidatorProcessOptions } from "./validator-process.js";

const HOST_MAIN = fileURLToPath(new URL("../local/host-main.js", import.meta.url));

export class ValidatorHost {
  readonly #folder: string;
  /** Gets what the process prints. Each validator has its own log. */
  readonly #logFile: string;
  /** By data folder, for each validator that runs or starts. */
  readonly #listeners = new Map<string, (message: HostMessage) => void>();
  #process: Promise<DaemonProcess> | undefined;

  /** @param folder the data folder of the mesh */
  constructor(folder: string) {
    this.#folder = folder;
    this.#logFile = join(folder, "logs", "validators.log");
  }

  /**
   * Starts a validator, and the process if it does not run. Resolves once the validator listens. Its `stop` ends the
   * process, and so all validators.
   * @throws SwarmkeepError `validator-ended`
   */
  async start(options: ValidatorProcessOptions): Promise<ValidatorProcess> {
    const { name, dataFolder, meshFile, passphraseFile, logFile, signal, holdsEpoch = false } = options;
    const host = await this.#running(signal);
    const listening = Promise.withResolvers<ValidatorProcess["ready"]>();
    const failed = Promise.withResolvers<SwarmkeepError>();
    let account: unknown;
    this.#listeners.set(dataFolder, (message) => {
      if ("account" in message) {
        if (message.account === account) options.onShareRequest?.(message);
      } else if (message.dataFolder !== dataFolder) return;
      else if ("error" in message) failed.resolve(endedError(name, logFile, message.error));
      else {
        account = message.ready["account"];
        listening.resolve(message.ready);
      }
    });
    const ended = Promise.race([
      failed.promise,
      host.ended.then((failure) => failure && endedError(name, this.#logFile, failure)),
    ]);
    const exited = new AbortController();
    void rotateLog(logFile, exited.signal);
    void ended.then(() => exited.abort());

    const order: HostOrder = { dataFolder, meshFile, passphraseFile, logFile, holdsEpoch };
    host.send(order);
    const ready = await Promise.race([listening.promise, ended]);
    if (ready === undefined || ready instanceof SwarmkeepError) throw ready ?? endedError(name, logFile);
    return { ...host, name, ready, ended };
  }

  /** Stops the process, and resolves after its exit. */
  async stop(): Promise<void> {
    await (await this.#process?.catch(() => undefined))?.stop();
  }

  #running(signal: AbortSignal): Promise<DaemonProcess> {
    if (this.#process !== undefined) return this.#process;
    this.#process = startDaemon({
      name: "the process of the validators",
      program: [ROOMY_HEAP, HOST_MAIN],
      // Only for `ps`, which then shows the process's mesh.
      words: [this.#folder],
      logFile: this.#logFile,
      endCode: "validator-ended",
      signal,
      onMessage: (message: HostMessage) => this.#listeners.forEach((listener) => listener(message)),
    });
    const forget = (): void => void (this.#process = undefined);
    this.#process.then(({ ended }) => ended).then(forget, forget);
    return this.#process;
  }
}

/** @param cause undefined if the validator was stopped before it listened */
function endedError(name: string, logFile: string, cause?: { readonly message: string }): SwarmkeepError {
  return new SwarmkeepError(cause === undefined ? `${name} was stopped` : `${name} ended: ${cause.message}`, {
    kind: "environment",
    code: "validator-ended",
    advice: `Its log is ${logFile}.`,
    details: { name, logFile },
    cause,
  });
}
