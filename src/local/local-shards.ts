/**
 * Generates the next version of shards for the local registrar's fleets, unless a `shards run` daemon does that first.
 */
import { existsSync } from "node:fs";

import { hasDataFolder } from "../base/runtime/data-folder.js";
import { visibleText } from "../base/statements/text.js";
import { withSender } from "../committee/client/ledger.js";
import { type RegistrarFolder, openSharedRegistrar } from "../fleet/registrar-folder.js";
import { describeEnding } from "../commands/shards/retention.js";
import { isFleetLocked, withFleetLock } from "../shards/client/registrar/fleet-lock.js";
import { jointFleetsIn } from "../shards/client/registrar/joint/order.js";
import {
  type JointFleet,
  type JointRegistrar,
  expectStillJoint,
  isRenewalDue,
  readJointFleet,
  renewJoint,
} from "../shards/client/registrar/joint/rotation.js";
import { masterFor } from "../shards/client/registrar/joint/unneeded-master.js";
import { repeatLostChanges } from "../shards/client/registrar/lost-changes.js";
import { postedFleets } from "../shards/client/registrar/replaced-folder.js";
import { answerRootRequests } from "../shards/client/registrar/root-answers.js";
import { keptRuns } from "../shards/client/registrar/shard-folder.js";
import { versionInForce } from "../shards/client/registrar/shard-recovery.js";
import { fleetsIn } from "../shards/client/registrar/shard-retention.js";
import { generateShards } from "../shards/client/registrar/shard-runs.js";
import { eraseDueKeys, generatorTurns, isDue } from "../shards/client/registrar/shard-service.js";
import { beginWithdrawals, readWithdrawals } from "../shards/client/registrar/withdrawals.js";
import type { LocalMesh } from "./local-mesh.js";

/** Returns the fleets for which the registrar has generated shards. */
export async function fleetsWithShards({ folder }: RegistrarFolder): Promise<readonly number[]> {
  const path = folder.file("shards");
  return existsSync(path) ? [...new Set([...(await fleetsIn(path)), ...(await jointFleetsIn(path))])] : [];
}

/** Repeats the changes of shards that the chain has lost in a restore. A failure is reported, and the mesh still starts. */
export async function repeatShardChanges({ workspace, ledger }: LocalMesh, say: (text: string) => void): Promise<void> {
  const path = workspace.folder.file("registrar");
  const folder = workspace.folder.file("registrar", "shards");
  if (!(await hasDataFolder(path))) return;
  const withdrawn = (await readWithdrawals(folder)).map(({ fleetId }) => fleetId);
  for (const fleetId of new Set([...(await postedFleets(folder)), ...withdrawn])) {
    try {
      const registrar = await openSharedRegistrar(path, workspace.passphrase);
      await withFleetLock(folder, fleetId, () =>
        withSender(ledger.endpoint, registrar, (sender) => repeatLostChanges({ ledger, sender, folder }, fleetId, say)),
      ).finally(() => registrar.close());
    } catch (error) {
      const cause = visibleText(error instanceof Error ? error.message : String(error));
      say(
        `warning: the shards of fleet ${fleetId} were not compared with the chain, so run \`swarmkeep doctor\`: ${cause}`,
      );
    }
  }
  await beginWithdrawals(folder);
}

/** Erases the keys of a fleet's versions whose retention is over. */
export function eraseShardKeys(
  { running }: LocalMesh,
  registrar: RegistrarFolder,
  fleetId: number,
  say: (text: string) => void,
): Promise<void> {
  return eraseDueKeys(registrar, fleetId, (ending) => say(describeEnding(ending)), running.stop.signal);
}

/** Answers devices' requests for their roots, unless another process is working on the fleet. */
export async function answerDevices(
  { running }: LocalMesh,
  registrar: RegistrarFolder,
  fleetId: number,
): Promise<undefined> {
  if (await isFleetLocked(registrar.folder.file("shards"), fleetId)) return;
  const source = await masterFor(registrar, fleetId);
  const turn = generatorTurns(registrar, source, fleetId);
  await turn(async (generator) => {
    const run = (await keptRuns(generator.folder, fleetId)).findLast(({ isOnLedger }) => isOnLedger);
    if (run !== undefined && (await readJointFleet(generator, fleetId)) === undefined)
      await answerRootRequests(generator, run);
  }, running.stop.signal).finally(() => source.close());
}

/** Rotates a fleet's shards if that is overdue. @returns a message for the user if they were rotated */
export async function renewShards(
  { ledger, running }: LocalMesh,
  registrar: RegistrarFolder,
  fleetId: number,
  say: (text: string) => void,
): Promise<string | undefined> {
  const isLate = (): Promise<boolean> => isDue({ ledger }, fleetId, Date.now() / 1000);
  if (!(await isLate())) return undefined;
  const { fleets } = ledger.contracts;
  const grant = await fleets.grantOf((await fleets.fleetOf(fleetId)).grantId);
  // Skip a fleet that has another registrar now or whose grant has expired. A separate warning reports the expiry.
  if (grant.registrar !== registrar.address || grant.expiry < Date.now() / 1000) return undefined;
  const source = await masterFor(registrar, fleetId);
  try {
    return await generatorTurns(
      registrar,
      source,
      fleetId,
    )(async (generator) => {
      const joint = await readJointFleet(generator, fleetId);
      if (joint !== undefined) return renewJointShards(generator, joint);
      const inForce = await versionInForce(generator, fleetId);
      // Skip the rotation if the retention is zero, because rotating would make sealed data unreadable at once.
      if (inForce?.run === undefined || inForce.run.retainSeconds === 0 || !(await isLate())) return undefined;
      const { terms, invalidated } = await ledger.contracts.shards.mapOf(fleetId, 0, inForce.version);
      // The registrar has ended this version on purpose.
      if (invalidated || terms.validUntil - terms.validFrom < inForce.run.validSeconds) return undefined;
      const { version } = await generateShards(generator, inForce.order, (ending) => say(describeEnding(ending)));
      return `The shards of fleet ${fleetId} were rotated to version ${version}.`;
    }, running.stop.signal);
  } finally {
    await source.close();
  }
}

async function renewJointShards(on: JointRegistrar, fleet: JointFleet): Promise<string | undefined> {
  const newest = expectStillJoint(fleet);
  const isEndedOnPurpose = newest.isInvalidated || newest.validUntil - newest.validFrom !== newest.order?.validSeconds;
  if (isEndedOnPurpose || !isRenewalDue(newest, Date.now() / 1000)) return undefined;
  return `The joint shards of fleet ${fleet.fleetId} were renewed as version ${(await renewJoint(on, fleet)).version}.`;
}
