/** Runs the validator of a data folder. */
import { formatEndpoint } from "../base/net/endpoint.js";
import { openDataFolder } from "../base/runtime/data-folder.js";
import type { RunningValidator, ValidatorOptions } from "./daemon.js";
import { type ValidatorSettings, openKeys, readSettings } from "./settings.js";

export interface FolderValidatorOptions extends Pick<ValidatorOptions, "mesh" | "log" | "sharesProcess"> {
  readonly path: string;
  readonly passphrase: () => Promise<string>;
  /** Settings that replace those of the folder for this run. */
  readonly given?: Partial<ValidatorSettings>;
}

/** The validator's account, and the addresses of its servers. */
export type ReadyReport = { readonly ready: true } & Readonly<Record<string, string | true>>;

/**
 * Starts the validator, and holds the folder's lock until `run` settles.
 * @param run has to stop the validator
 */
export async function withValidator(
  { path, passphrase, given, ...options }: FolderValidatorOptions,
  run: (validator: RunningValidator, report: ReadyReport) => Promise<void>,
): Promise<void> {
  const settings = { ...(await readSettings(path)), ...given };
  const folder = await openDataFolder(path, "validator");
  try {
    const keys = await openKeys(folder, await passphrase());
    // Loaded on demand: other commands do not need these modules.
    const { startValidator } = await import("./daemon.js");
    const validator = await startValidator({ ...options, folder, keys, settings });
    const { server, plain, est, estP256, side } = validator.listening;
    await run(validator, {
      ready: true,
      account: validator.account,
      listening: formatEndpoint(server),
      ...(plain === undefined ? {} : { crl: formatEndpoint(plain) }),
      ...(est === undefined ? {} : { est: formatEndpoint(est) }),
      ...(estP256 === undefined ? {} : { estP256: formatEndpoint(estP256) }),
      ...(side === undefined ? {} : { side: formatEndpoint(side) }),
    });
  } finally {
    await folder.close();
  }
}
