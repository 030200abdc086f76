/** Finds the grants that a thief of the group keys may have given. A recovery does not cancel them. */
import { type Provider, ZeroAddress } from "ethers";

import type { MeshLedger } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";

export type RecentGrants = {
  /** Seconds since 1970. */
  readonly since: number;
  /** May include older grants, if only a snapshot shows them. */
  readonly grants: readonly { readonly grantId: bigint; readonly registrar: string }[];
};

/**
 * Returns the valid grants that were given since the oldest witness record. A grant makes no record itself, so the period
 * is at least as long as a record lasts.
 */
export async function recentGrants(ledger: MeshLedger, now: number): Promise<RecentGrants> {
  const { groupKeys, anchor } = ledger.contracts;
  const { recoverySeconds } = await anchor.parameters();
  const times = (await groupKeys.witnesses()).map(({ time }) => Number(time));
  const since = Math.min(now - 2 * Number(recoverySeconds), ...times);
  const { projection, events, snapshotBlock } = await readMeshState(ledger);
  const givenIn = new Map(
    events.flatMap((one) => (one.name === "GrantGiven" ? [[one.args.grantId, one.blockNumber]] : [])),
  );
  const grants = [];
  for (const { grantId, registrar } of [...projection.grants.values()].toReversed()) {
    // Grants are numbered in the order in which they were given.
    if (await isOlder(ledger.endpoint.provider, givenIn.get(grantId) ?? snapshotBlock ?? 0, since)) break;
    if (registrar !== ZeroAddress) grants.unshift({ grantId, registrar });
  }
  return { since, grants };
}

async function isOlder(provider: Provider, block: number, time: number): Promise<boolean> {
  return ((await provider.getBlock(block))?.timestamp ?? 0) < time;
}
