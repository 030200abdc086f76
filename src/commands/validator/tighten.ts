/** `swarmkeep validator tighten`: repairs of acknowledged shares need the operator's approval. */
import type { Command } from "commander";

import { tightenValidator } from "../../committee/node/office/repair-approvals.js";
import { noValidator } from "../../daemon/settings.js";
import { action } from "../../terminal/command.js";
import { validatorsWithin } from "../folders/nested.js";

const EFFECT =
  "A member that has lost its share now gets it again only after you approve `swarmkeep mesh handover --restored ACCOUNT`. This needs no restart, and protects the other members' shares, so every validator needs it. Earlier backups lack the setting.";

export function registerTighten(group: Command): void {
  group
    .command("tighten")
    .description(
      "help to repair a share that its member has had before only with your approval; with the folder of `up` as --data, for all its validators",
    )
    .action(
      action(async (context) => {
        const path = context.dataFolder("validator");
        const folders = await validatorsWithin(path);
        if (folders.length === 0) throw noValidator(path);
        for (const folder of folders) await tightenValidator(folder);
        context.print({ tightened: folders }, [...folders.map((one) => `tightened    ${one}`), EFFECT].join("\n"));
      }),
    );
}
