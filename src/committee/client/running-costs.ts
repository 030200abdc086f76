/** Estimates the gas that a running mesh uses, and how long a validator's balance lasts (docs/design/costs.md). */
import { DEVELOPMENT_CHAINS } from "../../ledger/development-chain.js";
import type { Endpoint } from "../../ledger/endpoint.js";
import { DEADLINES } from "../../base/statements/deadlines.js";
import { formatEther } from "../../base/statements/ether.js";
import { chainOf } from "./chains.js";
import { type ListTimes, freshnessSeconds } from "../../base/statements/mesh-times.js";

const DAY = 86_400;
/**
 * Gas for each operation under Amsterdam; under Osaka, an epoch takes a quarter less. Rotation and measurement are totals
 * for the committee. A test checks these figures.
 */
const GAS = {
  head: 220_000,
  checkpoint: 215_000,
  rotation: (seats: number): number => 502_000 + 416_000 * seats,
  measurement: (seats: number): number => 305_000 + 271_000 * seats,
} as const;
/**
 * Balance that is treated as unspendable, in gas. A node accepts a transaction only if the account could pay its gas
 * limit at twice the base fee.
 */
const RESERVE_GAS = 2_000_000n;
/** Minimum delay between two members' attempts to post a head. `blocks` lets a member see the previous transaction. */
export const POSTING_STAGGER = { seconds: 3, blocks: 2 } as const;

/** Days of funds below which operators are warned; deploy/monitoring/alerts.yml has the same number. */
export const LOW_FUNDS_DAYS = DEADLINES["validator-funds"].warningSeconds / 86_400;

/** Every n-th scheduled head is posted, or none with 0. `auto`: the heads that the ledger needs. */
export type PostEvery = number | "auto";

type Parameter = "tickSeconds" | keyof ListTimes | "finalityBlocks" | "epochSeconds" | "probesPerEpoch";

export interface RunningMesh {
  readonly chainId: bigint;
  readonly seats: number;
  readonly parameters: Readonly<Record<Parameter, number | bigint>>;
}

/** Resolves `auto` to every head on a development chain, whose gas is free. */
export function postingOn(chainId: bigint, postEvery: PostEvery): PostEvery {
  return postEvery === "auto" && DEVELOPMENT_CHAINS.includes(chainId) ? 1 : postEvery;
}

/** Returns the seconds that a head may take from its tick to the ledger, if only the last member posts it. */
export function postingDelay({ chainId, seats, parameters }: RunningMesh): number {
  const pace = Number(parameters.finalityBlocks) === 0 ? chainOf(chainId)?.pace : undefined;
  // The chain's finality delay is unknown. Half the freshness limit is an upper estimate, because `mesh init` proposes
  // limits of more than twice that delay.
  if (pace === undefined) return freshnessSeconds(parameters) / 2;
  const stagger = Math.max(POSTING_STAGGER.seconds, POSTING_STAGGER.blocks * pace.blockSeconds);
  return pace.finalitySeconds + Number(parameters.tickSeconds) + seats * stagger;
}

/** Returns n such that every n-th scheduled head is posted while the revocation list is unchanged; 0 for none. */
export function postingInterval(mesh: RunningMesh, postEvery: PostEvery): number {
  const setting = postingOn(mesh.chainId, postEvery);
  if (setting !== "auto") return setting;
  const { parameters } = mesh;
  return Math.max(1, Math.floor((freshnessSeconds(parameters) - postingDelay(mesh)) / Number(parameters.headSeconds)));
}

/** Returns the committee's total daily gas, excluding revocations and attestation. */
export function dailyGas(mesh: RunningMesh, postEvery: PostEvery): { readonly heads: number; readonly epochs: number } {
  const { seats, parameters } = mesh;
  const interval = postingInterval(mesh, postEvery);
  const heads = interval === 0 ? 0 : DAY / Number(parameters.headSeconds) / interval;
  const checkpoints = postingOn(mesh.chainId, postEvery) === "auto" ? Math.min(1, heads) : heads;
  const epochSeconds = Number(parameters.epochSeconds);
  const epoch = GAS.rotation(seats) + (Number(parameters.probesPerEpoch) > 0 ? GAS.measurement(seats) : 0);
  return {
    heads: Math.round(heads * GAS.head + checkpoints * GAS.checkpoint),
    epochs: epochSeconds === 0 ? 0 : Math.round((DAY / epochSeconds) * epoch),
  };
}

/**
 * Returns the daily gas of the member that pays most. A head's number determines which seat posts it. So if the step
 * between posted numbers and the seat count have a common divisor, only some seats share the cost.
 */
export function memberGas(mesh: RunningMesh, postEvery: PostEvery): number {
  const { heads, epochs } = dailyGas(mesh, postEvery);
  const { headSeconds, tickSeconds } = mesh.parameters;
  const divisor = (a: number, b: number): number => (b === 0 ? a : divisor(b, a % b));
  const step = (postingInterval(mesh, postEvery) * Number(headSeconds)) / Number(tickSeconds);
  return Math.round((heads * divisor(step, mesh.seats) + epochs) / mesh.seats);
}

export type Funds = {
  /** In wei. */
  readonly balance: bigint;
  readonly weiPerDay: bigint;
  /** Days until the funds run out, to one decimal place; undefined if the account spends nothing. */
  readonly daysLeft: number | undefined;
  /** Warning text, set if the funds last fewer than `LOW_FUNDS_DAYS`. */
  readonly warning: string | undefined;
};

/**
 * Estimates how long a balance lasts, at the higher of the expected and the observed spending.
 * @param spentPerDay wei that the account was seen to spend, if that is known
 */
export function fundsOf(balance: bigint, gasPrice: bigint, gasPerDay: number, spentPerDay = 0n): Funds {
  const estimated = BigInt(gasPerDay) * gasPrice;
  const weiPerDay = estimated > spentPerDay ? estimated : spentPerDay;
  const spare = balance - RESERVE_GAS * gasPrice;
  if (spare < 0n) {
    const warning = `has ${roughEther(balance)}, too little for a handover: 0 days of funds are left`;
    return { balance, weiPerDay, daysLeft: 0, warning };
  }
  const daysLeft = weiPerDay === 0n ? undefined : Number((10n * spare) / weiPerDay) / 10;
  const isLow = daysLeft !== undefined && daysLeft < LOW_FUNDS_DAYS;
  const warning = `has ${roughEther(balance)}, which lasts about ${daysLeft} days at ${roughEther(weiPerDay)} a day`;
  return { balance, weiPerDay, daysLeft, warning: isLow ? warning : undefined };
}

/** Formats an amount with three significant digits. */
export function roughEther(wei: bigint): string {
  const step = 10n ** BigInt(Math.max(0, wei.toString().length - 3));
  return formatEther(wei - (wei % step));
}

type Node = Pick<Endpoint, "send">;

export async function gasPriceOf(node: Node): Promise<bigint> {
  return BigInt(String(await node.send("eth_gasPrice")));
}

export async function balanceOf(node: Node, account: string): Promise<bigint> {
  return BigInt(String(await node.send("eth_getBalance", [account, "latest"])));
}

/** Returns the cost of a day with the default settings of new validators, and a sentence about it. */
export function costOfDay(mesh: RunningMesh, gasPrice: bigint) {
  const { heads, epochs } = dailyGas(mesh, "auto");
  const gas = heads + epochs;
  const value = { gas, gasPrice, wei: BigInt(gas) * gasPrice, weiOfMember: BigInt(memberGas(mesh, "auto")) * gasPrice };
  const price = `${Number((Number(gasPrice) / 1e9).toPrecision(3))} gwei`;
  const each = `up to ${roughEther(value.weiOfMember)} for one validator`;
  return {
    value,
    text: `about ${roughEther(value.wei)} a day (${(gas / 1e6).toFixed(1)} million gas at ${price}), ${each}`,
  };
}
