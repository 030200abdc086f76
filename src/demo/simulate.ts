/**
 * `npm run simulate -- sybil`: probability that an attacker with a given fraction of the draw's total weight halts or
 * captures a committee. `npm run simulate -- holders`: probability that shards are lost when holders fail. `npm run
 * simulate -- trust`: trust in custodians that lie about one another, cheat, or return under another name.
 */
import { join } from "node:path";

import { Command, CommanderError } from "commander";

import { type SybilOptions, describeSybil, simulateSybil, sybilCharts } from "./simulation/sybil.js";
import {
  type HolderLossOptions,
  describeHolderLoss,
  holderLossChart,
  simulateHolderLoss,
} from "./simulation/holder-loss.js";
import {
  type BetrayalOptions,
  type CollusionOptions,
  describeTrust,
  simulateBetrayal,
  simulateCollusion,
  trustCharts,
} from "./simulation/custodian-trust.js";
import { PUBLIC_FILE, PUBLIC_FOLDER, makeFolder } from "../base/runtime/atomic-file.js";
import { writeOutput } from "../base/runtime/output.js";
import { SwarmkeepError, exitCode } from "../base/runtime/errors.js";
import { MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE } from "../base/statements/quorum.js";
import { parseCount } from "../base/runtime/option-values.js";
import { action, asSwarmkeepError, renderError, usageError } from "../terminal/command.js";

const MAXIMUM_DRAWS = 1_000_000;
const MAXIMUM_EPOCHS = 1_000_000_000;

interface Options {
  readonly share: string;
  readonly seats: string;
  readonly epochs: string;
  readonly candidates: string;
  readonly draws: string;
  readonly seed: string;
  readonly out?: string;
}

interface HolderOptions {
  readonly holders: string;
  readonly replicas: string;
  readonly churn: string;
  readonly rounds: string;
  readonly shards: string;
  readonly runs: string;
  readonly seed: string;
  readonly out?: string;
}

interface TrustOptions {
  readonly honest: string;
  readonly attackers: string;
  readonly stake: string;
  readonly keys: string;
  readonly custodians: string;
  readonly threshold: string;
  readonly days: string;
  readonly betrayal: string;
  readonly seed: string;
  readonly out?: string;
}

function program(): Command {
  const simulate = new Command("simulate").exitOverride().configureOutput({ outputError: () => undefined });
  simulate
    .command("sybil")
    .description("probabilities of f + 1 seats (halt) and t seats (capture) for an attacker")
    .option("--share <list>", "the attacker's shares of the weight, from 0 to 1", "0.05,0.1,0.2,0.33")
    .option("--seats <list>", "sizes of the committee", "4,7,16,31")
    .option("--epochs <number>", "number of draws for the cumulative figures", "365")
    .option("--candidates <number>", "operators of equal weight in permissioned mode", "100")
    .option("--draws <number>", "simulated draws for each row; 0 for exact figures only", "2000")
    .option("--seed <text>", "seed of the simulated draws", "sybil")
    .option("--out <folder>", "write plots to this folder, as SVG")
    .option("--json", "print JSON")
    .exitOverride()
    .action(
      action<Options>(async (context, options) => {
        const settings: SybilOptions = {
          shares: numbers(options.share, "--share", (text) => Number(text)),
          seats: numbers(options.seats, "--seats", (text) =>
            parseCount(text, "--seats", MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE),
          ),
          epochs: parseCount(options.epochs, "--epochs", MAXIMUM_EPOCHS, 1),
          candidates: parseCount(options.candidates, "--candidates", 32_768, MINIMUM_COMMITTEE),
          draws: parseCount(options.draws, "--draws", MAXIMUM_DRAWS),
          seed: options.seed,
        };
        const rows = checked(() => simulateSybil(settings));
        const plots = await plotted(options.out, () => sybilCharts(settings));
        context.print(
          { ...settings, rows: rows.map((row) => ({ ...row })), plots },
          [describeSybil(rows, settings), ...plots.map((path) => `plot  ${path}`)].join("\n"),
        );
      }),
    );
  simulate
    .command("holders")
    .description("probability that a shard is lost, by number of copies and failure rate of holders")
    .option("--replicas <list>", "copies of each shard", "1,2,3,4,5")
    .option("--churn <list>", "probabilities that a holder fails between two rounds of challenges", "0.01,0.03,0.1,0.3")
    .option("--holders <number>", "number of holders", "32")
    .option("--rounds <number>", "rounds of challenges, each followed by repairs from the remaining holders", "365")
    .option("--shards <number>", "number of simulated shards", "500")
    .option("--runs <number>", "simulated runs for each row; 0 for theory only", "5")
    .option("--seed <text>", "seed of the simulation", "holders")
    .option("--out <folder>", "write a plot to this folder, as SVG")
    .option("--json", "print JSON")
    .exitOverride()
    .action(
      action<HolderOptions>(async (context, options) => {
        const settings: HolderLossOptions = {
          holders: parseCount(options.holders, "--holders", 1_024),
          replicas: numbers(options.replicas, "--replicas", (text) => parseCount(text, "--replicas", 16)),
          churn: numbers(options.churn, "--churn", (text) => Number(text)),
          rounds: parseCount(options.rounds, "--rounds", 100_000),
          shards: parseCount(options.shards, "--shards", 100_000),
          runs: parseCount(options.runs, "--runs", 10_000),
          seed: options.seed,
        };
        const rows = checked(() => simulateHolderLoss(settings));
        const charts = () => [{ name: "holder-loss.svg", svg: holderLossChart(rows, settings) }];
        const plots = await plotted(options.out, charts);
        context.print(
          { ...settings, rows: rows.map((row) => ({ ...row })), plots },
          [describeHolderLoss(rows, settings), ...plots.map((path) => `plot  ${path}`)].join("\n"),
        );
      }),
    );
  simulate
    .command("trust")
    .description("trust in custodians that praise one another, send wrong parts, or return under another identity")
    .option("--honest <number>", "honest candidates, of which every second one has a stake", "10")
    .option("--attackers <list>", "numbers of unreliable candidates that praise one another", "5,10,40")
    .option("--stake <list>", "their shares of the whole stake", "0,0.1,0.2,0.3,0.4,0.45,0.5,0.55,0.6,0.8,1")
    .option("--keys <number>", "new keys for each row", "10")
    .option("--custodians <number>", "custodians of each key", "5")
    .option("--threshold <number>", "shares that use it", "3")
    .option("--days <number>", "days for which a client uses one custodian", "90")
    .option("--betrayal <number>", "days until that custodian sends a wrong part", "30")
    .option("--seed <text>", "seed of the simulation", "trust")
    .option("--out <folder>", "write plots to this folder, as SVG")
    .option("--json", "print JSON")
    .exitOverride()
    .action(
      action<TrustOptions>(async (context, options) => {
        const { seed } = options;
        const collusion: CollusionOptions = {
          honest: parseCount(options.honest, "--honest", 256),
          attackers: numbers(options.attackers, "--attackers", (text) => parseCount(text, "--attackers", 256, 1)),
          stakes: numbers(options.stake, "--stake", (text) => Number(text)),
          keys: parseCount(options.keys, "--keys", 10_000, 1),
          count: parseCount(options.custodians, "--custodians", MAXIMUM_COMMITTEE, 3),
          threshold: parseCount(options.threshold, "--threshold", MAXIMUM_COMMITTEE, 2),
          seed,
        };
        const betrayal: BetrayalOptions = {
          days: parseCount(options.days, "--days", 3_660, 2),
          betrayal: parseCount(options.betrayal, "--betrayal", 3_660, 1),
          seed,
        };
        const courses = checked(() => simulateBetrayal(betrayal));
        const rows = checked(() => simulateCollusion(collusion));
        const plots = await plotted(options.out, () => trustCharts(rows, courses));
        context.print(
          {
            collusion: { ...collusion, rows: rows.map((row) => ({ ...row })) },
            betrayal: { ...betrayal, rows: courses.map((row) => ({ ...row })) },
            plots,
          },
          [describeTrust(rows, courses), ...plots.map((path) => `plot  ${path}`)].join("\n"),
        );
      }),
    );
  return simulate;
}

/** Writes charts into `folder` and returns their paths; writes nothing without a folder. */
async function plotted(
  folder: string | undefined,
  charts: () => readonly { readonly name: string; readonly svg: string }[],
): Promise<string[]> {
  if (folder === undefined) return [];
  await makeFolder(folder, PUBLIC_FOLDER);
  return Promise.all(
    charts().map(async ({ name, svg }) => {
      const path = join(folder, name);
      await writeOutput(path, svg, PUBLIC_FILE);
      return path;
    }),
  );
}

function numbers(list: string, option: string, parse: (text: string) => number): number[] {
  return list.split(",").map((text) => {
    const value = parse(text.trim());
    if (Number.isFinite(value) && text.trim() !== "") return value;
    throw usage(`${option} takes numbers separated by commas, not ${JSON.stringify(list)}`);
  });
}

/** Reports values that the computation refuses as errors of the command line. */
function checked<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw error instanceof RangeError ? usage(error.message) : error;
  }
}

function usage(message: string): SwarmkeepError {
  return new SwarmkeepError(message, {
    kind: "usage",
    code: "bad-number",
    advice: "Run `npm run simulate -- <name> --help` to see its options.",
  });
}

try {
  await program().parseAsync(process.argv);
} catch (error) {
  if (!(error instanceof CommanderError && (error.exitCode === 0 || error.code === "commander.help"))) {
    const failure = error instanceof CommanderError ? usageError(error) : asSwarmkeepError(error);
    process.stderr.write(renderError(failure, process.argv.includes("--json")));
    process.exitCode = exitCode(failure);
  }
}
