/** Results of the checks of `swarmkeep doctor`. */
import { when } from "../../base/statements/time.js";
import { asSwarmkeepError } from "../shared/command.js";

const DAY = 86_400;
/** As for the issuer and the roots' CRLs. */
const EXPIRY_WARNING_SECONDS = 30 * DAY;

export type Check =
  | "folder"
  | "permissions"
  | "files"
  | "passphrase"
  | "disk"
  | "process"
  | "node"
  | "history"
  | "successor"
  | "clock"
  | "balance"
  | "registration"
  | "reachability"
  | "signing"
  | "batches"
  | "channel-keys"
  | "certificate";

export type Finding = {
  readonly check: Check;
  /** A problem stops the role from working; a warning will if nothing is done. */
  readonly level: "ok" | "warning" | "problem";
  readonly message: string;
  /** Set unless the level is `ok`. */
  readonly remedy?: string;
  /** Of the error, as docs/errors.md lists it. */
  readonly code?: string;
};

export const ok = (check: Check, message: string): Finding => ({ check, level: "ok", message });
export const warning = (check: Check, message: string, remedy: string): Finding => ({
  check,
  level: "warning",
  message,
  remedy,
});
export const problem = (check: Check, message: string, remedy: string): Finding => ({
  check,
  level: "problem",
  message,
  remedy,
});

export function failure(check: Check, error: unknown): Finding {
  const { message, advice, code } = asSwarmkeepError(error);
  return { ...problem(check, message, advice), code };
}

/** Runs a check. Its error becomes a finding, so that the other checks still run. */
export async function attempt(
  check: Check,
  work: () => Promise<Finding | readonly Finding[]>,
): Promise<readonly Finding[]> {
  try {
    return [await work()].flat();
  } catch (error) {
    return [failure(check, error)];
  }
}

/** @param ends like `now` in seconds since 1970 */
export function expiry(
  name: string,
  ends: number,
  now: number,
  remedy: string,
  warnsFrom = ends - EXPIRY_WARNING_SECONDS,
): Finding {
  if (ends <= now) return problem("certificate", `${name} expired at ${when(ends)}`, remedy);
  if (now < warnsFrom) return ok("certificate", `${name} is valid until ${when(ends)}`);
  return warning("certificate", `${name} expires at ${when(ends)}`, remedy);
}
