/** The folder of a custody client, for one command. */
import { openAccess } from "../client/access.js";
import type { KeyAccess } from "../client/custody-keys.js";
import { KEYS_ROLE } from "../client/key-folder.js";
import { MAXIMUM_RECOVERY_BYTES, connectAs, readRecoveryFiles } from "../client/recovery-files.js";
import { WholeKey } from "../client/whole-key/whole-key.js";
import { type CommandContext, readInput } from "../../cli/shared/command.js";
import { learnName } from "../client/restoring/learning.js";

/** For commands that only read the folder: they work beside an agent, and beside one another. */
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

/** As `using`, for a command about one key. A restored folder gets the key from its custodians first. */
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

/** For commands that write to it: one at a time. */
export async function changing(context: CommandContext, work: (access: KeyAccess) => Promise<void>): Promise<void> {
  await using(context, (access) => access.folder.alone(() => work(access)));
}

export const RECOVERY = [
  "--recovery <file>",
  "act as the approver in this recovery file; - for standard input",
] as const;

export interface RecoveryOptions {
  readonly recovery?: string;
}

/** For commands of approvers: as the client, or as a recovery file. */
export async function deciding(
  context: CommandContext,
  name: string,
  { recovery }: RecoveryOptions,
  work: (key: WholeKey, access: KeyAccess) => Promise<void>,
): Promise<void> {
  await usingKey(context, recovery === undefined ? name : undefined, async (access) => {
    if (recovery === undefined) return work(new WholeKey(access, name), access);
    const files = await readRecoveryFiles(recovery, await readInput(recovery, MAXIMUM_RECOVERY_BYTES));
    const custodians = await connectAs(access.folder, name, files.own);
    const asFile = { ...access, custodians };
    await work(new WholeKey(asFile, name, files), asFile).finally(() => custodians.close());
  });
}
