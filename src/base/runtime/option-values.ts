/** Parses values of command-line options: whole numbers, durations, scopes. */
import { SwarmkeepError } from "../statements/errors.js";
import { isScope } from "../statements/scope.js";

/** Parses the whole number of an option. @throws SwarmkeepError `bad-number` */
export function parseCount(text: string, what: string, maximum = Number.MAX_SAFE_INTEGER, minimum = 0): number {
  const value = Number(text);
  if (!/^[0-9]{1,16}$/.test(text) || value > maximum || value < minimum) {
    throw new SwarmkeepError(
      `${what} must be a whole number from ${minimum} to ${maximum}, not ${JSON.stringify(text)}`,
      {
        kind: "usage",
        code: "bad-number",
        advice: "Use decimal digits.",
        details: { text },
      },
    );
  }
  return value;
}

/** Limits in seconds. */
export interface DurationLimits {
  readonly minimum: number;
  readonly maximum: number;
}

/** Parses `90`, `90s`, `15m`, `24h` or `7d` to seconds. @throws SwarmkeepError `bad-duration`, also outside `limits` */
export function parseDuration(text: string, what: string, limits?: DurationLimits): number {
  const match = /^([0-9]{1,9})([smhd]?)$/.exec(text);
  const unit = { "": 1, s: 1, m: 60, h: 3_600, d: 86_400 }[match?.[2] ?? ""];
  if (match === null || unit === undefined || Number(match[1]) === 0) {
    throw new SwarmkeepError(`${what} must be a duration such as 90s, 15m, 24h or 7d, not ${JSON.stringify(text)}`, {
      kind: "usage",
      code: "bad-duration",
      advice: "Give a number and a unit.",
      details: { text },
    });
  }
  const seconds = Number(match[1]) * unit;
  if (limits !== undefined && (seconds < limits.minimum || seconds > limits.maximum)) {
    throw new SwarmkeepError(`${what} must be from ${limits.minimum} to ${limits.maximum} s, not ${text}`, {
      kind: "usage",
      code: "bad-duration",
      advice: "Give a duration within this range.",
      details: { seconds, ...limits },
    });
  }
  return seconds;
}

/** Returns the scope if it is valid. @throws SwarmkeepError `bad-scope` */
export function checkedScope(scope: string): string {
  if (isScope(scope)) return scope;
  throw new SwarmkeepError(`${JSON.stringify(scope)} is not a valid scope`, {
    kind: "usage",
    code: "bad-scope",
    advice: "Write geo: and a geohash, or grp: and a path, such as geo:u33d or grp:plant/line-2.",
    details: { scope },
  });
}

/** Certificate lifetimes that a fleet's policy can allow (contracts/interfaces/IFleetRegistry.sol). */
export const LIFETIMES: DurationLimits = { minimum: 60, maximum: 366 * 86_400 };

/** @param reason such as `beside --once` */
export function unusedOption(option: string, reason: string): SwarmkeepError {
  return new SwarmkeepError(`${option} has no effect ${reason}`, {
    kind: "usage",
    code: "option-unused",
    advice: "Leave it out, or see in the command's --help when it applies.",
    details: { option },
  });
}
