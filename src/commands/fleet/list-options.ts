/** Options and output of the commands that read a factory's list. */
import { stat } from "node:fs/promises";

import { type Command, Option } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readStream } from "../../base/runtime/limited-stream.js";
import { quotedText } from "../../base/statements/text.js";
import { type Printable, alignColumns, readInput } from "../../terminal/command.js";
import type { ColumnChoices } from "../../fleet/inventory/columns.js";
import type { Differences } from "../../fleet/inventory/comparison.js";
import type { ListOptions } from "../../fleet/inventory/device-list.js";
import type { Role } from "../../fleet/inventory/headings.js";
import type { ImportedList } from "../../fleet/inventory/import.js";
import { LABELS, LABEL_NAMES } from "../../fleet/inventory/labels.js";
import { type ListSource, piecesOf } from "../../fleet/inventory/list-source.js";

/** Size limit in bytes for a piped list, which is held in memory. */
const MAXIMUM_PIPED = 1 << 28;
/** JSON has more. */
const SHOWN_CHANGES = 20;
const USES = {
  ...LABEL_NAMES,
  key: "public key",
  index: "index",
  kept: "kept",
  skipped: "left out",
} as const;

export interface ListFlags {
  readonly column?: readonly string[];
  readonly sheet?: string;
  readonly encoding?: string;
  readonly dryRun?: boolean;
}

export function withListOptions(command: Command, roles: readonly Role[]): Command {
  const choice = `the column for ${roles.join(", ")}: a heading, a number or none; skip=COLUMN drops one, keep=COLUMN stores one as it is; may be repeated`;
  return command
    .addOption(new Option("--column <role=column>", choice).argParser((one, all: string[] = []) => [...all, one]))
    .option("--sheet <name>", "sheet of a workbook with several lists")
    .option("--encoding <name>", "encoding of a text that is not Unicode, such as windows-1251 or gbk")
    .option("--dry-run", "read the list and show its columns, but store nothing");
}

export const similarSerialsOption = (): Option =>
  new Option(
    "--allow-similar-serials",
    "accept a new serial number that equals one which the list lacks, but for leading zeros or an exponent",
  );

/** @throws SwarmkeepError `bad-column` */
export function listOptionsOf({ column = [], sheet, encoding }: ListFlags, roles: readonly Role[]): ListOptions {
  const named: Partial<Record<Role, string>> = {};
  const plain = { skip: [] as string[], keep: [] as string[] };
  for (const choice of column) {
    const [, use = "", name = ""] = /^([a-z]+)=(.+)$/s.exec(choice) ?? [];
    const role = roles.find((one) => one === use);
    if (use === "skip" || use === "keep") plain[use].push(name);
    else if (role !== undefined && named[role] === undefined) named[role] = name;
    else {
      throw new SwarmkeepError(`--column cannot take ${quotedText(choice)}`, {
        kind: "usage",
        code: "bad-column",
        advice: `Write ROLE=HEADING or ROLE=NUMBER, at most once for each of ${roles.join(", ")}; or skip=COLUMN, keep=COLUMN.`,
      });
    }
  }
  return { sheet, encoding, columns: { ...named, ...plain } satisfies ColumnChoices };
}

/** A list is read several times, so the standard input (`-`) and pipes are taken into memory. */
export async function listSourceOf(path: string): Promise<ListSource> {
  if (path === "-") return { path, content: await readInput(path, MAXIMUM_PIPED) };
  // The reader reports a file that is missing.
  if ((await stat(path).catch(() => undefined))?.isFile() !== false) return { path };
  const tooLarge = (): SwarmkeepError =>
    new SwarmkeepError(`${path} exceeds the limit of ${MAXIMUM_PIPED} bytes for a pipe`, {
      kind: "usage",
      code: "input-too-large",
      advice: "Save the list in a file.",
    });
  return { path, content: await readStream(piecesOf({ path }), MAXIMUM_PIPED, tooLarge) };
}

/** Shows which column was taken for what, with the first values of each. */
export function describeList(
  { reading, examples }: ImportedList,
  allRows = reading.devices,
): {
  readonly value: Printable;
  readonly lines: string[];
} {
  const { unreadSheets } = reading;
  const forms = Object.entries(reading.keys).map(([form, count]) => `${count} as ${form}`);
  const columns = reading.uses.map(({ use, column, heading, cell }) => {
    const values = cell === undefined ? [] : examples.map((row) => row[cell] ?? "");
    return { use, column: column ?? null, heading, examples: values };
  });
  const rows = columns.map(({ use, column, heading, examples: values }) => [
    column === null ? "subject" : `column ${column}`,
    heading === "" ? "" : quotedText(heading),
    USES[use],
    use === "key" ? forms.join(", ") : values.map(quotedText).join(", "),
  ]);
  const absent = [...LABELS, "key" as const].filter((role) => !columns.some(({ use }) => use === role));
  return {
    value: {
      format: reading.format,
      rows: reading.devices,
      keys: reading.keys,
      columns,
      ...(unreadSheets.length > 0 && { unreadSheets }),
    },
    lines: [
      `list         ${allRows} ${allRows === 1 ? "row" : "rows"} of ${reading.format}`,
      ...unreadSheets.map((name) => `not read     sheet ${quotedText(name)}`),
      ...alignColumns(rows).map((line) => `  ${line}`),
      ...(absent.length === 0 ? [] : [`  no column for: ${absent.map((role) => USES[role]).join(", ")}`]),
    ],
  };
}

/** Names the cells in which a list differs from the inventory. */
export function describeChanges(
  { changes, changedCells }: Pick<Differences, "changes" | "changedCells">,
  isStored: boolean,
): string[] {
  const label = (isStored ? "changed" : "differs").padEnd(13);
  const lines = changes.slice(0, SHOWN_CHANGES).map(({ index, serialNumber, column, from, to }) => {
    const device = serialNumber === "" ? `device ${index}` : quotedText(serialNumber);
    return `${label}${device}, ${quotedText(column)}: ${quotedText(from)} -> ${quotedText(to)}`;
  });
  return changedCells > lines.length ? [...lines, `${label}${changedCells - lines.length} further cells`] : lines;
}
