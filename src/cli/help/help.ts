/** The text of `--help`, and the view of the commands that it shares with completion and the manual pages. */
import type { Command } from "commander";

import { EXAMPLES } from "./examples.js";

/** Headings in the help of large groups, with their commands. The others follow under `OTHERS`. */
const SECTIONS: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  mesh: {
    "Everyday commands:": ["create", "invite", "status"],
    "Found a mesh by files:": ["init", "found", "next", "deploy", "certify", "update-profile"],
    "Propose to the validators:": [
      "grant",
      "cancel-grant",
      "transfer",
      "revoke",
      "admit",
      "remove",
      "resize",
      "handover",
      "attested-validators",
      "rekey",
      "cancel-recovery",
      "cancel-root-replacement",
      "succeed",
    ],
    "End the mesh:": ["dissolve", "claim"],
    "Act as the root CA:": ["root", "issuer", "company", "names", "root-crl", "recover", "migrate"],
    "Add contracts:": ["directory", "attestation-log", "anonymous-credentials"],
  },
  validator: {
    "Run a validator:": ["join", "run", "approve", "init", "apply", "replace-tls-key", "declare-compromise"],
    "Stake and rewards:": ["history", "claim", "stake", "exit", "withdraw", "unjail"],
  },
  fleet: {
    "Everyday commands:": ["join", "add", "devices", "show", "list", "grants", "run"],
  },
  device: {
    "Get a certificate:": ["join", "new", "init", "enroll", "renew", "run", "csr", "coap", "discover"],
    "Use and end it:": ["show", "prove", "recover", "revoke"],
    "Sign and seal with the key in shards:": ["reconstruct", "sign", "iv", "seal", "open", "reseal", "restore-keys"],
  },
  keys: {
    "Get a key:": ["init", "create", "import", "add", "identify"],
    "Use it:": ["sign", "verify", "encrypt", "decrypt", "derive", "hmac", "run"],
    "Inspect it:": ["list", "show", "custodians", "explain", "audit"],
    "Change it:": ["approve", "rotate", "recovery", "delete"],
  },
};
/** The commands of docs/begin/production.md, which open the program's help. */
export const EVERYDAY: readonly (readonly [words: string, summary: string])[] = [
  ["mesh create", "found a mesh, and invite its sites and its registrar"],
  ["validator join", "join as a site"],
  ["fleet join", "join as the registrar"],
  ["fleet add", "add devices, and write their join tokens"],
  ["device join", "enrol this device with its token"],
  ["revoke", "revoke, hold and release devices"],
  ["mesh status", "show whether the mesh signs"],
  ["doctor", "check this machine"],
  ["backup", "back up this machine's keys"],
];

function everydayCommands(): string {
  return [
    "Everyday commands:",
    ...EVERYDAY.map(([words, summary]) => `  swarmkeep ${words.padEnd(15)} ${summary}`),
  ].join("\n");
}

const OTHERS = "Other commands:";

/** Returns the words that call a command, without the name of the program. */
export function wordsOf(command: Command): string[] {
  return command.parent === null ? [] : [...wordsOf(command.parent), command.name()];
}

/** Returns a command and all commands below it. */
export function commandsFrom(command: Command): Command[] {
  return [command, ...command.commands.flatMap(commandsFrom)];
}

/** Returns a command's examples. For a group, returns only the first example of its commands. */
export function examplesOf(command: Command): string[] {
  if (command.parent === null) return ["swarmkeep up"];
  const start = `${wordsOf(command).join(" ")} `;
  const found = EXAMPLES.filter((line) => `${line} `.startsWith(start)).map((line) => `swarmkeep ${line}`);
  return command.commands.length === 0 ? found : found.slice(0, 1);
}

/** Returns the commands of a group by their headings, both in the order of the help. */
export function sectionsOf(group: Command): Map<string, Command[]> {
  const listed = Object.entries(SECTIONS[wordsOf(group).join(" ")] ?? {});
  const sections = new Map(
    listed.map(([heading, names]) => [
      heading,
      names.flatMap((name) => group.commands.filter((command) => command.name() === name)),
    ]),
  );
  const placed = new Set([...sections.values()].flat());
  for (const command of group.commands.filter((one) => !placed.has(one))) {
    const heading = command.helpGroup() || (listed.length === 0 ? "Commands:" : OTHERS);
    sections.set(heading, [...(sections.get(heading) ?? []), command]);
  }
  return sections;
}

/** Returns the help of a command. @param error whether it goes to the standard error, which has a width of its own */
export function helpOf(command: Command, error = false): string {
  const sections = sectionsOf(command);
  for (const [heading, commands] of sections) for (const one of commands) one.helpGroup(heading);
  const standard = command.createHelp();
  command.configureHelp({
    showGlobalOptions: true,
    commandUsage: () => ["swarmkeep", ...wordsOf(command), command.usage()].join(" "),
    visibleCommands: () => [...sections.values()].flat(),
    groupItems: (_, visible, headingOf) => standard.groupItems(visible, visible, headingOf),
    optionDescription: (option) => `${standard.optionDescription(option)}${option.mandatory ? " (required)" : ""}`,
  });
  const examples = examplesOf(command);
  const [usage, description, ...rest] = command.helpInformation({ error }).split("\n\n");
  return [
    [usage, description, ...(command.parent === null ? [everydayCommands()] : []), ...rest]
      .filter((part) => part !== undefined)
      .join("\n\n"),
    ...(command.parent === null
      ? ["swarmkeep help <command> explains a command, and swarmkeep --version prints the version.\n"]
      : []),
    examples.length === 1 ? "Example:" : "Examples:",
    ...examples.map((line) => `  ${line}`),
    "",
  ].join("\n");
}
