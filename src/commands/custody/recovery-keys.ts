/** The age keys with which the `keys` commands encrypt and open recovery files. */
import type { AgeKeySource, AgeLock } from "../../base/runtime/age.js";
import type { CreatingAccess, KeyAccess } from "../../custody/client/custody-keys.js";
import { type IdentityOption, askedLock, givenRecipient, keySource, ownPerson } from "../shared/age-keys.js";

/**
 * Lets a client without a recipient of its own encrypt new recovery files to that of backups, or else to what a person
 * at the terminal names.
 */
export function withRecoveryLock(access: KeyAccess, { isAttended }: { readonly isAttended: boolean }): CreatingAccess {
  let lock: Promise<AgeLock | undefined> | undefined;
  async function find(): Promise<AgeLock | undefined> {
    const recipient = await givenRecipient({});
    if (recipient !== undefined) return { recipients: [recipient] };
    return isAttended ? askedLock("the recovery files") : undefined;
  }
  return { ...access, recoveryLock: () => (lock ??= find()) };
}

export function keyOfRecoveryFile(options: IdentityOption, path: string): AgeKeySource {
  return keySource(options, `the recovery file ${path}`, ownPerson(path === "-"));
}
