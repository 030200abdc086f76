/** Repeats the changes of a fleet's shards that its registrar's folder has, and a restored ledger lacks. */
import { readMeshState } from "../../../committee/client/mesh-state.js";
import { ShardMapState } from "../../ledger/shard-map-state.js";
import { removeOwnOrder } from "./joint/order.js";
import { type JointRegistrar, readJointFleet, repostJoint } from "./joint/rotation.js";
import { endShards, invalidateShards, shortenShards } from "./map-changes.js";
import { newestVersion } from "./newest-version.js";
import { readLostRun, removeLostRun } from "./replaced-folder.js";
import { fillVersions } from "./shard-runs.js";
import { type Withdrawal, lostWithdrawals, noteWithdrawal, readWithdrawals, removeWithdrawal } from "./withdrawals.js";

/**
 * Brings the ledger up to the folder. It can be repeated after an interruption. The caller holds the fleet's lock.
 * @param say gets a sentence for each change
 * @throws errors from the ledger
 */
export async function repeatLostChanges(
  on: JointRegistrar,
  fleetId: number,
  say: (text: string) => void,
): Promise<void> {
  const { ledger, folder } = on;
  const recorded = (await readWithdrawals(folder)).filter((one) => one.fleetId === fleetId);
  if ((await ledger.contracts.fleets.fleetOf(fleetId)).grantId === 0n) {
    // The next fleet will get this number, and must not inherit an owner.
    for (const one of recorded) await removeWithdrawal(folder, one);
    await removeOwnOrder(folder, fleetId);
    return removeLostRun(folder, fleetId);
  }
  for (const one of await lostWithdrawals(ledger, recorded)) {
    await (one.isInvalidated ? invalidateShards(on, one) : shortenShards(on, one, one.validUntil, one.graceSeconds));
    say(
      `Version ${one.version} of the shards of fleet ${fleetId} was ${one.isInvalidated ? "invalidated" : "shortened"} again.`,
    );
  }
  await repeatVersions(on, fleetId, recorded, say);
  // Other programs and other copies of the folder may have invalidated versions without a record here.
  const { projection } = await readMeshState(ledger, { contracts: ["shards"], parts: [ShardMapState] });
  for (const { map, invalidated } of projection.stateOf(ShardMapState).versions(BigInt(fleetId), 0n)) {
    if (invalidated) await noteWithdrawal(ledger, folder, { fleetId, subject: 0, version: Number(map.version) });
  }
}

/** Devices refuse a lower version than they have seen, so the ledger has to pass the folder's newest one. */
async function repeatVersions(
  on: JointRegistrar,
  fleetId: number,
  recorded: readonly Withdrawal[],
  say: (text: string) => void,
): Promise<void> {
  const { ledger, folder } = on;
  const [version, lost] = [await newestVersion(ledger, fleetId), await readLostRun(folder, fleetId)];
  if (lost !== undefined && lost.version > version) {
    await fillVersions(on, lost, version + 1);
    say(
      `Fleet ${fleetId} has lost the shards of version ${lost.version}, and gets no keys until \`swarmkeep shards generate --fleet ${fleetId}\`.`,
    );
  }
  await removeLostRun(folder, fleetId);
  const fleet = await readJointFleet(on, fleetId);
  const own = fleet?.own;
  if (fleet === undefined || own === undefined || own.version <= version) return;
  if (!recorded.some((one) => one.version === own.version)) {
    const posted = await repostJoint(on, fleet, own.order, version);
    return say(`The joint shards of fleet ${fleetId} continue as version ${posted.version}, for their last owner.`);
  }
  if (version > 0) await endShards(on, { fleetId, subject: 0, version });
  say(
    `The last version of fleet ${fleetId} was withdrawn. For new keys, run \`swarmkeep shards generate --joint --fleet ${fleetId}\`.`,
  );
}
