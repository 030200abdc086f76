/**
 * A mesh of `up` whose validators have moved to other machines. `up` then runs the chain, the explorer and the
 * validators that are left, and approves no grants, because approving needs the validators' data folders.
 */
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { CommandContext } from "../terminal/command.js";
import { publicFolder } from "./local-issuer.js";
import type { LocalMesh } from "./local-mesh.js";
import { chainReport } from "./up-report.js";
import { validatorFolder, validatorsElsewhere } from "./validator-folders.js";
import type { Workspace } from "./workspace.js";

/** Checks that no validator has moved to another machine. @throws SwarmkeepError `validators-elsewhere` */
export async function expectAllHere(workspace: Workspace): Promise<void> {
  const elsewhere = await validatorsElsewhere(workspace);
  const [first] = elsewhere;
  if (first === undefined) return;
  const missing = validatorFolder(workspace, first);
  throw new SwarmkeepError(
    `--acme and grants of names or usages need the folders of all validators, and ${missing} is missing`,
    {
      kind: "usage",
      code: "validators-elsewhere",
      advice:
        "Omit these options: names of earlier starts stay valid. docs/other-software/acme.md has the commands that add others.",
      details: { elsewhere },
    },
  );
}

export function reportSpread(context: CommandContext, local: LocalMesh): void {
  const { workspace, running, elsewhere } = local;
  const [chain, explorer] = [chainReport(local), running.explorer?.url];
  const meshFile = workspace.folder.file("operator", "mesh.json");
  const validators = running.validators.map(({ ready }) => String(ready["listening"]));
  const files = { meshFile, roots: publicFolder(workspace), passphraseFile: workspace.passphraseFile };
  context.print(
    { ready: true, ...chain.fields, explorer, ...files, validators, elsewhere },
    [
      "",
      `explorer     ${explorer}`,
      ...chain.lines,
      `mesh file    ${meshFile}`,
      `validators   ${validators.join(", ") || "none on this machine"}`,
      `elsewhere    ${elsewhere.join(", ")}: their folders are not in ${workspace.folder.file("validators")}`,
      "",
      "The chain runs until Ctrl-C. Validators on other machines sign nothing without it.",
      ...(workspace.rpc === undefined
        ? []
        : ["warning: each machine that reaches your development node can rewrite the contracts."]),
    ].join("\n"),
  );
}
