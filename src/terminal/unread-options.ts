/** Finds the options that a command has succeeded without reading, where no rule of src/cli/option-rules.ts foresaw it. */
import type { Command, Option, OptionValues } from "commander";

import { SwarmkeepError } from "../base/runtime/errors.js";

/** Options that only permit something, which need not happen. */
const PERMISSIONS = ["--yes", "--fast-keystore", "--accept-debug", "--accept-outdated", "--replace"];

/** Commands whose unused options a rule has reported already. */
export const warned = new WeakSet<Command>();

/** Returns the options of the command line. Defaults, contexts and variables do not count. */
export function givenOptions(command: Command): Option[] {
  return command.options.filter((option) => {
    const name = option.attributeName();
    const isGiven = command.getOptionValueSource(name) === "cli";
    return isGiven && option.negate === (command.getOptionValue(name) === false);
  });
}

/** Returns the command's options, and a function that gives a warning for each given one that was not read. */
export function watchedOptions(command: Command): { options: OptionValues; unread(): SwarmkeepError[] } {
  const options = { ...command.opts() };
  const isWatched = ({ long = "" }: Option): boolean => !PERMISSIONS.includes(long) && !warned.has(command);
  const unread = new Set(givenOptions(command).filter(isWatched));
  for (const option of unread) {
    const value: unknown = options[option.attributeName()];
    Object.defineProperty(options, option.attributeName(), { get: () => (unread.delete(option), value) });
  }
  const warningOf = ({ long }: Option): SwarmkeepError =>
    new SwarmkeepError(`the command has finished without using ${long}`, {
      kind: "usage",
      code: "option-unread",
      advice: "Check that the result is what you wanted. The command's --help says when the option applies.",
    });
  return { options, unread: () => [...unread].map(warningOf) };
}
