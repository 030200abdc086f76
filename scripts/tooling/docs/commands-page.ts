/** Generates docs/reference/commands.md from the program. */
import type { Argument, Command, Option } from "commander";

import { examplesOf } from "../../../src/cli/help/help.js";
import { EXIT_CODES } from "../../../src/cli/help/man-pages.js";
import { wholeProgram } from "../../../src/cli/program.js";

const HEAD = `# Commands

An installed package provides the command \`swarmkeep\`; in a checkout, use \`npm run --silent swarmkeep -- ...\` instead. \`--help\` after a command prints the same text.
[The command line](cli-conventions.md) explains contexts, completion and the spellings of earlier releases.

Every command accepts these options, before or after its name:

`;

const AFTER_GLOBALS = `
Secrets are never arguments of a command. Without \`--passphrase-file\`, a passphrase is read from \`SWARMKEEP_PASSPHRASE\`. Without both, the
program asks for it, twice for a new folder, if the standard input and the standard error are a terminal.
With \`--json\`, results and errors are one line of JSON each. The codes of errors are in [errors](errors.md).

\`--out <file>\` replaces a file atomically, follows links, and writes to a device or a pipe. \`--out -\` is the standard output; the
command then prints its result to the standard error.

| exit code | |
|---|---|
${EXIT_CODES.map((text, code) => `| ${code} | ${text} |`).join("\n")}
`;

function cell(text: string): string {
  return text.replaceAll("\n", " ").replaceAll("|", "\\|").replaceAll("<", "\\<");
}

function sentence(text: string): string {
  const first = text.charAt(0).toUpperCase() + text.slice(1);
  return /[.!?)]$/.test(first) ? first : `${first}.`;
}

function optionRow(option: Option): string {
  const { defaultValue, defaultValueDescription, description, mandatory } = option;
  const isShown = defaultValue !== undefined && defaultValue !== false && !/by default/.test(description);
  const notes = [
    mandatory ? "required" : "",
    isShown ? `by default ${defaultValueDescription ?? String(defaultValue)}` : "",
    option.argChoices === undefined ? "" : option.argChoices.join(", "),
  ].filter((note) => note !== "");
  return `| \`${option.flags.replaceAll("|", "\\|")}\` | ${cell(description)}${notes.length === 0 ? "" : ` (${cell(notes.join("; "))})`} |`;
}

function optionTable(options: readonly Option[]): string {
  return ["| option | |", "|---|---|", ...options.map(optionRow), ""].join("\n");
}

function argumentText(argument: Argument): string {
  const text = `${argument.name()}${argument.variadic ? "..." : ""}`;
  return argument.required ? `<${text}>` : `[${text}]`;
}

function section(words: string, command: Command, level: string): string {
  const operands = command.registeredArguments.map(argumentText);
  const explained = command.registeredArguments.filter(({ description }) => description !== "");
  return [
    `${level} swarmkeep ${words}`,
    "",
    sentence(command.description()),
    "",
    ...(operands.length === 0 ? [] : ["```", ["swarmkeep", words, ...operands].join(" "), "```", ""]),
    ...explained.map((argument) => `- \`${argumentText(argument)}\`: ${argument.description}`),
    ...(explained.length === 0 ? [] : [""]),
    ...(command.options.length === 0 ? [] : [optionTable(command.options)]),
    ...examplesOf(command).map((line) => `Example: \`${line}\`\n`),
  ].join("\n");
}

/** Returns the commands that do something, with their words: a group may contain groups. */
function commandsOf(words: string, command: Command): readonly (readonly [words: string, command: Command])[] {
  if (command.commands.length === 0) return [[words, command]];
  return command.commands.flatMap((inner) => commandsOf(`${words} ${inner.name()}`, inner));
}

export async function commandsPage(): Promise<string> {
  const program = await wholeProgram();
  const overview: string[] = ["| command | |", "|---|---|"];
  const sections: string[] = [];
  for (const group of program.commands) {
    const name = group.name();
    if (group.commands.length > 0) sections.push(`## ${name}\n`);
    for (const [words, command] of commandsOf(name, group)) {
      const anchor = `swarmkeep-${words.replaceAll(" ", "-")}`;
      overview.push(`| [\`swarmkeep ${words}\`](#${anchor}) | ${cell(command.summary() || command.description())} |`);
      sections.push(section(words, command, command === group ? "##" : "###"));
    }
  }
  const text = [HEAD + optionTable(program.options) + AFTER_GLOBALS, overview.join("\n"), "", sections.join("\n")].join(
    "\n",
  );
  return `${text.trimEnd()}\n`;
}
