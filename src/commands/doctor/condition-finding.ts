/** The state that a validator reports, with the remedy for its cause. */
import { type Cause, type Condition, describeCondition, isWell } from "../../committee/core/condition.js";
import { meshDissolved } from "../../committee/core/disabled-keys.js";
import { type Finding, failure, ok, problem } from "./finding.js";
import { SYNCHRONISE } from "./swarm-checks.js";

const OTHERS = "`swarmkeep mesh status` shows the other members, whose operators may have to act.";
const REMEDIES: ReadonlyMap<string | null, string> = new Map<Cause, string>([
  ["ledger", "Check the chain nodes in the validator's mesh file. Signing resumes automatically when they work."],
  ["lag", "Check that its node has peers and is synchronised."],
  ["halt", "Check the nodes of the chain. Certificates are issued for at most the lifetime of a head."],
  ["clock", SYNCHRONISE],
  ["disk", "Free space on the disk of its data folder, or repair that disk. Signing resumes automatically."],
  [
    "copy",
    "If another process runs for this validator, stop this one. After a restore, propose `swarmkeep mesh handover`.",
  ],
  ["network", "Open or forward the port of its registered address for the other validators."],
  [
    "share",
    "A quorum of the other members has to run. If it has lost its share, their operators also have to approve the repair: its log has the command.",
  ],
  ["quorum", OTHERS],
  ["lease", OTHERS],
  ["records", OTHERS],
]);

export function conditionFinding(condition: Condition): Finding {
  if (condition.cause === "dissolved") return failure("signing", meshDissolved());
  const text = `it ${describeCondition(condition)}`;
  if (isWell(condition)) return ok("signing", text);
  return problem("signing", text, REMEDIES.get(condition.cause) ?? "If this persists, its log has the details.");
}
