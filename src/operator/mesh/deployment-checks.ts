/** Checks before a deployment spends funds: the chain must support a mesh with these parameters. */
import { formatEther, formatUnits } from "ethers";

import { expectDeepProofs } from "../../ledger/chain-trial.js";
import type { Endpoint } from "../../ledger/endpoint.js";
import { LedgerError } from "../../ledger/errors.js";
import { type MeasuredPace, finalityLag, longerLag, measureBlockSeconds, measurePace } from "../../ledger/finality.js";
import { type ChainPace, brokenBounds, fittingTimes } from "../../base/statements/mesh-times.js";
import { during } from "../../base/runtime/activity.js";
import type { Clock } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { chainOf, deepestFinal } from "../../committee/client/chains.js";
import { minesOnDemand } from "./deployment-blocks.js";
import { estimateDeployment } from "./deployment-cost.js";
import type { MeshParameters } from "../../committee/client/parameters.js";

/** Warning for a chain that mines on demand, whose speed and depth of finality cannot be checked. */
const ON_DEMAND =
  "this chain produces a block for each transaction; validators also need blocks in between, such as those of `anvil --block-time 1`";
/** The share by which a known chain's block interval may differ from its preset. */
const BLOCK_TOLERANCE = 0.1;

export interface DeploymentPlan {
  readonly parameters: MeshParameters;
  /** Path of the parameters' file. */
  readonly path: string;
  /** Called before steps that take minutes, and for a check that cannot be made in full. */
  readonly onWait?: ((what: string) => void) | undefined;
  readonly clock?: Clock;
}

/**
 * Checks that the chain is fast enough for the time limits in the mesh's parameters, and that the endpoint proves its
 * final state at the greatest age.
 * @throws SwarmkeepError `bad-parameters`, `preset-outdated`; LedgerError `behind`, `unfit-node` and connection errors
 */
export async function expectDeployable(endpoint: Endpoint, plan: DeploymentPlan): Promise<void> {
  if (await minesOnDemand(endpoint)) {
    plan.onWait?.(ON_DEMAND);
    return;
  }
  const pace = await paceOf(endpoint, plan);
  expectTimes(plan, pace);
  // A fixed depth does not vary, and `expectFitChain` has tried it.
  if (plan.parameters.finalityBlocks === 0) await expectDeepProofs(endpoint, pace.deepestFinal, plan.onWait);
}

const MILLIETHER = 10n ** 15n;

/**
 * Checks that the account can pay for the deployment.
 * @param members number of genesis members; undefined when resuming a deployment, which accepts any non-zero balance
 * @param payments wei that the account sends to others after the deployment
 * @throws SwarmkeepError `no-funds`; LedgerError `unfit-node` and connection errors
 */
export async function expectFunds(
  endpoint: Endpoint,
  account: string,
  members: number | undefined,
  payments = 0n,
): Promise<void> {
  const balance = BigInt(String(await endpoint.send("eth_getBalance", [account, "latest"])));
  if (members === undefined && balance > 0n) return;
  const gas = await estimateDeployment(endpoint, account, members ?? 0);
  const price = BigInt(String(await endpoint.send("eth_gasPrice")));
  const cost = gas * price;
  if (balance > 0n && balance >= cost + payments) return;
  const wanted = ((2n * cost + payments - balance) / MILLIETHER + 1n) * MILLIETHER;
  const has = balance === 0n ? "has no funds" : `has ${formatEther(balance)} ETH`;
  const needs = `${(Number(gas) / 1e6).toFixed(0)} million gas at ${formatUnits(price, "gwei")} gwei`;
  const besides = payments === 0n ? "" : `; --fund needs ${formatEther(payments)} ETH more`;
  throw new SwarmkeepError(
    `the account ${account} ${has} on chain ${endpoint.chainId}, but the deployment costs about ${formatEther(cost)} ETH: ${needs}${besides}`,
    {
      kind: "environment",
      code: "no-funds",
      advice: `Send it ${formatEther(wanted)} ETH, which allows for twice the price of gas, and run the command again. The rest stays in the account.`,
      details: { account, chainId: endpoint.chainId, balance, gas, price },
    },
  );
}

/**
 * Measures the chain's pace. The finality of a known chain is taken from its preset, which is more accurate than a
 * measurement of some minutes, but only while its blocks have the preset's interval.
 * @throws SwarmkeepError `preset-outdated`; LedgerError `behind`
 */
async function paceOf(endpoint: Endpoint, { parameters, onWait, clock }: DeploymentPlan): Promise<MeasuredPace> {
  const { finalityBlocks } = parameters;
  const what = "measuring how long this chain takes to finalise a block: takes some minutes on chains with checkpoints";
  const measure = (): Promise<MeasuredPace> =>
    during("measuring the time to finality", () =>
      measurePace(endpoint, { finalityBlocks, ...(clock && { clock }), onWait: () => onWait?.(what) }),
    );
  const known = finalityBlocks === 0 ? chainOf(endpoint.chainId) : undefined;
  if (known === undefined) return measure();
  const { name, pace } = known;
  const [blockSeconds, usual] = [await measureBlockSeconds(endpoint), pace.finalitySeconds];
  if (Math.abs(blockSeconds - pace.blockSeconds) <= BLOCK_TOLERANCE * pace.blockSeconds) {
    const now = await finalityLag(endpoint);
    const lag = now.finalitySeconds;
    if (lag <= 2 * usual) return { ...pace, ...longerLag(now, { ...pace, deepestFinal: deepestFinal(pace) }) };
    const message = `the newest final block of ${name} is ${lag} s old, but normally at most ${usual} s: members of a mesh that begins now would be slashed`;
    throw new LedgerError("behind", message, { lag, usual });
  }
  const change = `${name} makes a block every ${blockSeconds} s, but its preset assumes ${pace.blockSeconds} s`;
  onWait?.(change);
  const measured = await measure();
  // Validators time the posting of heads by the preset, so longer parameters would not make up for it.
  if (measured.finalitySeconds <= usual) return { ...measured, finalitySeconds: usual };
  throw new SwarmkeepError(`${change}; a block takes ${measured.finalitySeconds} s to become final, not ${usual} s`, {
    kind: "environment",
    code: "preset-outdated",
    advice: "Update Swarmkeep. If the endpoint is not a node of that chain, give your chain an id of its own.",
    details: { chain: name, preset: pace, measured },
  });
}

/**
 * Checks the mesh's time parameters against the chain's block time and finality delay.
 * @throws SwarmkeepError `bad-parameters`, with each time that is too short, and values that work
 */
export function expectTimes({ parameters, path }: DeploymentPlan, pace: ChainPace): void {
  const broken = brokenBounds(parameters, pace);
  if (broken.length === 0) return;
  const fitting = fittingTimes(parameters, pace);
  const problems = broken.map(
    ({ parameter, least, what }) => `${parameter} is ${parameters[parameter]} but must be at least ${least} (${what})`,
  );
  const changes = Object.fromEntries(
    Object.entries(fitting).filter(([name, value]) => parameters[name as keyof MeshParameters] !== value),
  );
  const finality = `${Math.round(pace.finalitySeconds)} s`;
  throw new SwarmkeepError(
    `${path} does not fit this chain, which takes up to ${finality} to finalise a block: ${problems.join("; ")}`,
    {
      kind: "usage",
      code: "bad-parameters",
      advice: `Set ${Object.entries(changes)
        .map(([name, value]) => `"${name}": ${value}`)
        .join(", ")} in the file: with shorter times, honest validators are slashed.`,
      details: { path, finalitySeconds: pace.finalitySeconds, least: leastOf(broken), changes },
    },
  );
}

function leastOf(bounds: ReturnType<typeof brokenBounds>): Record<string, number> {
  return Object.fromEntries(bounds.map(({ parameter, least }) => [parameter, least]));
}
