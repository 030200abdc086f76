/** The age key to which the custody client of a local mesh encrypts its recovery files. */
import { newIdentity, recipientsOfKeysIn } from "../base/runtime/age.js";
import { readLimited, writeIfAbsent } from "../base/runtime/atomic-file.js";
import { decodeText } from "../base/statements/text.js";
import { changeClientSettings, readClientSettings } from "../custody/client/client-settings.js";
import type { Workspace } from "./workspace.js";

/** Outside the client's folder. No start needs it, so the user may take it off the machine. */
const KEY_FILE = "recovery.key";

/** Gives the client a recipient, unless it has one. The caller must hold the lock of `client`. */
export async function provideRecoveryKey({ folder }: Workspace, client: string): Promise<void> {
  if ((await readClientSettings(client)).recoveryRecipient !== undefined) return;
  const path = folder.file(KEY_FILE);
  await writeIfAbsent(path, `${await newIdentity()}\n`);
  const [recoveryRecipient] = await recipientsOfKeysIn(decodeText(await readLimited(path)));
  await changeClientSettings(client, { recoveryRecipient });
}
