/** Manual pages in the format of man(7): one for the program, each group and each command. */
import type { Command, Option } from "commander";

import { packageVersion } from "../../base/runtime/version.js";
import { commandsFrom, examplesOf, sectionsOf, wordsOf } from "./help.js";

/** Meanings of the exit codes, from 0 on (src/base/runtime/errors.ts). */
export const EXIT_CODES = [
  "success",
  "a fault in the program",
  "invalid usage",
  "a problem of this machine: a file, a disk, a port, a passphrase",
  "refused by another party, or a failed check; in a systemd service also a wrong passphrase or PIN",
  "a network problem: waiting may help",
] as const;

/** Escapes text for roff: hyphens and quotes stay ASCII, so that they can be pasted, and no line becomes a request. */
function roff(text: string): string {
  return text
    .replaceAll("\\", "\\e")
    .replaceAll("-", "\\-")
    .replaceAll("'", "\\(aq")
    .replaceAll("~", "\\(ti")
    .replace(/`([^`]*)`/g, "\\fB$1\\fR")
    .replace(/[^ -~\n]/gu, (sign) => `\\[u${sign.codePointAt(0)?.toString(16).toUpperCase().padStart(4, "0")}]`)
    .replace(/^\./gm, "\\&.");
}

const nameOf = (command: Command): string => ["swarmkeep", ...wordsOf(command)].join("-");
const item = (term: string, text: string): string[] => [".TP", `\\fB${roff(term)}\\fR`, roff(text)];
const section = (title: string, lines: readonly string[]): string[] =>
  lines.length === 0 ? [] : [`.SH ${title}`, ...lines];

function pageOf(command: Command, program: Command, date: string): string {
  const help = command.createHelp();
  const option = (one: Option): string[] =>
    item(one.flags, `${help.optionDescription(one)}${one.mandatory ? " (required)" : ""}`);
  const description = command.description();
  const operands = command.registeredArguments.filter((operand) => operand.description !== "");
  const commands = [...sectionsOf(command)].flatMap(([heading, listed]) => [
    ...(heading === "Commands:" ? [] : [`.SS ${roff(heading.slice(0, -1))}`]),
    ...listed.flatMap((one) => item(`${nameOf(one)}(1)`, help.subcommandDescription(one))),
  ]);
  return [
    `.TH ${roff(nameOf(command).toUpperCase())} 1 ${date} "swarmkeep ${packageVersion()}" "Swarmkeep manual"`,
    // Left-aligned and without hyphenation, which would break flags.
    ".nh",
    ".ad l",
    ...section("NAME", [
      `${roff(nameOf(command))} \\- ${roff(help.subcommandDescription(command).split("; ")[0] ?? "")}`,
    ]),
    ...section("SYNOPSIS", [`\\fB${roff(["swarmkeep", ...wordsOf(command)].join(" "))}\\fR ${roff(command.usage())}`]),
    ...section("DESCRIPTION", [roff(`${description.charAt(0).toUpperCase()}${description.slice(1)}.`)]),
    ...section(
      "ARGUMENTS",
      operands.flatMap((operand) => item(operand.name(), help.argumentDescription(operand))),
    ),
    ...section("COMMANDS", commands),
    ...section("OPTIONS", [...new Set([command, program])].flatMap(({ options }) => options).flatMap(option)),
    ...section("EXIT STATUS", command === program ? EXIT_CODES.flatMap((text, code) => item(String(code), text)) : []),
    ...section("EXAMPLES", [".nf", ...examplesOf(command).map(roff), ".fi"]),
    ...section("SEE ALSO", command.parent === null ? [] : [`.BR ${roff(nameOf(command.parent))} (1)`]),
    "",
  ].join("\n");
}

/** Returns the pages by the names of their files. */
export function manPages(program: Command, now: Date): Map<string, string> {
  const date = now.toISOString().slice(0, 10);
  return new Map(commandsFrom(program).map((command) => [`${nameOf(command)}.1`, pageOf(command, program, date)]));
}
