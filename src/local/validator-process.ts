/** Runs a validator as a separate process: `swarmkeep validator run`, with its log in a file. */
import type { ShareRequest } from "../base/runtime/owner.js";
import { type DaemonProcess, startDaemon } from "./daemon-process.js";

export interface ValidatorProcessOptions {
  readonly name: string;
  readonly dataFolder: string;
  readonly meshFile: string;
  readonly passphraseFile: string;
  readonly logFile: string;
  /** Stops the process if it is aborted before the process is ready. */
  readonly signal: AbortSignal;
  /** Whether the validator postpones committee rotation until a message tells it to resume. */
  readonly holdsEpoch?: boolean | undefined;
  /** Called whenever the validator tries to have its share repaired. */
  readonly onShareRequest?: (request: ShareRequest) => void;
}

export type ValidatorProcess = DaemonProcess;

/** Starts the process and resolves once it listens. @throws SwarmkeepError `validator-ended` */
export async function startValidatorProcess(options: ValidatorProcessOptions): Promise<ValidatorProcess> {
  const { name, dataFolder, meshFile, passphraseFile, logFile, signal, holdsEpoch = false } = options;
  const words = ["validator", "run", "--data", dataFolder, "--mesh", meshFile, "--passphrase-file", passphraseFile];
  const messages = { firstMessage: { holdsEpoch }, onMessage: options.onShareRequest };
  return startDaemon({ name, words, logFile, endCode: "validator-ended", signal, ...messages });
}
