/** Chooses the key to which a folder's backups and its spare root key are encrypted. */
import type { AgeLock } from "../../base/runtime/age.js";
import { rememberedRecipient } from "../../base/runtime/backup-recipient.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { type RecipientOption, askedLock, givenRecipient, ownPerson } from "./age-keys.js";

/**
 * Returns the recipient that was given, else the folder's, else the answer at a terminal; otherwise undefined.
 * @param what such as "the backup"
 * @throws SwarmkeepError as `askedLock`
 */
export async function chosenLock(
  folder: string,
  options: RecipientOption,
  what: string,
  person = ownPerson(),
): Promise<AgeLock | undefined> {
  const recipient = (await givenRecipient(options)) ?? (await rememberedRecipient(folder));
  return recipient === undefined ? askedLock(what, person) : { recipients: [recipient] };
}

/** Refuses a typed passphrase that is the folder's, which is usually on the same disk. @throws SwarmkeepError `passphrase-reused` */
export function expectOtherPassphrase(lock: AgeLock, ofFolder: string | undefined): void {
  if (!("passphrase" in lock) || lock.passphrase.trim() !== ofFolder?.trim()) return;
  throw new SwarmkeepError("the typed passphrase is that of the data folder", {
    kind: "usage",
    code: "passphrase-reused",
    advice: "Type another one, which is stored nowhere on this machine.",
  });
}

/** @param command the command that takes `--recipient` */
export function recipientMissing(what: string, command: string): SwarmkeepError {
  return new SwarmkeepError(`${what} needs an age recipient, and none was given`, {
    kind: "usage",
    code: "recipient-missing",
    advice: `On another machine, run \`age-keygen -o backup.key\`, and keep that file. Then give its public key: \`${command} --recipient age1...\`. At a terminal, you can type a passphrase instead.`,
  });
}
