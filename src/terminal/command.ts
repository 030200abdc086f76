/** Shared parts of all commands: global options, input files, output for people and programs, and errors. */
import { isatty } from "node:tty";

import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";
import { Command, type CommanderError } from "commander";

import { Refusal } from "../base/encoding/refusal.js";
import { during, observeDelays } from "../base/runtime/activity.js";
import { readLimited } from "../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { installCommand } from "../base/runtime/installation.js";
import { readStream } from "../base/runtime/limited-stream.js";
import { isStandardOutput } from "../base/runtime/output.js";
import {
  type GivenPassphrase,
  PASSPHRASE_VARIABLE,
  givenPassphrase,
  hasPassphrase,
  isSealed,
} from "../base/runtime/passphrase.js";
import { pasteable } from "../base/runtime/service-role.js";
import { parseEther } from "../base/statements/ether.js";
import { shellWord } from "../base/statements/shell.js";
import type { ChosenContext } from "./contexts.js";
import { defaultFolder } from "./default-folder.js";
import { watchedOptions } from "./unread-options.js";

/** Options that every command accepts, before or after its name. */
export interface GlobalOptions {
  readonly json?: boolean;
  readonly data?: string;
  readonly passphraseFile?: string;
  readonly context?: string;
  /** The named set of folders and files that `--context` or SWARMKEEP_CONTEXT selects (src/commands/use-context.ts). */
  readonly named?: ChosenContext | undefined;
}

/** A value as `--json` prints it: bytes as lower-case hexadecimal, big integers as decimal text. */
export type Printable =
  | string
  | number
  | bigint
  | boolean
  | null
  | undefined
  | Uint8Array
  | readonly Printable[]
  | { readonly [key: string]: Printable };

/** Environment of one command. */
export interface CommandContext {
  readonly globals: GlobalOptions;
  /** The data folder of a role: `--data`, else the one that the context names, else SWARMKEEP_DATA, else `~/.swarmkeep/<role>`. */
  dataFolder(role: string): string;
  /**
   * The passphrase for a new folder, or for the existing `folder`. The passphrase file is read once, since it may be a
   * pipe. If none is given, a terminal is asked once.
   * @throws SwarmkeepError `passphrase-missing` and others of src/base/runtime/passphrase.ts
   */
  passphrase(folder?: string): Promise<string>;
  /** The command line of another command on the same data folder, with the caller's global options. */
  next(words: string): string;
  /** Prints the result: `value` as JSON with `--json`, otherwise `text` (by default one field per line). */
  print(value: Printable, text?: string): void;
}

/** For each command group that `perform` is running, the `CommandContext` that its commands receive. */
const performing = new WeakMap<Command, CommandContext>();

function performedBy(command: Command): CommandContext | undefined {
  return performing.get(command) ?? (command.parent === null ? undefined : performedBy(command.parent));
}

/**
 * Runs a command as a step of another command, and returns its result instead of printing it. `register` defines the
 * group of commands, and `words` is the command line within that group.
 */
export async function perform(
  context: CommandContext,
  register: (group: Command) => void,
  words: readonly string[],
): Promise<Readonly<Record<string, Printable>>> {
  let result: Printable = {};
  const group = new Command().exitOverride();
  register(group);
  performing.set(group, { ...context, print: (value) => void (result = value) });
  await group.parseAsync(words, { from: "user" });
  return result as Record<string, Printable>;
}

/**
 * An action for commander. It receives the context, the command's own options, then its arguments:
 * `command.argument("<file>").action(action<Options>(async (context, options, file) => { ... }))`
 */
export function action<Options>(
  work: (context: CommandContext, options: Options, ...operands: string[]) => Promise<void>,
): (...given: unknown[]) => Promise<void> {
  return async (...given) => {
    const command = given.at(-1) as Command;
    const operands = given.slice(0, -2) as string[];
    const outer = performedBy(command);
    const context =
      outer ??
      contextOf(
        command.optsWithGlobals<GlobalOptions>(),
        resultStream(command),
        ["init", "join"].includes(command.name()) || (command.name() === "create" && command.parent?.name() === "mesh"),
      );
    const { options, unread } = watchedOptions(command);
    const run = (): Promise<void> => work(context, options as Options, ...operands);
    const isWatched = outer === undefined && !isDaemon(command);
    if (isWatched) observeDelays(warningsOf(context));
    try {
      await (outer === undefined && context.globals.json !== true ? withStatusLine(command, run) : run());
    } finally {
      if (isWatched) observeDelays(undefined);
    }
    if (outer === undefined) [...(postponed.get(context) ?? []), ...unread()].forEach(warningsOf(context));
  };
}

const postponed = new WeakMap<CommandContext, readonly SwarmkeepError[]>();

/** Prints a warning only if the command succeeds. Scripts read the first line of a failed one as its error. */
export function warnAfterSuccess(context: CommandContext, warning: SwarmkeepError): void {
  postponed.set(context, [...(postponed.get(context) ?? []), warning]);
}

/** Long-running commands that still show a status line, because people watch them. Other daemons only write logs. */
const WATCHED = ["up", "start", "shards run"];

function isDaemon(command: Command): boolean {
  const given = command.options.filter((option) => command.getOptionValue(option.attributeName()) !== undefined);
  const texts = [command.description(), ...given.map(({ description }) => description)];
  return command.name() === "explorer" || texts.some((text) => text.includes("until stopped"));
}

/** Shows a status line if the standard error is a terminal. A command that is not a daemon is shown as an activity. */
async function withStatusLine(command: Command, run: () => Promise<void>): Promise<void> {
  if (!process.stderr.isTTY || process.env["TERM"] === "dumb") return run();
  const name = [command.parent?.parent ? command.parent.name() : [], command.name()].flat().join(" ");
  if (isDaemon(command) && !WATCHED.includes(name)) return run();
  const { ownScreen, showActivities } = await import("./status-line.js");
  const stop = showActivities(ownScreen());
  await (WATCHED.includes(name) ? run() : during(name, run)).finally(stop);
}

/**
 * Returns the stream for a command's result: the standard error if `--out` takes the standard output.
 * @throws SwarmkeepError `not-a-folder` for `-` in place of a folder
 */
function resultStream(command: Command): NodeJS.WriteStream {
  const { out } = command.opts<{ out?: string }>();
  if (out === undefined || !isStandardOutput(out)) return process.stdout;
  if (!command.options.some(({ flags }) => flags === "--out <folder>")) return process.stderr;
  throw new SwarmkeepError(`--out must be a folder, not the standard output (${out}): there are several files`, {
    kind: "usage",
    code: "not-a-folder",
    advice: "Give the path of a folder.",
    details: { path: out },
  });
}

/** @param creates whether the command may choose the passphrase of a new folder */
export function contextOf(
  globals: GlobalOptions,
  results: NodeJS.WriteStream = process.stdout,
  creates = false,
): CommandContext {
  let given: Promise<GivenPassphrase> | undefined;
  return {
    globals,
    dataFolder: (role) =>
      globals.data ??
      globals.named?.folders?.[role] ??
      globals.named?.folder ??
      process.env["SWARMKEEP_DATA"] ??
      globals.named?.folderOf(role) ??
      defaultFolder(role),
    passphrase: async (folder) => (await (given ??= passphraseOf(globals, folder, creates))).for(folder),
    next(words) {
      const { data, passphraseFile, context } = globals;
      const given = [
        data && ["--data", data],
        passphraseFile && ["--passphrase-file", passphraseFile],
        context && ["--context", context],
      ];
      return ["swarmkeep", words, ...given.flatMap((one) => one || []).map(shellWord)].join(" ");
    },
    print(value, text = describe(value)) {
      results.write(globals.json === true ? `${toJson(value)}\n` : `${pasteable(text)}\n`);
    },
  };
}

/**
 * Returns the passphrase source. It prompts only if both standard input and standard error are a terminal, so that a
 * script fails instead of waiting.
 */
async function passphraseOf(
  globals: GlobalOptions,
  folder: string | undefined,
  creates: boolean,
): Promise<GivenPassphrase> {
  const { passphraseFile, named } = globals;
  const file = passphraseFile ?? (hasPassphrase() ? undefined : named?.passphraseFile);
  if (file !== undefined || hasPassphrase()) return givenPassphrase({ file });
  if (!creates && folder !== undefined)
    await (await import("./forgotten-context.js")).refuseIfContextForgotten(folder, globals);
  if (!isatty(0) || !isatty(2)) return givenPassphrase({ file });
  const { typedPassphrase } = await import("./typed-passphrase.js");
  const typed = await typedPassphrase(folder, creates && (folder === undefined || !isSealed(folder)));
  return givenPassphrase({ environment: { [PASSPHRASE_VARIABLE]: typed } });
}

/** Returns a function that prints an error as a warning on the standard error. */
export function warningsOf(context: CommandContext): (warning: SwarmkeepError) => void {
  return ({ code, message, advice }) => {
    const json = JSON.stringify({ warning: { code, message, advice } });
    process.stderr.write(context.globals.json === true ? `${json}\n` : rendered("warning", { code, message, advice }));
  };
}

/** Loads the code of the command `name`. @throws SwarmkeepError `package-missing` if only the device's part is installed */
export async function loaded<T>(name: string, load: () => Promise<T>): Promise<T> {
  try {
    return await load();
  } catch (cause) {
    const { code } = cause as { code?: unknown };
    if (code !== "ERR_MODULE_NOT_FOUND" && code !== "MODULE_NOT_FOUND") throw cause;
    throw new SwarmkeepError(`\`swarmkeep ${name}\` requires packages that are not installed`, {
      kind: "environment",
      code: "package-missing",
      advice: `This installation contains only the device agent. Run the command on a server, or install the other roles: ${installCommand("optional")}`,
      cause,
    });
  }
}

/** One line of JSON. */
export function toJson(value: Printable): string {
  // `this` has the original value: a Buffer converts itself before `converted` sees it.
  return JSON.stringify(value, function (this: Record<string, unknown>, name, converted: unknown) {
    const field = this[name];
    if (field instanceof Uint8Array) return bytesToHex(field);
    return typeof field === "bigint" ? field.toString() : converted;
  });
}

/** Formats each field as a line `name  value`; nested fields are indented. */
export function describe(value: Printable, indent = ""): string {
  if (value === null || value === undefined) return `${indent}none`;
  if (typeof value !== "object") return `${indent}${value}`;
  if (value instanceof Uint8Array) return `${indent}${bytesToHex(value)}`;
  if (Array.isArray(value)) return value.map((item: Printable) => describe(item, indent)).join("\n");
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  const width = Math.max(0, ...fields.map(([name]) => name.length));
  return fields
    .map(([name, field]) => {
      const isNested = typeof field === "object" && field !== null && !(field instanceof Uint8Array);
      return isNested
        ? `${indent}${name}\n${describe(field, `${indent}  `)}`
        : `${indent}${name.padEnd(width)}  ${describe(field)}`;
    })
    .join("\n");
}

/** Formats rows as lines with aligned columns. */
export function alignColumns(rows: readonly (readonly string[])[]): string[] {
  const widths =
    rows[0]?.map((_, column) => rows.reduce((width, row) => Math.max(width, row[column]?.length ?? 0), 0)) ?? [];
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join("  ")
      .trimEnd(),
  );
}

/** Converts any error to one with a message, a code and advice. */
export function asSwarmkeepError(error: unknown): SwarmkeepError {
  if (error instanceof SwarmkeepError) return error;
  if (error instanceof Refusal) {
    return new SwarmkeepError(error.message, {
      kind: "refused",
      code: error.code,
      advice: "Do not trust the object; docs/reference/errors.md explains each code.",
      details: error.field === undefined ? {} : { field: error.field },
      cause: error,
    });
  }
  return new SwarmkeepError(error instanceof Error ? error.message : String(error), {
    kind: "internal",
    code: "internal",
    advice: "Run the command again with SWARMKEEP_DEBUG=1 and report the output.",
    cause: error,
  });
}

/** Renders `error: <message>` and the advice on a second line; with `json` one line of JSON. Never includes a stack. */
export function renderError(error: SwarmkeepError, json: boolean): string {
  const { code, kind, message, advice, details } = error;
  if (json) return `${toJson({ error: { code, kind, message, advice, details: details as Printable } })}\n`;
  return rendered("error", error);
}

function rendered(
  level: string,
  { code, message, advice }: Pick<SwarmkeepError, "code" | "message" | "advice">,
): string {
  return `${level}: ${pasteable(message)} (${code})\n  ${pasteable(advice)}\n`;
}

/** Reads a file; `-` is the standard input. @throws SwarmkeepError for file errors */
export async function readInput(path: string, maximumBytes = 1 << 20): Promise<Uint8Array> {
  if (path !== "-") return readLimited(path, maximumBytes);
  const tooLarge = (): SwarmkeepError =>
    new SwarmkeepError(`the standard input exceeds the limit of ${maximumBytes} bytes`, {
      kind: "usage",
      code: "input-too-large",
      advice: "Check the program that writes to the pipe.",
      details: { maximumBytes },
    });
  return new Uint8Array(await readStream(process.stdin, maximumBytes, tooLarge));
}

const HEX = /^([0-9a-fA-F]{2})*$/;

/** Parses hexadecimal text, with or without `0x`. @throws SwarmkeepError `bad-hex` */
export function parseHex(text: string, what: string, length?: number): Uint8Array {
  const digits = text.trim().replace(/^0x/, "");
  if (!HEX.test(digits) || (length !== undefined && digits.length !== 2 * length)) {
    const wanted = length === undefined ? "hexadecimal digits" : `${2 * length} hexadecimal digits`;
    throw new SwarmkeepError(`${what} must be ${wanted}, not ${JSON.stringify(text)}`, {
      kind: "usage",
      code: "bad-hex",
      advice: "Copy the complete value.",
      details: { text },
    });
  }
  return hexToBytes(digits);
}

/** Advice for commands that people look for in another group. */
const ELSEWHERE: ReadonlyMap<string | undefined, string> = new Map([
  ["tighten", "No command is needed: tightening is automatic."],
  ["revoke", "Devices are revoked with `swarmkeep revoke`."],
  [
    "status",
    "`swarmkeep mesh status` shows the mesh, `swarmkeep fleet list` the fleets, and `swarmkeep device show` this device.",
  ],
]);

/** The way forward for options that the previous release had (docs/upgrades/checklist.md), by their names. */
const REMOVED: ReadonlyMap<string | undefined, string> = new Map([
  ["require-origin", "Use `shards open --fleet` or `shards open --device`, which require a proven origin."],
  ["accept-forged", "Leave it out, and open the file with the key alone: no bundle, fleet or device."],
  ["tighten", "Leave it out: tightening is automatic."],
  ["refuse-ended", "Leave it out: an ended key is always refused."],
]);

/** Converts an error of the command-line parser. */
export function usageError(error: CommanderError): SwarmkeepError {
  return new SwarmkeepError(error.message.replace(/^error: /, "").replaceAll("\n", " "), {
    kind: "usage",
    // Swarmkeep's codes are in kebab-case, the parser's in camel case.
    code: error.code.replace(/^commander\./, "").replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`),
    advice:
      ELSEWHERE.get(/unknown command '(\w+)'/.exec(error.message)?.[1]) ??
      REMOVED.get(/unknown option '--([\w-]+)/.exec(error.message)?.[1]) ??
      "Run the command with --help to see its arguments and options.",
    cause: error,
  });
}

/** Parses a positive amount with its unit to wei. @throws SwarmkeepError `bad-amount` */
export function parseAmount(text: string, what: string): bigint {
  const amount = parseEther(text);
  if (amount === undefined || amount === 0n) {
    throw new SwarmkeepError(`${what} must be an amount such as 0.5ETH, 20gwei or 7wei, not ${JSON.stringify(text)}`, {
      kind: "usage",
      code: "bad-amount",
      advice: "Give a number above 0 and a unit, with no more decimals than the unit allows.",
      details: { text },
    });
  }
  return amount;
}
