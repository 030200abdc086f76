/** Keeps unattended programs from locking a token, which a few wrong PINs do. */
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";

import { SwarmkeepError } from "../statements/errors.js";
import { shellWord } from "../statements/shell.js";
import { decodeText } from "../statements/text.js";
import { makeFolder, readIfPresent, writeAtomically } from "./atomic-file.js";
import { hasCode } from "./errors.js";
import { type Lock, waitForLock } from "./lock.js";
import { addToRecord, isRecorded, recordPath, sourceVersion } from "./refusal-record.js";

export interface Login {
  /** Path of the vendor's library. */
  readonly module: string;
  /** Label of the token. */
  readonly token: string;
  readonly pin: string;
}

/** The last PIN that each token has refused to this process, with the error. */
const refusals = new Map<string, { readonly pin: string; readonly error: unknown }>();
/** The last PIN that each token has accepted from this service. */
const accepted = new Map<string, string>();

/** How long a service waits for the login of another one. */
const PATIENCE_MILLISECONDS = 60_000;

/** A PIN without a known file has the empty line, so that any recorded refusal stops it. */
const lineOf = (pin: string): string => sourceVersion("pin", pin) ?? "";

/**
 * Lets a service try a new PIN while no other service with its state folder does, and notes the attempt on disk first.
 * Where the outcome of an attempt is or would be lost, the token's own count decides, so that a crash during a login
 * does not block the right PIN.
 * @param hasFailedLogin whether the token reports a wrong PIN since its last successful login
 * @throws errors of `logIn`; SwarmkeepError `folder-locked`, and file errors
 */
export async function tryPinAlone(
  { module, token, pin }: Login,
  hasFailedLogin: () => boolean,
  logIn: () => void,
): Promise<void> {
  const path = recordPath("pin");
  if (path === undefined || accepted.get(`${module}\0${token}`) === pin) return;
  // The state folder itself may be a data folder, whose lock this process holds.
  const folder = join(dirname(path), "pin-attempt");
  const [note, line] = [join(folder, "source"), lineOf(pin)];
  let lock: Lock | undefined;
  try {
    try {
      await makeFolder(folder);
      lock = await waitForLock(folder, PATIENCE_MILLISECONDS);
      const interrupted = await readIfPresent(note);
      if (interrupted !== undefined && decodeText(interrupted) === line && hasFailedLogin()) addToRecord(path, line);
      await writeAtomically(note, line);
    } catch (error) {
      if (hasCode(error, "folder-locked") || hasFailedLogin()) throw error;
    }
    try {
      logIn();
      accepted.set(`${module}\0${token}`, pin);
    } finally {
      // As in `addToRecord`, an error of the disk must not hide a refusal.
      await rm(note, { force: true }).catch(() => undefined);
    }
  } finally {
    await lock?.release().catch(() => undefined);
  }
}

/**
 * Checks that a login may be tried.
 * @param isFinalTry whether the token reports that one more wrong PIN locks it
 * @throws the token's earlier error for the same PIN; SwarmkeepError `pin-refused-before`, `pin-final-try`
 */
export function expectSafeLogin({ module, token, pin }: Login, isFinalTry: boolean): void {
  const refused = refusals.get(`${module}\0${token}`);
  if (refused?.pin === pin) throw refused.error;
  const path = recordPath("pin");
  if (path !== undefined && isRecorded(path, lineOf(pin))) {
    throw new SwarmkeepError(`this service does not log in to the token ${token}, because its PIN was refused before`, {
      kind: "environment",
      code: "pin-refused-before",
      advice: `Correct the PIN, and restart the service. If this error remains, also delete ${shellWord(path)}.`,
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
  const path = recordPath("pin");
  if (path !== undefined) addToRecord(path, lineOf(pin));
}
