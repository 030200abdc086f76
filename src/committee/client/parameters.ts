/** Parameters of a mesh that its genesis fixes permanently (`Parameters` of contracts/interfaces/ITrustAnchor.sol). */
import type { TrustAnchor } from "../../../typechain-types/index.js";
import * as v from "../../base/encoding/schema.js";
import { brokenBounds } from "../../base/statements/mesh-times.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseJsonObject } from "../../base/statements/json.js";
import {
  MAXIMUM_COMMITTEE,
  MINIMUM_COMMITTEE,
  MINIMUM_OPEN_COMMITTEE,
  OPEN_ADMISSION,
} from "../../base/statements/quorum.js";

export interface MeshParameters {
  readonly committeeSize: number;
  /** 0: members are admitted by the committee's signature; 1: any account that stakes is a candidate. */
  readonly admission: number;
  /** Basis points of the stake that are slashed for an offence. */
  readonly slashBps: number;
  /** In wei. */
  readonly minimumStake: bigint;
  readonly phaseSeconds: number;
  readonly unbondingSeconds: number;
  readonly tickSeconds: number;
  readonly headSeconds: number;
  readonly headLifetimeSeconds: number;
  /** Depth at which a block is considered final. 0 selects the chain's own `finalized` tag. */
  readonly finalityBlocks: number;
  readonly certificatePeriodSeconds: number;
  readonly recoverySeconds: number;
  /** Length of an epoch. 0 disables rotation, so the first committee stays in office. */
  readonly epochSeconds: number;
  readonly probationSeconds: number;
  readonly probationHeads: number;
  /** How often each member probes each candidate in an epoch. 0 disables measurement. */
  readonly probesPerEpoch: number;
  /** Basis points of the reward pool that are paid out for an epoch; 0: no rewards. */
  readonly rewardBps: number;
}

/** Defaults for a public chain that finalises blocks within minutes. chains.ts adapts them to slower chains. */
export const PUBLIC_PARAMETERS: MeshParameters = {
  committeeSize: 7,
  admission: 0,
  slashBps: 2_000,
  minimumStake: 10n ** 18n,
  phaseSeconds: 600,
  unbondingSeconds: 604_800,
  tickSeconds: 30,
  headSeconds: 600,
  headLifetimeSeconds: 1_800,
  finalityBlocks: 0,
  certificatePeriodSeconds: 86_400,
  recoverySeconds: 604_800,
  epochSeconds: 86_400,
  probationSeconds: 7_200,
  probationHeads: 3,
  probesPerEpoch: 24,
  rewardBps: 100,
};

/** Defaults for a local chain that produces one block a second. */
export const LOCAL_PARAMETERS: MeshParameters = {
  ...PUBLIC_PARAMETERS,
  phaseSeconds: 8,
  unbondingSeconds: 3_600,
  tickSeconds: 2,
  headSeconds: 10,
  headLifetimeSeconds: 40,
  finalityBlocks: 1,
  certificatePeriodSeconds: 3_600,
  recoverySeconds: 3_600,
  epochSeconds: 0,
  probationSeconds: 60,
  probationHeads: 2,
  probesPerEpoch: 3,
};

const U32 = 0xffff_ffff;
/** Minimum and maximum of each parameter; the ledger refuses other values. */
const RANGES: Readonly<Record<keyof MeshParameters, readonly [bigint, bigint]>> = {
  committeeSize: [BigInt(MINIMUM_COMMITTEE), BigInt(MAXIMUM_COMMITTEE)],
  admission: [0n, BigInt(OPEN_ADMISSION)],
  slashBps: [1n, 10_000n],
  minimumStake: [1n, (1n << 96n) - 1n],
  phaseSeconds: [1n, BigInt(U32)],
  unbondingSeconds: [1n, BigInt(U32)],
  tickSeconds: [1n, BigInt(U32)],
  headSeconds: [1n, BigInt(U32)],
  headLifetimeSeconds: [1n, BigInt(U32)],
  finalityBlocks: [0n, BigInt(U32)],
  certificatePeriodSeconds: [1n, BigInt(U32)],
  recoverySeconds: [1n, BigInt(U32)],
  epochSeconds: [0n, BigInt(U32)],
  probationSeconds: [0n, BigInt(U32)],
  probationHeads: [0n, 255n],
  probesPerEpoch: [0n, 255n],
  rewardBps: [0n, 10_000n],
};
const NAMES = Object.keys(RANGES) as (keyof MeshParameters)[];

/** Returns the genesis parameters of an anchor. */
export async function parametersAt(anchor: Pick<TrustAnchor, "parameters">): Promise<MeshParameters> {
  const found = await anchor.parameters();
  const values = NAMES.map((name) => [name, name === "minimumStake" ? found[name] : Number(found[name])]);
  return Object.fromEntries(values) as MeshParameters;
}

export function formatParameters(parameters: MeshParameters): string {
  const fields = { ...parameters, minimumStake: parameters.minimumStake.toString() };
  return `${JSON.stringify(fields, undefined, 2)}\n`;
}

function inRange(name: keyof MeshParameters): v.Schema<bigint> {
  const [least, greatest] = RANGES[name];
  return v.bigint(`a whole number from ${least} to ${greatest}`, greatest, least);
}

const NUMBERS = v.each(NAMES, v.integer());
for (const name of NAMES) NUMBERS[name] = v.pipe(inRange(name), v.transform(Number));
const PARAMETERS = v.object({ ...NUMBERS, minimumStake: inRange("minimumStake") });

/** Returns the parameters as a field for another JSON file. */
export function parametersAsJson(parameters: MeshParameters): unknown {
  return v.tryJson(v.anyObject, formatParameters(parameters));
}

/**
 * Parses and validates the JSON of a parameters file.
 * @throws SwarmkeepError `bad-parameters`, with the parameter and its valid range
 */
export function parseParameters(text: string, path: string): MeshParameters {
  const { fields, lineOf } = parseJsonObject(text, (problem) => bad(path, "file", `cannot be read: ${problem}`));
  const unknown = Object.keys(fields).find((name) => !(name in RANGES));
  if (unknown !== undefined) throw bad(path, unknown, `is not a parameter; the parameters are ${NAMES.join(", ")}`);
  const values = v.read(PARAMETERS, fields, (_, { name, wanted, found }) =>
    bad(path, name, `must be ${wanted}, not ${found}`, lineOf(name)),
  );
  expectConsistent(values, path);
  return values;
}

/**
 * Rules between parameters, as in `GenesisRules.sol`. Further requirements of the chain are in deployment-checks.ts.
 */
function expectConsistent(values: MeshParameters, path: string): void {
  const { headSeconds, tickSeconds, epochSeconds, probationHeads, admission, committeeSize } = values;
  if (admission === OPEN_ADMISSION && committeeSize < MINIMUM_OPEN_COMMITTEE) {
    const what = `must be at least ${MINIMUM_OPEN_COMMITTEE} if admission is open`;
    throw bad(path, "committeeSize", `${what}, not ${committeeSize}`);
  }
  if (headSeconds % tickSeconds !== 0) {
    throw bad(path, "headSeconds", `must be a multiple of tickSeconds, ${tickSeconds}, not ${headSeconds}`);
  }
  if (epochSeconds !== 0 && probationHeads === 0) {
    throw bad(path, "probationHeads", "must be at least 1 if committees rotate, not 0");
  }
  const [broken] = brokenBounds(values);
  if (broken === undefined) return;
  const { parameter, least, what } = broken;
  throw bad(path, parameter, `must be at least ${least} (${what}), not ${values[parameter]}`);
}

function bad(path: string, parameter: string, problem: string, line = ""): SwarmkeepError {
  return new SwarmkeepError(`${path}: ${line}${parameter} ${problem}`, {
    kind: "usage",
    code: "bad-parameters",
    advice: "docs/reference/settings.md explains each parameter.",
    details: { path, parameter },
  });
}
