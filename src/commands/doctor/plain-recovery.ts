/** Reports unencrypted recovery files in the folder of a custody client. */
import { shellWord } from "../../base/statements/shell.js";
import { readClientSettings } from "../../custody/client/client-settings.js";
import { plainRecoveryFiles } from "../../custody/client/recovery-locks.js";
import { type Finding, ok, warning } from "./finding.js";

export async function checkRecoveryFiles(path: string): Promise<Finding> {
  const { length } = await plainRecoveryFiles(path);
  if (length === 0) return ok("recovery-files", "the folder has no unencrypted recovery file");
  const { recoveryRecipient } = await readClientSettings(path);
  const command = `swarmkeep keys init --recovery-recipient ${shellWord(recoveryRecipient ?? "RECIPIENT")} --data ${shellWord(path)}`;
  const source =
    recoveryRecipient === undefined ? ", with a public key that `age-keygen` has made on another machine" : "";
  return warning(
    "recovery-files",
    `the folder has ${length} unencrypted recovery ${length === 1 ? "file" : "files"}: a thief of it can take over the keys`,
    `Run \`${command}\`${source}.`,
  );
}
