/** Refuses, or warns of, options that a command would ignore. */
import type { Command } from "commander";

import type { SwarmkeepError } from "../base/runtime/errors.js";
import { type GlobalOptions, contextOf, warningsOf } from "../terminal/command.js";
import { unusedOption } from "../base/runtime/option-values.js";
import { givenOptions, warned } from "../terminal/unread-options.js";
import { ARGUMENT, OPTION_RULES, type OptionRule, SECOND_ARGUMENT } from "./option-rules.js";

/** Returns the rules of the command with these words. */
export function rulesOf(command: Command, words: string): readonly OptionRule[] {
  const own = OPTION_RULES[words] ?? [];
  const all = command.options.flatMap(({ long }) => long ?? []);
  if (!words.startsWith("mesh ") || !all.includes("--statement")) return own;
  // An approved proposal decides everything. Ignoring --stolen, for example, would leave a stolen root in devices' files.
  return [
    { options: all.filter((flag) => !["--statement", "--mesh", "--yes"].includes(flag)), beside: ["--statement"] },
    ...own,
  ];
}

/** Adds the check to a command, and to those below it. */
export function checkOptions(command: Command, words = command.name()): void {
  for (const inner of command.commands) checkOptions(inner, `${words} ${inner.name()}`);
  warnOfOverrides(command);
  const warnings = warningsAfterSuccess(command);
  command.hook("preAction", () => {
    const operands = [ARGUMENT, SECOND_ARGUMENT].slice(0, command.args.length);
    const given = [...givenOptions(command).map(({ long }) => long), ...operands];
    const isGiven = (flag: string): boolean => given.includes(flag);
    for (const { options, beside, without, isHarmless } of rulesOf(command, words)) {
      const rival = beside?.find(isGiven);
      if (rival === undefined && without?.some(isGiven) !== false) continue;
      const reason = rival === undefined ? `without ${without?.join(" or ")}` : `beside ${rival}`;
      for (const option of options.filter(isGiven)) {
        if (!isHarmless) throw unusedOption(option, reason);
        // A daemon's end would be too late.
        if (words === "explorer" || isGiven("--watch")) warn(command, unusedOption(option, reason));
        else warnings.push(unusedOption(option, reason));
        warned.add(command);
      }
    }
  });
}

/** Warns of a value that a later one replaces. That is no error, since scripts override their own defaults in this way. */
export function warnOfOverrides(command: Command): void {
  const last = new Map<string, { readonly flag: string; readonly value: unknown }>();
  const overridden = warningsAfterSuccess(command);
  for (const option of command.options) {
    command.on(`option:${option.name()}`, () => {
      const [name, flag] = [option.attributeName(), `--${option.name()}`];
      const [before, value] = [last.get(name), command.getOptionValue(name) as unknown];
      last.set(name, { flag, value });
      const isCollected = Array.isArray(value) && Array.isArray(before?.value);
      if (before === undefined || before.value === value || isCollected) return;
      overridden.push(unusedOption(`the first ${before.flag}`, `beside a later ${flag}`));
    });
  }
}

/** Returns a list that is printed if the command succeeds. Scripts read the first line of a failed one as its error. */
function warningsAfterSuccess(command: Command): SwarmkeepError[] {
  const warnings: SwarmkeepError[] = [];
  command.hook("postAction", () => warnings.forEach((warning) => warn(command, warning)));
  return warnings;
}

function warn(command: Command, warning: SwarmkeepError): void {
  warningsOf(contextOf(command.optsWithGlobals<GlobalOptions>()))(warning);
}
