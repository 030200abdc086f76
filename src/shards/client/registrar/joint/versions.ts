/** Joint versions of a fleet's map on the ledger (docs/protocol/joint-shards.md). */
import { fromHex0x } from "../../../../base/encoding/hex.js";
import { Refusal } from "../../../../base/encoding/refusal.js";
import { type MeshLedger, assertNotMoving, blockTime } from "../../../../committee/client/ledger.js";
import { readMeshState } from "../../../../committee/client/mesh-state.js";
import type { MapPosting } from "../../../../ledger/mesh-records.js";
import { gasLimitOf } from "../../../../ledger/transaction-cost.js";
import { MINIMUM_PERIOD_SECONDS } from "../../../core/joint/messages.js";
import {
  MAXIMUM_ONE_TIME_KEYS,
  MAXIMUM_TURNS,
  encodeJointSettings,
  isJoint,
  jointRoot,
  jointSettingsOf,
} from "../../../core/joint/settings.js";
import { MAXIMUM_RETAIN_SECONDS } from "../../../keys/retention.js";
import { SCHEME } from "../../../keys/splitting.js";
import type { RegistrarOnLedger } from "../map-changes.js";
import { newestVersion } from "../newest-version.js";
import { MAXIMUM_VALID_SECONDS, checkRanges } from "../shard-settings.js";
import type { JointOrder } from "./order.js";

/** The contract requires a valid sharing, which joint versions do not use. */
const SHARING = { scheme: SCHEME.shamir, threshold: 2, shards: 2, replicas: 1 } as const;

export interface JointVersion {
  readonly version: number;
  /** As posted, unaffected by a later shortening. */
  readonly order: JointOrder;
  readonly validFrom: number;
  readonly validUntil: number;
}

export interface JointPoster extends RegistrarOnLedger {
  /** Notes the author of a version, before its transaction. */
  readonly beforePosting?: (fleetId: number, version: JointVersion) => Promise<void>;
}

export interface NewestJoint extends Omit<JointVersion, "order"> {
  /** Undefined if the settings are malformed, or do not match the root. */
  readonly order: JointOrder | undefined;
  readonly isInvalidated: boolean;
  /** Whether a move to new contracts has left the version behind. */
  readonly isLeft: boolean;
}

/** Returns a fleet's newest version, if that is joint. */
export async function newestJoint(ledger: MeshLedger, fleetId: number): Promise<NewestJoint | undefined> {
  const version = await newestVersion(ledger, fleetId);
  if (version === 0) return undefined;
  const { terms, invalidated } = await ledger.contracts.shards.mapOf(fleetId, 0, version);
  const isLeft = terms.version === 0n;
  // Only events have the settings, and a daemon of the registrar's way need not read them at each check.
  if (!isLeft && Number(terms.shards) !== SHARING.shards) return undefined;
  const { records } = await readMeshState(ledger, { contracts: ["shards"] });
  const posting = records.postings.get(BigInt(fleetId))?.find((one) => Number(one.terms.version) === version);
  if (posting === undefined || !isJoint(fromHex0x(posting.holders))) return undefined;
  const { validFrom, validUntil } = isLeft ? posting.terms : terms;
  const times = { validFrom: Number(validFrom), validUntil: Number(validUntil) };
  return { version, order: orderOf(fleetId, posting), ...times, isInvalidated: invalidated, isLeft };
}

function orderOf(fleetId: number, { terms, holders }: MapPosting): JointOrder | undefined {
  try {
    return {
      ...jointSettingsOf(fromHex0x(terms.root), fromHex0x(holders)),
      fleetId,
      periodSeconds: Number(terms.rotationSeconds),
      validSeconds: Number(terms.validUntil - terms.validFrom),
      graceSeconds: Number(terms.graceSeconds),
    };
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}

/** @throws SwarmkeepError `bad-order` */
export function checkJointOrder(order: JointOrder): void {
  checkRanges([
    ["one-time keys", order.oneTimeKeys, 1, MAXIMUM_ONE_TIME_KEYS],
    ["turns", order.turns, 1, MAXIMUM_TURNS],
    ["seconds in a period", order.periodSeconds, MINIMUM_PERIOD_SECONDS, MAXIMUM_VALID_SECONDS],
    ["seconds of validity", order.validSeconds, 1, MAXIMUM_VALID_SECONDS],
    ["seconds of grace", order.graceSeconds, 0, MAXIMUM_VALID_SECONDS],
    ["seconds of retention", order.retainSeconds, 0, MAXIMUM_RETAIN_SECONDS],
  ]);
}

/**
 * Posts a fleet's next version, with one transaction for any number of devices.
 * @param start its first second; by default the ledger's time
 * @throws SwarmkeepError `bad-order`; errors from the ledger
 */
export async function postJointVersion(
  { ledger, sender, beforePosting }: JointPoster,
  order: JointOrder,
  start?: number,
): Promise<JointVersion> {
  const { call, ...posted } = await prepare(ledger, order, start);
  await beforePosting?.(order.fleetId, posted);
  await sender.send(call);
  return posted;
}

/** Simulates `postJointVersion`, so that a daemon pays for no preparations while the ledger would refuse the version. */
export async function expectCanPost({ ledger, sender }: RegistrarOnLedger, order: JointOrder): Promise<void> {
  await gasLimitOf(ledger.endpoint, sender.address, (await prepare(ledger, order)).call);
}

async function prepare(ledger: MeshLedger, order: JointOrder, start?: number) {
  checkJointOrder(order);
  assertNotMoving(ledger);
  const { fleetId, graceSeconds, periodSeconds: rotationSeconds } = order;
  const version = (await newestVersion(ledger, fleetId)) + 1;
  const validFrom = start ?? (await blockTime(ledger.endpoint));
  const validUntil = validFrom + order.validSeconds;
  const map = { version, ...SHARING, validFrom, validUntil, graceSeconds, rotationSeconds, root: jointRoot(order) };
  const settings = encodeJointSettings(order);
  const data = ledger.contracts.shards.interface.encodeFunctionData("rotate", [fleetId, map, settings]);
  const call = { to: ledger.addresses.shards, data, action: "post the fleet's joint shards" };
  return { call, version, order, validFrom, validUntil };
}
