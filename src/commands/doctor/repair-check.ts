/** Reports whether the validators in a data folder are tightened. */
import { shellWord } from "../../base/statements/shell.js";
import { isValidatorTightened } from "../../committee/node/office/repair-approvals.js";
import { validatorsWithin } from "../folders/nested.js";
import { type Finding, advised, ok } from "./finding.js";

export async function checkShareRepair(path: string): Promise<Finding> {
  const settings = await Promise.all((await validatorsWithin(path)).map(isValidatorTightened));
  if (!settings.includes(false)) return ok("share-repair", "lost shares are repaired only with your approval");
  const command = `swarmkeep validator tighten --data ${shellWord(path)}`;
  return advised("share-repair", "lost shares are repaired without your approval", `Run \`${command}\`.`);
}
