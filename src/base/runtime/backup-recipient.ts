/** The age recipient of a data folder's backups, which the folder remembers so that timers need no option. */
import { join } from "node:path";

import { decodeText } from "../statements/text.js";
import { checkedRecipient } from "./age.js";
import { readIfPresent, writeAtomically } from "./atomic-file.js";

export const RECIPIENT_FILE = "backup-recipient";
/** A post-quantum recipient has about 2,000 characters. */
const MAXIMUM_BYTES = 8_192;

/** @throws SwarmkeepError `bad-age-recipient`, and file errors */
export async function rememberedRecipient(folder: string): Promise<string | undefined> {
  const content = await readIfPresent(join(folder, RECIPIENT_FILE), MAXIMUM_BYTES);
  return content && checkedRecipient(decodeText(content));
}

export async function rememberRecipient(folder: string, recipient: string): Promise<void> {
  if ((await rememberedRecipient(folder).catch(() => undefined)) === recipient) return;
  await writeAtomically(join(folder, RECIPIENT_FILE), `${recipient}\n`);
}
