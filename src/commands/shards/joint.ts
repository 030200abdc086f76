/** `swarmkeep shards generate`, `check` and `run` for a fleet with joint shards. */
import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { dirname, join } from "node:path";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { shellWord } from "../../base/statements/shell.js";
import { durationText, when } from "../../base/statements/time.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import type { JointChanges } from "../../shards/client/registrar/joint/order.js";
import {
  type JointFleet,
  expectNotBehind,
  expectOwnJoint,
  expectStillJoint,
  firstJointOrder,
  foreignSettings,
  generateJoint,
  nextJointOrder,
} from "../../shards/client/registrar/joint/rotation.js";
import { type JointVersion, newestJoint } from "../../shards/client/registrar/joint/versions.js";
import { liftedLimits } from "../../shards/client/registrar/map-changes.js";
import { keptRuns } from "../../shards/client/registrar/shard-folder.js";
import { mayHaveRoots } from "../../shards/client/registrar/shard-roots.js";
import { type Generator, devicesOf } from "../../shards/client/registrar/shard-runs.js";
import { masterCode, ownerFingerprint } from "../../shards/core/master-approval.js";
import type { MapName } from "../../shards/core/messages.js";
import { ownerKeyText } from "../../shards/keys/owner-public-key.js";
import type { CommandContext } from "../../terminal/command.js";
import { warn } from "../shared/warning.js";

export function describeJoint({ version, order, validUntil }: JointVersion) {
  const { fleetId, periodSeconds, turns, oneTimeKeys, graceSeconds, retainSeconds } = order;
  const [owner, until] = [ownerKeyText(order.owner), when(validUntil)];
  const settings = { owner, periodSeconds, turns, oneTimeKeys, graceSeconds, retainSeconds };
  const retained = retainSeconds === 0 ? "until" : `for ${durationText(retainSeconds)} after`;
  return {
    fields: { fleetId, version, joint: true, ...settings, validUntil: until },
    text: [
      `version      ${version} of fleet ${fleetId}: joint shards, for present and later devices`,
      `keys         new every ${durationText(periodSeconds)}; up to ${turns} in a period, with ${oneTimeKeys} one-time keys each`,
      `owner        ${owner}`,
      `valid until  ${until}`,
      `sealed data  opens with the owner's key, and on its device ${retained} its key's end`,
    ].join("\n"),
  };
}

export async function generateJointly(
  context: CommandContext,
  generator: Generator,
  fleet: JointFleet | undefined,
  changes: JointChanges,
): Promise<void> {
  const { fleetId } = changes;
  await devicesOf(generator.ledger, fleetId);
  const order = nextJointOrder(fleet, changes, await firstJointOrder(generator.folder, fleetId));
  if (fleet?.newest !== undefined) warnOfForeign(context, fleet);
  const hasRoots = await mayHaveRoots(generator, fleetId);
  const posted = await generateJoint(generator, fleet, order);
  if (fleet?.own === undefined && (await keptRuns(generator.folder, fleetId)).length > 0) {
    warn(
      context,
      `this folder's master and delegated keys open no data from version ${posted.version} on: give backends the owner's key`,
    );
  }
  const { fields, text } = describeJoint(posted);
  const [code, needsApproval] = [masterCode(ownerFingerprint(order.owner)), posted.followsOthers || hasRoots];
  const lifted = await liftedLimits(generator.ledger, { fleetId, version: posted.version - 1 }, posted.validFrom);
  const lines = [text, `owner code   ${code}`];
  if (lifted.length > 0)
    lines.push(`limits       ${lifted.length} lifted; \`swarmkeep shards limit\` excludes devices again`);
  if (needsApproval) {
    lines.push(
      "approval     a device with a shard root or another owner gets no key until this owner is approved",
      ...(await approvalSteps(generator.folder, code, [fleetId])),
      "or run on such a device, which is the only way back to an owner that it has left:",
      `  swarmkeep device reconstruct --owner ${code}`,
    );
  }
  context.print({ ...fields, code, needsApproval, liftedLimits: lifted.length }, lines.join("\n"));
}

/**
 * Returns the operators' command; in the folder of a local mesh, one for each of its validators.
 * @param folder the registrar's folder `shards`
 */
export async function approvalSteps(
  folder: string,
  code: string,
  fleets: readonly (number | string)[],
): Promise<string[]> {
  const command = `  swarmkeep validator approve-shard-master ${code} --fleet ${fleets.join(" ")}`;
  const validators = join(dirname(dirname(folder)), "validators");
  const names = existsSync(join(dirname(validators), "start.json")) ? await readdir(validators).catch(() => []) : [];
  const own = names.filter((name) => /^\d+$/.test(name)).map((name) => shellWord(join(validators, name)));
  if (own.length === 0) return ["each validator's operator confirms the code with you, and runs:", command];
  return ["as the operator of this machine's validators, run:", ...own.map((path) => `${command} --data ${path}`)];
}

function warnOfForeign(context: CommandContext, fleet: JointFleet): void {
  const warning = foreignSettings(fleet);
  if (warning !== undefined) warn(context, warning);
}

/** @throws SwarmkeepError `joint-version-lost`, `joint-version-unusable`, `owner-needed`, `shard-way-differs` */
export async function checkJoint(context: CommandContext, generator: Generator, fleet: JointFleet): Promise<void> {
  const { fleetId } = fleet;
  const { order, ...newest } = expectStillJoint(fleet);
  const unusable = (problem: string): SwarmkeepError =>
    new SwarmkeepError(`devices of fleet ${fleetId} get no keys: version ${newest.version} ${problem}`, {
      kind: "refused",
      code: "joint-version-unusable",
      advice: `Run \`swarmkeep shards generate --fleet ${fleetId}\`.`,
      details: { fleetId, version: newest.version },
    });
  expectNotBehind(fleet);
  if (order === undefined) throw unusable("has settings that do not match its root");
  if (newest.isInvalidated) throw unusable("is invalidated");
  if (newest.isLeft) throw unusable("was not copied to the mesh's new contracts");
  if (generator.nowSeconds() >= newest.validUntil) throw unusable(`ended at ${when(newest.validUntil)}`);
  expectOwnJoint(fleet);
  warnOfForeign(context, fleet);
  const { fields, text } = describeJoint({ ...newest, order });
  context.print(
    { ...fields, holders: [], replaced: false },
    `${text}\nholders      none: the committee stores no shards`,
  );
}

/** Reports that `shards run` has found a joint version. */
export function tellJoint(context: CommandContext, fleet: JointFleet): void {
  const [{ fleetId }, { version }] = [fleet, expectStillJoint(fleet)];
  context.print(
    { event: "joint", fleetId, version },
    `joint        version ${version} of fleet ${fleetId} rotates by itself; this command renews it before its end, and ignores options for settings`,
  );
  warnOfForeign(context, fleet);
}

/** Warns before a version of a joint fleet is invalidated, since it can have a year of signatures. */
export async function warnOfInvalidation(
  context: CommandContext,
  ledger: MeshLedger,
  { fleetId, version }: MapName,
): Promise<void> {
  // An invalidation has to work on a node that lacks the events.
  const newest = await newestJoint(ledger, fleetId).catch(() => undefined);
  if (newest === undefined || version > newest.version) return;
  const next = `; devices get no keys until \`swarmkeep shards generate --fleet ${fleetId}\`, a running \`shards run\` or an alert posts the next version`;
  warn(
    context,
    `this voids all earlier signatures of version ${version}, for verifiers that read the ledger${version === newest.version ? next : ""}`,
  );
}
