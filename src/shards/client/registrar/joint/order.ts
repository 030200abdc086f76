/**
 * A registrar's order of joint shards, and its record in `shards/joint-FLEET.json`. Later versions inherit from that
 * record, since a thief of the group keys or of a former registrar's account can have posted the ledger's version.
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { fromHex0x, toHex0x } from "../../../../base/encoding/hex.js";
import * as v from "../../../../base/encoding/schema.js";
import { readIfPresent, writeAtomically } from "../../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../../base/runtime/errors.js";
import { KEY_TYPE } from "../../../../base/statements/cose.js";
import type { JointSettings } from "../../../core/joint/settings.js";
import { DEFAULT_RETAIN_SECONDS } from "../../../keys/retention.js";
import { FIRST_SETTINGS } from "../shard-settings.js";

export interface JointOrder extends JointSettings {
  readonly fleetId: number;
  readonly periodSeconds: number;
  readonly validSeconds: number;
  readonly graceSeconds: number;
}

export type JointChanges = Pick<JointOrder, "fleetId"> & Partial<JointOrder>;

/** Settings of a fleet's first joint version. */
export const FIRST_JOINT_ORDER: Omit<JointOrder, "fleetId" | "owner"> = {
  oneTimeKeys: FIRST_SETTINGS.oneTimeKeys,
  oneTimeType: FIRST_SETTINGS.oneTimeType,
  turns: 4,
  retainSeconds: DEFAULT_RETAIN_SECONDS,
  periodSeconds: 86_400,
  validSeconds: 365 * 86_400,
  graceSeconds: FIRST_SETTINGS.graceSeconds,
};

/** The newest joint version that a folder has posted. */
export interface OwnOrder {
  readonly version: number;
  readonly order: JointOrder;
  /** Whether devices may have used a master or another owner before this order's owner. */
  readonly followsOthers: boolean;
}

const STORED = v.object({
  version: v.count,
  followsOthers: v.boolean(),
  order: v.object({
    ...v.each(["oneTimeKeys", "turns", "retainSeconds", "periodSeconds", "validSeconds", "graceSeconds"], v.count),
    fleetId: v.count,
    oneTimeType: v.oneOf([KEY_TYPE.ed25519, KEY_TYPE.p256]),
    owner: v.text("a public key", /^0x[0-9a-f]{64}$/),
  }),
});

const pathOf = (folder: string, fleetId: number): string => join(folder, `joint-${fleetId}.json`);

/** @param folder the registrar's folder `shards` @throws SwarmkeepError `folder-damaged` */
export async function readOwnOrder(folder: string, fleetId: number): Promise<OwnOrder | undefined> {
  const path = pathOf(folder, fleetId);
  const content = await readIfPresent(path, 4_096);
  if (content === undefined) return undefined;
  const damaged: v.Refuse = (problem) =>
    new SwarmkeepError(`${path} has invalid content: ${problem}`, {
      kind: "environment",
      code: "folder-damaged",
      advice: `Restore it from a backup, or remove it and run \`swarmkeep shards generate --joint --fleet ${fleetId} --owner KEY\`.`,
      details: { path },
    });
  const stored = v.readJson(STORED, content, damaged);
  return { ...stored, order: { ...stored.order, fleetId, owner: fromHex0x(stored.order.owner) } };
}

export function saveOwnOrder(folder: string, { order, ...rest }: OwnOrder): Promise<void> {
  const stored = { ...rest, order: { ...order, owner: toHex0x(order.owner) } };
  return writeAtomically(pathOf(folder, order.fleetId), `${JSON.stringify(stored)}\n`);
}

export function removeOwnOrder(folder: string, fleetId: number): Promise<void> {
  return rm(pathOf(folder, fleetId), { force: true });
}

/** Returns the fleets for which a folder has ordered joint shards. */
export async function jointFleetsIn(folder: string): Promise<number[]> {
  return (await readdir(folder)).flatMap((name) => /^joint-(\d+)\.json$/.exec(name)?.[1] ?? []).map(Number);
}
