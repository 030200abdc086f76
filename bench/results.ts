/** The committed results in bench/results/*.json, one row for each figure in the order of gas.ts and offchain.ts. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { cpus } from "node:os";

import { packageVersion } from "../src/base/runtime/version.js";
import type { Figure, GasRow, OffchainFigure, OffchainRow } from "./figure.js";
import { GAS } from "./gas.js";
import { OFFCHAIN } from "./offchain.js";

export const GAS_FILE = new URL("./results/gas.json", import.meta.url);
export const OFFCHAIN_FILE = new URL("./results/offchain.json", import.meta.url);
export const AMSTERDAM_FILE = new URL("./results/amsterdam.json", import.meta.url);

/** The gas of each priced operation under Amsterdam, and the version of geth that has measured it. */
export interface AmsterdamGas {
  readonly geth: string;
  readonly gas: Record<string, number>;
}

export const readAmsterdam = (): AmsterdamGas => JSON.parse(readFileSync(AMSTERDAM_FILE, "utf8")) as AmsterdamGas;

/** Returns the rows of a file; none if it does not exist yet. */
export function readRows<Row>(file: URL): readonly Row[] {
  return existsSync(file) ? (JSON.parse(readFileSync(file, "utf8")) as Row[]) : [];
}

const common = ({ goal, atLeast = false, best, source }: Figure) => ({
  goal: goal ?? null,
  atLeast,
  best: best ?? null,
  source: source ?? null,
  version: packageVersion(),
});

export function storeGas(figure: Figure, gas: number): void {
  const { operation } = figure;
  store<GasRow>(GAS_FILE, GAS, { operation, gas, ...common(figure) });
}

export function storeOffchain(figure: OffchainFigure, measured: number): void {
  const { operation, unit } = figure;
  const value = Number(measured.toPrecision(4));
  const processor = cpus()[0]?.model.replaceAll(/\s+/g, " ").trim() ?? "unknown";
  store<OffchainRow>(OFFCHAIN_FILE, OFFCHAIN, { operation, value, unit, ...common(figure), processor });
}

/** Replaces one row, and keeps those of figures that were not measured. */
function store<Row extends { readonly operation: string }>(file: URL, figures: readonly Figure[], row: Row): void {
  const rows = new Map(readRows<Row>(file).map((old) => [old.operation, old]));
  rows.set(row.operation, row);
  const ordered = figures.flatMap(({ operation }) => rows.get(operation) ?? []);
  writeFileSync(file, `${JSON.stringify(ordered, undefined, 2)}\n`);
}
