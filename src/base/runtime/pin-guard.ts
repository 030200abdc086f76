/** Keeps unattended programs from locking a token, which a few wrong PINs do. */
import { closeSync, existsSync, fsyncSync, openSync } from "node:fs";
import { join } from "node:path";

import { SwarmkeepError } from "../statements/errors.js";
import { shellWord } from "../statements/shell.js";
import { serviceStateFolder } from "./service.js";

export interface Login {
  /** Path of the vendor's library. */
  readonly module: string;
  /** Label of the token. */
  readonly token: string;
  readonly pin: string;
}

/** The last PIN that each token has refused to this process, with the error. */
const refusals = new Map<string, { readonly pin: string; readonly error: unknown }>();

/**
 * Returns the path of the empty file by which a service remembers a refusal for its timer and the next boot. It holds
 * no digest of the PIN, since a mistyped PIN is close to the right one.
 */
function recordPath(): string | undefined {
  const folder = serviceStateFolder();
  return folder === undefined ? undefined : join(folder, "pin-refused");
}

/**
 * Checks that a login may be tried.
 * @param isFinalTry whether the token reports that one more wrong PIN locks it
 * @throws the token's earlier error for the same PIN; SwarmkeepError `pin-refused-before`, `pin-final-try`
 */
export function expectSafeLogin({ module, token, pin }: Login, isFinalTry: boolean): void {
  const refused = refusals.get(`${module}\0${token}`);
  if (refused?.pin === pin) throw refused.error;
  const path = recordPath();
  if (path !== undefined && existsSync(path)) {
    throw new SwarmkeepError(`this service does not log in to the token ${token}, because its PIN was refused before`, {
      kind: "environment",
      code: "pin-refused-before",
      advice: `Correct the PIN, delete ${shellWord(path)}, and restart the service.`,
      details: { token, path },
    });
  }
  if (isFinalTry && !(process.stdin.isTTY && process.stderr.isTTY)) {
    throw new SwarmkeepError(`one more wrong PIN locks the token ${token}, so no login is tried without a terminal`, {
      kind: "environment",
      code: "pin-final-try",
      advice: "Check the PIN, and log in once at a terminal, with this command or the vendor's tool.",
      details: { token },
    });
  }
}

/** Records that the token has refused the PIN with this error. */
export function recordRefusal({ module, token, pin }: Login, error: unknown): void {
  refusals.set(`${module}\0${token}`, { pin, error });
  const path = recordPath();
  if (path === undefined) return;
  try {
    const file = openSync(path, "w", 0o600);
    try {
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
  } catch {
    // The caller has to report the refusal: after an error of the disk, systemd would restart the service.
  }
}
