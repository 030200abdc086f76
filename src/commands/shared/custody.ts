/**
 * Lets operators' and registrars' commands sign with keys in custody. The custody code is loaded only if their data
 * folder refers to such a key.
 */
import { resolve } from "node:path";

import { type Command, Option } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { Custody, CustodyKeyLocation } from "../../committee/client/custody-link.js";
import { linkedKeys } from "../../custody/client/linked-keys.js";
import type { CommandContext } from "../../terminal/command.js";

export interface CustodyOptions {
  readonly custody?: string;
  readonly accountKey?: string;
  readonly rootKey?: string;
}

export function withCustodyOptions(command: Command): Command {
  return command
    .addOption(
      new Option(
        "--custody <folder>",
        "data folder of `swarmkeep keys` with the keys to use; it has the same passphrase",
      ).conflicts("pkcs11"),
    )
    .option("--account-key <name>", "the account is this secp256k1 key in custody (experimental)");
}

/** @throws SwarmkeepError `option-missing` unless the folder is given together with a key */
export function custodyLocations({ custody, accountKey, rootKey }: CustodyOptions): {
  readonly account: CustodyKeyLocation | undefined;
  readonly root: CustodyKeyLocation | undefined;
} {
  if ((custody === undefined) !== ((accountKey ?? rootKey) === undefined)) {
    throw new SwarmkeepError("a key in custody needs both --custody and its name", {
      kind: "usage",
      code: "option-missing",
      advice: "Give the folder of `swarmkeep keys` with --custody, and a key of it with --account-key or --root-key.",
    });
  }
  const placeOf = (key: string | undefined): CustodyKeyLocation | undefined =>
    key === undefined ? undefined : { folder: resolve(custody as string), key };
  return { account: placeOf(accountKey), root: placeOf(rootKey) };
}

/** Runs `work`, and then closes the folders of keys that it has used. */
export async function withCustody<T>(context: CommandContext, work: (custody: Custody) => Promise<T>): Promise<T> {
  const keys = linkedKeys((folder) => context.passphrase(folder));
  return work(keys.custody).finally(() => keys.close());
}
