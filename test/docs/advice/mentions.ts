/** Finds the command lines and the bare options in a sentence. */
import type { Command } from "commander";

import { commandsFrom } from "../../../src/cli/help/help.js";

export interface Mention {
  /** The commands that the first word can mean: several for `init`, and none for a bare option. */
  readonly commands: readonly Command[];
  /** The words after it, or the bare option with its value. */
  readonly words: readonly string[];
  /** Outside backticks, a plain word may continue the sentence instead of the command. */
  readonly isCode: boolean;
  /** Whether the reader is told to run the line as it stands. */
  readonly isStep: boolean;
}

export const isOption = (word = ""): boolean => /^--[a-z]/.test(word);
export const isPlain = (word = ""): boolean => /^[a-z][a-zA-Z0-9-]*$/.test(word);
export const subcommand = (command: Command, word = ""): Command | undefined =>
  command.commands.find((one) => one.name() === word);

/** Other ways to start the program. */
const LAUNCHER =
  /npm run (?:-s |--silent )?swarmkeep(?: --(?= ))?|swarmkeep-as [a-z]+|\S*(?:cli\/main\.js|bin\/swarmkeep)(?= )/g;
const SCRIPT = /npm (?:run )?(start|explorer) --(?= )/g;
/** Ends a command line. */
const SHELL_OPERATOR = /\s(?:\\?\|\|?|&&?|2?>>?|<)(?:\s|$)|;\s|\$\(|\)/;
const QUOTED_SCRIPT = /(--hook|--collect) '[^']*'?/g;
const PUNCTUATION = /[.,;:](?:\s|$)|[()|]|\s{2,}/;
const WORD = /(?<![^\s=])(?:"[^"]*"|'[^']*')|--[a-z][\w.…*-]*|(?!=)(?:<[^<>]*>|[^\s[\]])+/g;
const INSTRUCTION = /\b(?:(?<!not )[Rr]un|[Tt]hen|next|[Ss]tart it):? +$/;
/** After a command, these words say that it is not the whole line. */
const CONTINUED = /^ (again|with|without)\b/;

/** Returns a function that lists the mentions of a sentence. */
export function mentionFinder(program: Command): (sentence: string) => Mention[] {
  // Groups come first, as the likeliest meaning of a name.
  const byName = Map.groupBy([...new Set([...program.commands, ...commandsFrom(program)])], (command) =>
    command.name(),
  );

  function inCode(line: string, isStep: boolean): Mention[] {
    const all: string[] = line.match(WORD) ?? [];
    const start = all.findIndex((word, i) => word === "swarmkeep" && (i === 0 || isCalled(all, i)));
    const [first = "", ...words] = all.slice(Math.max(start, 0));
    if (isOption(first)) return [{ commands: [], words: all, isCode: true, isStep: false }];
    const group = subcommand(program, first);
    // `keys` alone can mean `fleet keys`, but `keys lsit` cannot.
    const commands = group !== undefined && isPlain(words[0]) ? [group] : byName.get(first);
    return commands === undefined ? [] : [{ commands, words, isCode: true, isStep }];
  }

  /** Within another program's line, `swarmkeep` is also the name of a user, a folder or a package. */
  function isCalled(words: readonly string[], at: number): boolean {
    return /(env|exec|npx|sudo|do|\$)$/.test(words[at - 1] ?? "") || subcommand(program, words[at + 1]) !== undefined;
  }

  function inProse(clause: string, prose: string): Mention[] {
    const all: string[] = clause.match(WORD) ?? [];
    const found: Mention[] = [];
    for (let at = 0; at < all.length; at++) {
      const first = all[at] as string;
      const command = first === "swarmkeep" ? program : subcommand(program, first);
      // Only the last word of a clause is certainly a value.
      const value = at + 2 === all.length ? all.slice(-1).filter(isPlain) : [];
      if (isOption(first)) found.push({ commands: [], words: [first, ...value], isCode: false, isStep: false });
      if (/^(npm|npx|curl)$/.test(first) && !all.includes("swarmkeep", at)) break;
      if (command === undefined) continue;
      const isStep = INSTRUCTION.test(prose.slice(0, prose.indexOf(all.slice(at, at + 3).join(" "))));
      const words = commandWords(command, all.slice(at + 1));
      // "the mesh with --json" names no command, but "run mesh whith --json" does.
      const isKnown =
        subcommand(command, words[0]) !== undefined || (command.commands.length === 0 && words.some(isOption));
      const isMeant =
        command === program ? isStep || words.some(isOption) : (isStep || at === 0) && words.some(isOption);
      if (!isKnown && !isMeant) continue;
      // "the mesh root is" names none either.
      if (command !== program && !words.some(isOption)) words.splice(1);
      found.push({ commands: [command], words, isCode: false, isStep: isStep && command === program });
      at += words.length;
    }
    return found;
  }

  return (sentence) =>
    sentence
      .replace(LAUNCHER, "swarmkeep")
      .replace(SCRIPT, "swarmkeep $1")
      .split("`")
      .flatMap((part, i, parts) =>
        i % 2 === 0
          ? part.split(PUNCTUATION).flatMap((clause) => inProse(clause, part))
          : part
              .replace(QUOTED_SCRIPT, "$1 SCRIPT")
              .split(SHELL_OPERATOR)
              .flatMap((line) =>
                inCode(line, INSTRUCTION.test(parts[i - 1] ?? "") && !CONTINUED.test(parts[i + 1] ?? "")),
              ),
      );
}

/** Returns the words up to the first plain one that the command has no place for. */
function commandWords(start: Command, words: readonly string[]): string[] {
  let command: Command | undefined = start;
  let operands = 0;
  const end = words.findIndex((word, i) => {
    if (!isPlain(word)) return false;
    if (/^(and|or|with|without|for|to|on|in|if|again)$/.test(word)) return true;
    if (isOption(words[i - 1])) return false;
    if (!command?.commands.length) return ++operands > (command?.registeredArguments.length ?? 0);
    command = subcommand(command, word);
    return false;
  });
  return words.slice(0, end < 0 ? undefined : end);
}
