import { SwarmkeepError } from "../../../base/statements/errors.js";

export function notInOffice(): SwarmkeepError {
  return new SwarmkeepError("this validator has no share of the group keys now", {
    kind: "network",
    code: "not-in-office",
    advice: "Use the members of the committee list; if this validator is in it, get a newer trust bundle.",
  });
}
