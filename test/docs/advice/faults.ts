/** Compares the commands and options of a text with the program. */
import type { Command, Option } from "commander";

import { commandsFrom, wordsOf } from "../../../src/cli/help/help.js";
import { rulesOf } from "../../../src/cli/option-check.js";
import { type Mention, isOption, isPlain, mentionFinder, subcommand } from "./mentions.js";

export interface Origin {
  /** The commands that can print the text. Pages have none. */
  readonly printedBy?: readonly Command[] | undefined;
  /** Pages abbreviate steps in their prose, since their blocks have the whole lines. */
  readonly isPage?: boolean;
  /** Whether the text lists changes, so that the options of a sentence need not belong to the commands that it names. */
  readonly isHistory?: boolean;
}

export interface Fault {
  /** The wrong or missing word. */
  readonly word: string;
  readonly problem: string;
}

/** Options whose values the command itself checks. Their help lists these values. */
const CHOICES_IN_HELP =
  /^--(alg|chain|coordinator|default|evidence|form|give-up|issuer|key-type|kind|new-key|one-time-type|reason|scheme|state|uri-name)$/;

/** Incomplete names, and those with a dot, which only the nodes of a ledger have. */
const UNCHECKED = /[…*]|\.\w/;
/** A part of a command line that is assembled elsewhere. */
const FRAGMENT = /^ --|… --/;
/** Also the name of a kind of devices, which texts about any command use. */
const KIND_OF_DEVICES = "--first-boot";

const nameOf = (command: Command): string => wordsOf(command).join(" ") || "swarmkeep";
const namesOf = (commands: readonly Command[]): string => [...new Set(commands)].slice(0, 4).map(nameOf).join(" or ");

export class AdviceChecker {
  /** The numbers of mentions that were checked. */
  readonly seen = { commands: 0, options: 0, choices: 0, steps: 0 };
  readonly #program: Command;
  readonly #mentionsIn: (sentence: string) => Mention[];
  /** The options of each command and of those below it, by flag. */
  readonly #options = new Map<Command, Map<string | undefined, Option[]>>();

  constructor(program: Command) {
    this.#program = program;
    this.#mentionsIn = mentionFinder(program);
    for (const command of commandsFrom(program)) {
      const options = [program, ...commandsFrom(command)].flatMap((one) => one.options);
      this.#options.set(
        command,
        Map.groupBy(options, ({ long }) => long),
      );
    }
  }

  /**
   * A bare option has to belong to a command that prints the text, or that the text names. In a page, this applies only
   * if its own sentence names a command; otherwise any command may have it.
   */
  faultsIn(text: string, origin: Origin = {}): Fault[] {
    const sentences = text.split(/\n|(?<=[^.]\.) (?=[A-Z`*[])/).filter((one) => /`|--[a-z]|swarmkeep/.test(one));
    const read = sentences.map((sentence) => {
      const mentions = this.#mentionsIn(sentence);
      const lines = mentions.filter(({ commands }) => commands.length > 0).map((one) => this.#readLine(one, origin));
      return { sentence, lines, bare: mentions.filter(({ commands }) => commands.length === 0) };
    });
    const named = read.flatMap(({ lines }) => lines.flatMap(({ commands }) => commands));
    return read.flatMap(({ sentence, lines, bare }) => {
      const isAttributed =
        (lines.length > 0 && !origin.isHistory) || (origin.printedBy !== undefined && !FRAGMENT.test(sentence));
      const owners = isAttributed ? [...named, ...(origin.printedBy ?? [])] : [this.#program];
      return [
        ...lines.flatMap(({ faults }) => faults),
        ...bare.flatMap((one) => this.#optionFaults(one.words[0] === KIND_OF_DEVICES ? [this.#program] : owners, one)),
      ].map(({ word, problem }) => ({ word, problem: `${problem}, in: ${sentence.trim()}` }));
    });
  }

  /** Returns the commands that a line can mean, or the faults of its first reading if it fits none. */
  #readLine(mention: Mention, origin: Origin): { commands: Command[]; faults: Fault[] } {
    this.seen.commands++;
    const readings = mention.commands.map((start) => this.#readFrom(start, mention, origin));
    const valid = readings.filter(({ faults }) => faults.length === 0);
    return {
      commands: (valid.length > 0 ? valid : readings).map(({ command }) => command),
      faults: valid.length > 0 ? [] : (readings[0]?.faults ?? []),
    };
  }

  #readFrom(start: Command, mention: Mention, origin: Origin): { command: Command; faults: Fault[] } {
    let command = start;
    const { words } = mention;
    for (const [i, word] of words.entries()) {
      const isValue = this.#program.options.some(({ long, required }) => required && long === words[i - 1]);
      if (isValue || word === "help" || this.#program.options.some(({ long }) => long === word)) continue;
      if (command.commands.length === 0 || !isPlain(word)) break;
      const inner = subcommand(command, word);
      if (inner === undefined) {
        return { command, faults: [{ word, problem: `${nameOf(command)} has no command ${word}` }] };
      }
      command = inner;
    }
    const faults = [...this.#optionFaults([command], mention), ...conflictsIn(command, words)];
    const operands = operandsIn(words, this.#options.get(command)).slice(
      wordsOf(command).length - wordsOf(start).length,
    );
    const isCertain = start === this.#program || start !== command;
    if (mention.isCode && isCertain) faults.push(...excessIn(command, operands));
    if (mention.isStep && isCertain && !origin.isPage) {
      this.seen.steps++;
      faults.push(...omissionsIn(command, words, operands));
    }
    return { command, faults };
  }

  #optionFaults(owners: readonly Command[], { words, isCode }: Mention): Fault[] {
    return words.flatMap((word, i) => {
      if (!isOption(word) || word === "--help" || UNCHECKED.test(word)) return [];
      this.seen.options++;
      const options = owners.flatMap((one) => this.#options.get(one)?.get(word) ?? []);
      if (options.length === 0) return [{ word, problem: `${namesOf(owners)} has no option ${word}` }];
      const [value = "", choices] = [words[i + 1], options.map(choicesOf)];
      const isValue = isPlain(value) && (isCode || i + 2 === words.length || isOption(words[i + 2]));
      if (!isValue || choices.includes(undefined)) return [];
      this.seen.choices++;
      return choices.flat().includes(value) ? [] : [{ word: value, problem: `${word} has no value ${value}` }];
    });
  }
}

function choicesOf({ argChoices, long = "", description }: Option): readonly string[] | undefined {
  return argChoices ?? (CHOICES_IN_HELP.test(long) ? description.split(/[^\w-]+/) : undefined);
}

function conflictsIn(command: Command, words: readonly string[]): Fault[] {
  if (words.filter(isOption).length < 2) return [];
  return rulesOf(command, nameOf(command)).flatMap(({ options, beside = [] }) => {
    const [word, rival] = [options, beside].map((flags) => flags.find((flag) => words.includes(flag)));
    return word && rival ? [{ word, problem: `${word} has no effect beside ${rival}` }] : [];
  });
}

/** Returns the words that are neither options nor their values. */
function operandsIn(words: readonly string[], options?: ReadonlyMap<string | undefined, Option[]>): string[] {
  let values = 0;
  return words.filter((word) => {
    if (!isOption(word)) return --values < 0;
    const [option] = options?.get(word) ?? [];
    values = option === undefined || option.variadic ? Infinity : Number(option.required || option.optional);
    return false;
  });
}

function excessIn(command: Command, operands: readonly string[]): Fault[] {
  if (command.commands.length > 0 || command.registeredArguments.some(({ variadic }) => variadic)) return [];
  const word = operands.filter((one) => !/^(…|\.\.\.|\$|options$|help$)/.test(one))[command.registeredArguments.length];
  return word === undefined ? [] : [{ word, problem: `${nameOf(command)} takes no argument ${word}` }];
}

/** Returns what the parser requires, and a step leaves out. `...` stands for the rest of a line. */
function omissionsIn(command: Command, words: readonly string[], operands: readonly string[]): Fault[] {
  if (words.includes("...") || words.includes("--help")) return [];
  const missing = command.options
    .filter(
      ({ mandatory, defaultValue, long = "" }) => mandatory && defaultValue === undefined && !words.includes(long),
    )
    .map(({ long = "" }) => long);
  const absent = command.registeredArguments
    .slice(operands.length)
    .filter(({ required }) => required)
    .map((one) => `<${one.name()}>`);
  return [...absent, ...missing].map((word) => ({ word, problem: `${nameOf(command)} needs ${word}` }));
}
