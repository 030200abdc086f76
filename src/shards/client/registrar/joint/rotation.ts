/** Decides on a joint fleet's next version, from the ledger and the registrar's folder. Callers hold the fleet's lock. */
import { equalBytes } from "../../../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../../../base/runtime/errors.js";
import { jointRoot } from "../../../core/joint/settings.js";
import type { RetentionEnding } from "../erasure-notices.js";
import { carryLimits, invalidateDeviceMaps } from "../map-changes.js";
import { type Run, keptRuns } from "../shard-folder.js";
import { type Generator, generateShards } from "../shard-runs.js";
import { ROTATE_AT, type SettingsChanges, nextSettings, settingsOfRun } from "../shard-settings.js";
import {
  FIRST_JOINT_ORDER,
  type JointChanges,
  type JointOrder,
  type OwnOrder,
  readOwnOrder,
  removeOwnOrder,
  saveOwnOrder,
} from "./order.js";
import {
  type JointPoster,
  type JointVersion,
  type NewestJoint,
  checkJointOrder,
  expectCanPost,
  newestJoint,
  postJointVersion,
} from "./versions.js";

export interface JointRegistrar extends JointPoster {
  /** The registrar's folder `shards`. */
  readonly folder: string;
}

export interface JointFleet {
  readonly fleetId: number;
  readonly newest: NewestJoint | undefined;
  readonly own: OwnOrder | undefined;
}

/** Returns undefined unless the ledger's newest version is joint, or the last one that this folder has posted. */
export async function readJointFleet(
  { ledger, folder }: Omit<JointRegistrar, "sender">,
  fleetId: number,
): Promise<JointFleet | undefined> {
  const [newest, own] = [await newestJoint(ledger, fleetId), await readOwnOrder(folder, fleetId)];
  return (newest ?? own) && { fleetId, newest, own };
}

/** Returns the ledger's newest version. @throws SwarmkeepError `shard-way-differs` if that is not joint */
export function expectStillJoint({ fleetId, newest }: JointFleet): NewestJoint {
  if (newest !== undefined) return newest;
  throw new SwarmkeepError(
    `this folder chose joint shards for fleet ${fleetId}, but the ledger has no such version now`,
    {
      kind: "refused",
      code: "shard-way-differs",
      advice: `Run \`swarmkeep shards generate --fleet ${fleetId}\` with --joint or --no-joint. If no copy of this folder made the change, the registrar's account may be stolen.`,
      details: { fleetId },
    },
  );
}

/** Returns the owner that this folder chose, unless the ledger names another. Either of the two may be outdated. */
function chosenOwner({ newest, own }: JointFleet): Uint8Array | undefined {
  const [chosen, posted] = [own?.order.owner, newest?.order?.owner];
  return chosen && equalBytes(chosen, posted ?? chosen) ? chosen : undefined;
}

/**
 * Returns the ledger's newest version, if it seals for the owner that this folder chose.
 * @throws SwarmkeepError `shard-way-differs`, `owner-needed`
 */
export function expectOwnJoint(fleet: JointFleet): NewestJoint {
  const newest = expectStillJoint(fleet);
  if (chosenOwner(fleet) === undefined) throw foreignOwner(fleet.fleetId);
  return newest;
}

/** Whether the ledger has lost versions of this folder, as after a restore of a local mesh. */
function isBehind({ newest, own }: JointFleet): boolean {
  return newest !== undefined && own !== undefined && newest.version < own.version;
}

/** @throws SwarmkeepError `joint-version-lost` */
export function expectNotBehind(fleet: JointFleet): void {
  if (!isBehind(fleet)) return;
  const { fleetId, newest, own } = fleet;
  throw new SwarmkeepError(
    `the ledger has version ${newest?.version} of fleet ${fleetId}, which devices refuse if they have seen this folder's version ${own?.version}`,
    {
      kind: "refused",
      code: "joint-version-lost",
      advice: `Run \`swarmkeep shards generate --fleet ${fleetId}\`.`,
      details: { fleetId },
    },
  );
}

/** The error omits the ledger's owner, so that nobody copies a thief's key from it. */
function foreignOwner(fleetId: number): SwarmkeepError {
  return new SwarmkeepError(`this folder did not choose the owner in the newest version of fleet ${fleetId}`, {
    kind: "usage",
    code: "owner-needed",
    advice: `Unless this folder was restored, or a copy of it posted that version, the registrar's account may be stolen. Run \`swarmkeep shards generate --joint --fleet ${fleetId} --owner KEY\` with the real owner's public key.`,
    details: { fleetId },
  });
}

/** Returns a warning if the ledger's newest version has other settings than this folder would pass on. */
export function foreignSettings({ fleetId, newest, own }: JointFleet): string | undefined {
  if (newest === undefined || own === undefined) return undefined;
  const [posted, { order }] = [newest.order, own];
  const times = ["periodSeconds", "validSeconds", "graceSeconds"] as const;
  if (posted && equalBytes(jointRoot(posted), jointRoot(order)) && times.every((name) => posted[name] === order[name]))
    return undefined;
  return `version ${newest.version} of fleet ${fleetId} has settings that this folder did not choose, so later versions inherit those of its version ${own.version}`;
}

async function lastGenerated(folder: string, fleetId: number): Promise<Run | undefined> {
  return (await keptRuns(folder, fleetId)).findLast(({ isOnLedger }) => isOnLedger);
}

/** Returns the defaults of a first joint version. A fleet of the registrar's way keeps the settings that both share. */
export async function firstJointOrder(folder: string, fleetId: number): Promise<typeof FIRST_JOINT_ORDER> {
  const last = await lastGenerated(folder, fleetId);
  if (last === undefined) return FIRST_JOINT_ORDER;
  const {
    oneTimeKeys,
    oneTimeType,
    graceSeconds,
    retainSeconds = FIRST_JOINT_ORDER.retainSeconds,
  } = settingsOfRun(last);
  return { ...FIRST_JOINT_ORDER, oneTimeKeys: Math.max(1, oneTimeKeys), oneTimeType, graceSeconds, retainSeconds };
}

/**
 * Returns the settings of the next version.
 * @param fleet undefined if it has no joint shards yet
 * @throws SwarmkeepError `owner-needed`, `bad-order`
 */
export function nextJointOrder(
  fleet: JointFleet | undefined,
  changes: JointChanges,
  first = FIRST_JOINT_ORDER,
): JointOrder {
  const { fleetId, owner = fleet && (isBehind(fleet) ? fleet.own?.order.owner : chosenOwner(fleet)) } = changes;
  if (owner === undefined) {
    if (fleet !== undefined) throw foreignOwner(fleetId);
    throw new SwarmkeepError(`joint shards need the public key of the owner of fleet ${fleetId}`, {
      kind: "usage",
      code: "owner-needed",
      advice: `Run \`swarmkeep shards generate --joint --fleet ${fleetId} --owner KEY\` with the public key that the owner has from \`swarmkeep shards owner-key\`. With --no-joint instead, this registrar generates the keys, and so knows them.`,
      details: { fleetId },
    });
  }
  const posted = fleet?.newest?.order;
  const inherited = fleet?.own?.order ?? (posted && equalBytes(posted.owner, owner) ? posted : first);
  const order = { ...inherited, ...changes, owner };
  checkJointOrder(order);
  return order;
}

/** Posts an order for all devices of a fleet. That lifts the limits in force, and voids the maps of single devices. */
export async function generateJoint(
  on: JointRegistrar,
  fleet: JointFleet | undefined,
  order: JointOrder,
): Promise<JointVersion & OwnOrder> {
  const posted = await postOrder(on, fleet, order);
  await invalidateDeviceMaps(on, order.fleetId);
  return posted;
}

/**
 * Posts an order, and records it in the folder.
 * @param start the version's first second; by default the ledger's time
 */
async function postOrder(
  on: JointRegistrar,
  fleet: JointFleet | undefined,
  order: JointOrder,
  start?: number,
): Promise<JointVersion & OwnOrder> {
  const { fleetId } = order;
  const own = fleet?.own;
  const generated = await lastGenerated(on.folder, fleetId);
  // After a move, the ledger's numbering can be behind. It takes only consecutive numbers, and devices no lower ones.
  let posted: JointVersion;
  do posted = await postJointVersion(on, order, start);
  while (posted.version <= Math.max(own?.version ?? 0, generated?.version ?? 0));
  const { version } = posted;
  const isContinued = own?.version === version - 1 && equalBytes(own.order.owner, order.owner);
  const followsOthers = isContinued ? own.followsOthers : version > 1;
  // The record comes second, since it would stop the daemon of a fleet that has stayed with the registrar's way.
  await saveOwnOrder(on.folder, { version, order, followsOthers });
  return { ...posted, followsOthers };
}

/**
 * Posts this folder's settings as a new version, which excludes the same devices as the present one.
 * @throws SwarmkeepError `shard-way-differs`, `owner-needed`; errors from the ledger
 */
export async function renewJoint(on: JointRegistrar, fleet: JointFleet): Promise<JointVersion> {
  const { version } = expectStillJoint(fleet);
  return repostJoint(on, fleet, nextJointOrder(fleet, { fleetId: fleet.fleetId }), version);
}

/** Posts an order with the limits of the ledger's `version`, which may be of either way. @throws errors from the ledger */
export async function repostJoint(
  on: JointRegistrar,
  fleet: JointFleet,
  order: JointOrder,
  version: number,
): Promise<JointVersion> {
  await expectCanPost(on, order);
  return postOrder(on, fleet, order, await carryLimits(on, fleet.fleetId, version));
}

export function isRenewalDue({ validFrom, validUntil, isInvalidated, isLeft }: NewestJoint, now: number): boolean {
  return isInvalidated || isLeft || now >= validFrom + ROTATE_AT * (validUntil - validFrom);
}

/** Generates a version in the registrar's way, with the settings of the folder's last such version. */
export async function leaveJoint(
  generator: Generator,
  changes: SettingsChanges,
  onEnding: (ending: RetentionEnding) => void,
): Promise<Run> {
  const last = await lastGenerated(generator.folder, changes.fleetId);
  const run = await generateShards(generator, nextSettings(last && settingsOfRun(last), changes), onEnding);
  await removeOwnOrder(generator.folder, changes.fleetId);
  return run;
}
