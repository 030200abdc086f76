/** `swarmkeep validator replace-tls-key`: ends the use of a TLS key that may have leaked. */
import { existsSync, readdirSync } from "node:fs";

import type { Command } from "commander";

import { toHex0x } from "../../base/encoding/hex.js";
import { type DataFolder, openDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { CUSTODY_FOLDER } from "../../custody/node/settings.js";
import { readSettings, replaceTlsFile } from "../../daemon/settings.js";
import { type ReplacedTlsKey, replaceRegisteredTlsKey } from "../../daemon/tls-replacement.js";
import { action, describe } from "../../terminal/command.js";
import { asValidator } from "../shared/sessions.js";
import { type Consent, YES, confirmPermanent } from "../shared/terminal.js";

interface ReplaceOptions extends Consent {
  readonly mesh?: string;
  readonly force?: boolean;
}

const REGISTERED = "The members refuse the old key once this transaction is final. Start the validator again.";
const UNREGISTERED = "The old key still works until the validator starts and registers the new one. Start it now.";
const AFTERWARDS = [
  "Make a new backup: earlier ones have the old key. If the validator holds shards, have the registrars run `swarmkeep shards generate --fleet NUMBER`.",
  "A thief of the whole folder also has the account key: then replace the validator too (docs/operate/thefts.md).",
];

export function registerReplaceTlsKey(group: Command): void {
  group
    .command("replace-tls-key")
    .description("give a stopped validator a new TLS key, so that the members refuse the old one")
    .option(
      "--mesh <file>",
      "mesh.json, to register the key at once; otherwise the validator does so at its next start",
    )
    .option("--force", "replace it although customers then lose the shares that this validator has in custody")
    .option(...YES)
    .action(
      action<ReplaceOptions>(async (context, { mesh, force, yes }) => {
        const path = context.dataFolder("validator");
        // Fails for a mistyped path, before a folder is created there.
        await readSettings(path);
        const folder = await openDataFolder(path, "validator");
        try {
          if (force !== true) expectNoCustody(folder);
          await confirmPermanent(context, { yes }, () => [
            `about to erase the TLS key in ${path}, and to create another`,
          ]);
          const passphrase = await context.passphrase(path);
          const { pin, receipt }: ReplacedTlsKey =
            mesh === undefined
              ? await replaceTlsFile(folder, passphrase)
              : await asValidator({ ...context, passphrase: async () => passphrase }, { mesh }, (ledger, sender) =>
                  replaceRegisteredTlsKey(folder, passphrase, ledger, sender),
                );
          const value = { pin: toHex0x(pin), ...(receipt && { transaction: receipt.transactionHash }) };
          context.print(value, [describe(value), receipt ? REGISTERED : UNREGISTERED, ...AFTERWARDS].join("\n"));
        } finally {
          await folder.close();
        }
      }),
    );
}

/** Customers know a custodian only by its TLS key, so a key in custody could fall below its threshold. */
function expectNoCustody(folder: DataFolder): void {
  const path = folder.file(CUSTODY_FOLDER, "keys");
  const keys = existsSync(path) ? readdirSync(path).filter((name) => name.endsWith(".sealed")).length : 0;
  if (keys === 0) return;
  throw new SwarmkeepError(
    `with another TLS key, customers cannot use this validator's keys in custody: it has ${keys}`,
    {
      kind: "refused",
      code: "custodian-in-use",
      advice:
        "Have them replace this custodian with `swarmkeep keys rotate --without`, or check that they can do without it. Then add --force.",
      details: { keys },
    },
  );
}
