/** Opens a custody client's folder for the duration of one command. */
import { openAccess } from "../../custody/client/access.js";
import type { KeyAccess } from "../../custody/client/custody-keys.js";
import { KEYS_ROLE } from "../../custody/client/key-folder.js";
import { connectAs, readRecoveryFiles } from "../../custody/client/recovery-files.js";
import { MAXIMUM_RECOVERY_BYTES } from "../../custody/client/recovery-locks.js";
import { WholeKey } from "../../custody/client/whole-key/whole-key.js";
import { type CommandContext, readInput } from "../../terminal/command.js";
import { learnName } from "../../custody/client/restoring/learning.js";
import type { IdentityOption } from "../shared/age-keys.js";
import { keyOfRecoveryFile } from "./recovery-keys.js";

/** Runs a command without the folder's lock, so that it can run alongside the agent and other commands. */
export async function using(
  context: CommandContext,
  work: (access: KeyAccess) => Promise<void>,
  limits?: Parameters<typeof openAccess>[2],
): Promise<void> {
  const path = context.dataFolder(KEYS_ROLE);
  const access = await openAccess(path, await context.passphrase(path), limits);
  try {
    await work(access);
  } finally {
    await access.close();
  }
}

/** Calls `using` for a command about one key, after fetching that key from custodians if the folder lacks it. */
export function usingKey(
  context: CommandContext,
  name: string | undefined,
  work: (access: KeyAccess) => Promise<void>,
): Promise<void> {
  return using(context, async (access) => {
    if (name !== undefined) await learnName(access, name);
    await work(access);
  });
}

/** Runs a command that writes to the folder, under the folder's lock. */
export async function changing(context: CommandContext, work: (access: KeyAccess) => Promise<void>): Promise<void> {
  await using(context, (access) => access.folder.alone(() => work(access)));
}

export const RECOVERY = [
  "--recovery <file>",
  "act as the approver in this recovery file; - for standard input",
] as const;

export interface RecoveryOptions extends IdentityOption {
  readonly recovery?: string;
}

/** Runs an approver's command, authenticated as the client or with the file given by `--recovery`. */
export async function deciding(
  context: CommandContext,
  name: string,
  options: RecoveryOptions,
  work: (key: WholeKey, access: KeyAccess) => Promise<void>,
): Promise<void> {
  const { recovery } = options;
  await usingKey(context, recovery === undefined ? name : undefined, async (access) => {
    if (recovery === undefined) return work(new WholeKey(access, name), access);
    const content = await readInput(recovery, MAXIMUM_RECOVERY_BYTES);
    const files = await readRecoveryFiles(recovery, content, keyOfRecoveryFile(options, recovery));
    const custodians = await connectAs(access.folder, name, files.own);
    const asFile = { ...access, custodians };
    await work(new WholeKey(asFile, name, files), asFile).finally(() => custodians.close());
  });
}
