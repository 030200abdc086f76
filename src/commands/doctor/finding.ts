/** Results of the checks of `swarmkeep doctor`. */
import { type Deadline, describeDeadline, remedyOf, stateOf } from "../../base/statements/deadlines.js";
import { asSwarmkeepError } from "../../terminal/command.js";
import { type FirstFailure, describeFailure } from "../../ca/core/time-left.js";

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
  | "upgrade"
  | "clock"
  | "balance"
  | "registration"
  | "reachability"
  | "signing"
  | "fleets"
  | "shards"
  | "batches"
  | "channel-keys"
  | "device-keys"
  | "root-key"
  | "recovery"
  | "recovery-files"
  | "deadline"
  | "time-left"
  | "certificate";

export type Finding = {
  readonly check: Check;
  /** A problem stops the role from working; a warning will if nothing is done. */
  readonly level: "ok" | "warning" | "problem";
  readonly message: string;
  /** Set unless the level is `ok`. */
  readonly remedy?: string;
  /** Marks a weaker setting that cannot be changed. Its level is `ok`, since `--strict` could otherwise never pass. */
  readonly permanent?: true;
  /** The error code, as listed in docs/reference/errors.md. */
  readonly code?: string;
};

export const ok = (check: Check, message: string): Finding => ({ check, level: "ok", message });
export const limit = (check: Check, message: string): Finding => ({ ...ok(check, message), permanent: true });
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

/**
 * Converts a deadline to a finding. An expired grant or shard version is only a warning, because devices keep their
 * certificates.
 * @param now seconds since 1970
 */
export function expiry(deadline: Deadline, now: number, remedy = remedyOf(deadline)): Finding {
  const check = deadline.registrar === undefined ? "certificate" : "deadline";
  const [state, message] = [stateOf(deadline, now), describeDeadline(deadline, now)];
  if (state === "valid") return ok(check, message);
  return (state === "ended" && check === "certificate" ? problem : warning)(check, message, remedy);
}

/** Reports the time until devices fail. Its cause has a finding of its own, so this is at most a warning. */
export function timeLeft(first: FirstFailure, isSigning: boolean, now: number): Finding {
  const message = describeFailure(first, now);
  if (isSigning && now < first.ends) return ok("time-left", message);
  return warning("time-left", message, "Resolve the findings about signing and certificates first.");
}
