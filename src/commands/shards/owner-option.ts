/** The value of `--owner`: the public key of a fleet's owner, or a file that has it. */
import { existsSync } from "node:fs";

import { parseOwnerPublicKey } from "../../shards/keys/owner-public-key.js";
import { readInput } from "../../terminal/command.js";

const MAXIMUM_FILE_BYTES = 65_536;

/** @throws SwarmkeepError `owner-key-private`, `bad-owner-key`, and file system errors */
export async function readOwnerOption(value: string): Promise<Uint8Array> {
  // The error for a missing file quotes its path, so a value that may be a pasted secret is never taken for one.
  const isPath = existsSync(value) || (value.includes(".") && !/\n|KEY-/i.test(value));
  return isPath ? parseOwnerPublicKey(await readInput(value, MAXIMUM_FILE_BYTES), value) : parseOwnerPublicKey(value);
}
