/** The option `--received-at` of commands that verify archived objects. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { secondsOf } from "../../base/statements/text.js";

/** Returns seconds since 1970. @throws SwarmkeepError `bad-time` */
export function timeOfReceipt(text: string): number {
  // Drop fractions of a second, which message queues often include.
  const seconds = secondsOf(text.replace(/^(\d+)\.\d+$/, "$1"));
  // Reject a date without a time. It would mean midnight, and so accept a device that was revoked later that day.
  if (seconds !== undefined && !/^\s*\d+-\d+-\d+\s*$/.test(text)) return seconds;
  throw new SwarmkeepError(`--received-at must be a time, not ${JSON.stringify(text.slice(0, 80))}`, {
    kind: "usage",
    code: "bad-time",
    advice: "Write it with its zone, such as 2027-01-15T08:00:00Z, or as seconds since 1970.",
  });
}
