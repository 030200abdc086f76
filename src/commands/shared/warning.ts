/** Prints a command's warning on the standard error, as a line of JSON with `--json`. */
import { pasteable } from "../../base/runtime/service-role.js";
import { visibleText } from "../../base/statements/text.js";
import { type CommandContext, toJson } from "../../terminal/command.js";

export function warn({ globals }: CommandContext, warning: string): void {
  const line = globals.json === true ? visibleText(toJson({ warning })) : `warning: ${pasteable(visibleText(warning))}`;
  process.stderr.write(`${line}\n`);
}
