/** Samples of the activities of a day, on the mesh with all devices. Each cost is that of one occurrence, less idling. */
import { type LocalMesh, until } from "../../../src/local/local-mesh.js";
import { eachServersTime } from "../processor-time.js";
import { note } from "../progress.js";
import { type Device, checkAsClient, withEach } from "./agents.js";
import { revokeDevices } from "./commands.js";
import { type Cost, evenly, medianOf, sumOf } from "./day.js";
import type { Gateways } from "./gateways.js";
import { LONGEST_SECONDS, pidsOf } from "./mesh.js";

/** Returns the cost of one of `times` occurrences in `work`. */
export type Sample = (name: string, times: number, work: () => Promise<unknown>) => Promise<Cost>;

/** Call it while the validators are idle. */
export async function sampler(local: LocalMesh): Promise<Sample> {
  const timed = await eachServersTime(pidsOf(local));
  return async (name, times, work) => {
    const cost = sumOf([1 / times, await timed(work)]);
    note(`${name}: ${cost.map((time) => time.toFixed(2)).join(", ")} ms`);
    return cost;
  };
}

/** Returns the cost of one regular check, of which each client makes one. */
export async function sampleChecks(sample: Sample, name: string, clients: readonly Device[]): Promise<Cost> {
  return evenly(await sample(name, clients.length, () => withEach(clients, checkAsClient)));
}

export interface ListRounds {
  readonly gateways: Gateways;
  /** They have a list already. */
  readonly clients: readonly Device[];
  /** For each round, the devices to revoke, and a test whether a list has the last of them. */
  readonly rounds: readonly {
    readonly revoked: readonly number[];
    readonly isListed: (list?: Uint8Array) => boolean;
  }[];
}

/** Returns the medians of a new list until all gateways have it, and of a client's check that finds it. */
export async function sampleLists(
  local: LocalMesh,
  sample: Sample,
  { gateways, clients, rounds }: ListRounds,
): Promise<{ readonly list: Cost; readonly check: Cost }> {
  const [lists, checks]: [Cost[], Cost[]] = [[], []];
  for (const { revoked, isListed } of rounds) {
    const distribute = async (): Promise<void> => {
      await revokeDevices(local, revoked);
      await until(local.running, "all gateways have the list", LONGEST_SECONDS, async () => gateways.allHave(isListed));
    };
    lists.push(await sample("a list", 1, distribute));
    checks.push(await sampleChecks(sample, "a check", clients));
  }
  return { list: medianOf(lists), check: medianOf(checks) };
}
