/**
 * `npm run bench [-- gas | amsterdam | offchain | growth | fleetAt1M | <operation>...]`: measures, stores the results, and prints them with
 * their goals.
 */
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { writeCosts } from "./costs.js";
import { writeGrowth } from "./growth.js";
import { writeFigures } from "./figures-page.js";
import { type Figure, type OffchainFigure, goalText, meetsGoal } from "./figure.js";
import { GAS } from "./gas.js";
import { reasonForMiss } from "./misses.js";
import { OFFCHAIN } from "./offchain.js";
import { fleetAt1M } from "./offchain/fleetAt1M.js";
import { GAS_FILE, OFFCHAIN_FILE, readAmsterdam, readRows, storeGas, storeOffchain } from "./results.js";

const MEASURE = fileURLToPath(new URL("../dist/bench/measure.js", import.meta.url));
const AMSTERDAM = fileURLToPath(new URL("./amsterdam.ts", import.meta.url));
/** Figures that start a Hardhat network load its configuration, which imports TypeScript. */
const TYPESCRIPT = new URL("../scripts/tooling/typescript.mjs", import.meta.url).href;

export async function bench({ names: given }: { names: string[] }): Promise<void> {
  const names = given.flatMap((name) => (name === "fleetAt1M" ? fleetAt1M.map(({ operation }) => operation) : name));
  const wanted = ({ operation }: Figure, kind: string): boolean =>
    names.length === 0 || names.includes(kind) || names.includes(operation);
  const known = new Set([
    "gas",
    "amsterdam",
    "offchain",
    "growth",
    "fleetAt1M",
    ...[...GAS, ...OFFCHAIN].map(({ operation }) => operation),
  ]);
  const unknown = names.filter((name) => !known.has(name));
  if (unknown.length > 0) throw new Error(`unknown figure ${unknown.join(", ")}; available: ${[...known].join(", ")}`);

  for (const figure of GAS.filter((one) => wanted(one, "gas"))) {
    const gas = await figure.measure();
    storeGas(figure, gas);
    show(figure, gas, "gas");
  }
  if (names.length === 0 || names.includes("amsterdam")) {
    if (isInstalled("geth")) execFileSync(process.execPath, ["--import", TYPESCRIPT, AMSTERDAM], { stdio: "inherit" });
    else console.log(`${"amsterdam".padEnd(32)} not measured: geth is not installed`);
  }
  /** Values of figures that were measured together with an earlier one. */
  const together = new Map<string, number>();
  for (const figure of OFFCHAIN.filter((one) => wanted(one, "offchain"))) {
    if (figure.requires !== undefined && !isInstalled(figure.requires)) {
      console.log(`${figure.operation.padEnd(32)} not measured: ${figure.requires} is not installed`);
      continue;
    }
    const { operation } = figure;
    if (!together.has(operation)) {
      const measured = await inItsOwnProcess(figure);
      const values = typeof measured === "number" ? { [operation]: measured } : measured;
      for (const [name, value] of Object.entries(values)) together.set(name, value);
    }
    const value = together.get(operation);
    if (value === undefined) throw new Error(`the run for ${operation} did not measure it`);
    storeOffchain(figure, value);
    show(figure, value, figure.unit);
  }
  if (names.length === 0 || names.includes("growth")) await writeGrowth();
  writeFigures();
  writeCosts(readAmsterdam(), readRows(GAS_FILE), readRows(OFFCHAIN_FILE));
}

function isInstalled(program: string): boolean {
  return spawnSync(program, ["version"]).error === undefined;
}

async function inItsOwnProcess({ operation }: Figure): ReturnType<OffchainFigure["measure"]> {
  const running = promisify(execFile)(process.execPath, ["--import", TYPESCRIPT, MEASURE, operation]);
  running.child.stderr?.pipe(process.stderr);
  const { stdout } = await running;
  return JSON.parse(stdout) as number | Record<string, number>;
}

function show(figure: Figure, value: number, unit: string): void {
  const { operation, goal } = figure;
  const shown = value.toLocaleString("en-US", { maximumSignificantDigits: Number.isInteger(value) ? 21 : 4 });
  console.log(`${operation.padEnd(32)} ${shown} ${unit}${goal === undefined ? "" : ` (goal: ${goalText(figure)})`}`);
  if (meetsGoal(figure, value)) return;
  console.error(`${operation} misses its goal: ${reasonForMiss(operation) ?? "bench/misses.ts has no reason for it"}`);
  process.exitCode = 1;
}
