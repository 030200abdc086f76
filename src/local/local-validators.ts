/** The processes of the founding validators on this machine. */
import type { Progress } from "../terminal/progress.js";
import type { Absences } from "./absences.js";
import { approveOwnRepair } from "./local-repairs.js";
import { supervise } from "./supervision.js";
import { validatorFolder, validatorName } from "./validator-folders.js";
import type { ValidatorHost } from "./validator-host.js";
import { type ValidatorProcess, type ValidatorProcessOptions, startValidatorProcess } from "./validator-process.js";
import type { Workspace } from "./workspace.js";

export interface RunningValidators {
  validators: ValidatorProcess[];
  /** The process that the validators share, unless each has its own. */
  host?: ValidatorHost | undefined;
  absences: Absences;
  /** Whether committee rotation is postponed. It is passed on to validators that are started later. */
  holdsEpoch?: boolean;
  /** Aborted for a shutdown: nothing more is started, and processes that are not ready yet are stopped. */
  readonly stop: AbortController;
}

/**
 * Starts a validator, and lists it in `running`.
 * @param ended its previous process, which it replaces there
 */
export async function startLocalValidator(
  workspace: Workspace,
  running: RunningValidators,
  number: number,
  ended?: ValidatorProcess,
): Promise<ValidatorProcess> {
  const name = validatorName(number);
  const dataFolder = validatorFolder(workspace, number);
  const options: ValidatorProcessOptions = {
    name,
    dataFolder,
    meshFile: workspace.folder.file("operator", "mesh.json"),
    passphraseFile: workspace.passphraseFile,
    logFile: workspace.folder.file("logs", `validator-${number}.log`),
    signal: running.stop.signal,
    holdsEpoch: running.holdsEpoch,
    onShareRequest: (request) => void approveOwnRepair(workspace, dataFolder, request),
  };
  const started = await (running.host?.start(options) ?? startValidatorProcess(options));
  // Sort by name: validators become ready in any order, and users rely on the first validator's address.
  running.validators = [...running.validators.filter((one) => one !== ended), started].sort((a, b) =>
    a.name.localeCompare(b.name, "en", { numeric: true }),
  );
  running.absences.names.delete(name);
  return started;
}

/** Keeps all validators of this machine running, also those that could not start, until the mesh is stopped. */
export async function superviseValidators(
  { workspace, running, elsewhere }: { workspace: Workspace; running: RunningValidators; elsewhere: readonly number[] },
  { say }: Progress,
): Promise<void> {
  running.absences.silence();
  const numbers = workspace.validatorPorts.map((_, i) => i + 1).filter((number) => !elsewhere.includes(number));
  await Promise.all(
    numbers.map((number) =>
      supervise(
        {
          process: running.validators.find(({ name }) => name === validatorName(number)),
          failure: running.absences.failures.get(validatorName(number)),
          start: (ended) => startLocalValidator(workspace, running, number, ended),
        },
        (text) => say(`\n${text}`),
        running.stop.signal,
      ),
    ),
  );
}
