/** Compares the shards of a registrar's fleets on the ledger with what its folder has chosen and withdrawn. */
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { refused } from "../../../base/statements/errors.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { readMeshState } from "../../../committee/client/mesh-state.js";
import { expectNotBehind, expectOwnJoint, foreignSettings, readJointFleet } from "./joint/rotation.js";
import { type Withdrawal, lostWithdrawals, readWithdrawals } from "./withdrawals.js";

/**
 * Returns the differences, each with its remedy. Needs no passphrase.
 * @param folder the registrar's folder `shards`
 * @throws errors from the ledger
 */
export async function shardDifferences(ledger: MeshLedger, account: string, folder: string): Promise<SwarmkeepError[]> {
  const { fleets } = (await readMeshState(ledger)).projection;
  const own = [...fleets].filter(([, { registrar }]) => registrar === account).map(([id]) => Number(id));
  const recorded = (await readWithdrawals(folder)).filter(({ fleetId }) => own.includes(fleetId));
  const found = (await lostWithdrawals(ledger, recorded)).map(withdrawalLost);
  for (const fleetId of own) {
    try {
      await expectOwnVersion(ledger, folder, fleetId);
    } catch (error) {
      if (!(error instanceof SwarmkeepError) || error.kind === "network") throw error;
      found.push(error);
    }
  }
  return found;
}

async function expectOwnVersion(ledger: MeshLedger, folder: string, fleetId: number): Promise<void> {
  const fleet = await readJointFleet({ ledger, folder }, fleetId);
  if (fleet === undefined) return;
  expectNotBehind(fleet);
  expectOwnJoint(fleet);
  const settings = foreignSettings(fleet);
  if (settings === undefined) return;
  const advice = `Run \`swarmkeep shards generate --fleet ${fleetId}\` with the settings that you want. If no copy of this folder posted that version, the registrar's account may be stolen.`;
  throw refused("joint-settings-differ", settings, advice, { fleetId });
}

function withdrawalLost({ fleetId, version, isInvalidated }: Withdrawal): SwarmkeepError {
  const command = isInvalidated
    ? `swarmkeep shards invalidate --fleet ${fleetId} --version ${version}`
    : `swarmkeep shards shorten --fleet ${fleetId} --version ${version} --lifetime 1s`;
  return refused(
    "withdrawal-lost",
    `this folder has withdrawn version ${version} of fleet ${fleetId}, but the ledger has lost that`,
    `Run \`${command}\`.`,
    { fleetId, version },
  );
}
