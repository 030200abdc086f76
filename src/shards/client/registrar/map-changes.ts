/**
 * A registrar's changes to existing shard maps: ends versions early, excludes devices, and adds gateway-class devices
 * as holders. Each takes effect from its block on.
 */
import { id } from "ethers";

import { toHex0x } from "../../../base/encoding/hex.js";
import { parseEndpoint } from "../../../base/net/endpoint.js";
import type { Receipt, TransactionSender } from "../../../ledger/sender.js";
import type { MapName } from "../../core/messages.js";
import { type MeshLedger, blockTime } from "../../../committee/client/ledger.js";
import { type OfferedHolder, ShardMapState } from "../../ledger/shard-map-state.js";
import { readMeshState } from "../../../committee/client/mesh-state.js";
import { sendRestriction } from "../../../committee/client/restrictions.js";
import { batchOfDevice } from "../../../fleet/registrar.js";
import { expectNotRevoked } from "../../../fleet/revocation.js";

export interface RegistrarOnLedger {
  readonly ledger: MeshLedger;
  readonly sender: TransactionSender;
}

/**
 * Ends a version permanently and immediately, including its grace period. @throws LedgerError `reverted` if it does not
 * exist, as all functions here
 */
export function invalidateShards(
  { ledger, sender }: RegistrarOnLedger,
  { fleetId, subject, version }: MapName,
): Promise<Receipt> {
  const data = ledger.contracts.shards.interface.encodeFunctionData("invalidate", [fleetId, subject, version]);
  return sendRestriction(ledger, sender, {
    contract: "shards",
    data,
    action: "invalidate the shards",
    isInForce: async ({ shards }) => (await shards.mapOf(fleetId, subject, version)).invalidated,
  });
}

/** Whether a version exists and is invalidated. */
export async function isInvalidated(
  { contracts }: MeshLedger,
  { fleetId, subject, version }: MapName,
): Promise<boolean> {
  // A version that cannot be read counts as valid, so that the transaction is tried and reports the cause.
  const map = await contracts.shards.mapOf(fleetId, subject, version).catch(() => undefined);
  return map?.invalidated === true;
}

/** Moves the end of a version to an earlier time. @param validUntil seconds since 1970 */
export function shortenShards(
  { ledger, sender }: RegistrarOnLedger,
  { fleetId, subject, version }: MapName,
  validUntil: number,
  graceSeconds: number,
): Promise<Receipt> {
  const values = [fleetId, subject, version, validUntil, graceSeconds] as const;
  const data = ledger.contracts.shards.interface.encodeFunctionData("shorten", [...values]);
  return sendRestriction(ledger, sender, { contract: "shards", data, action: "shorten the schedule" });
}

/** Ends a version now, without a grace period, unless it has ended already. */
export async function endShards(on: RegistrarOnLedger, name: MapName): Promise<void> {
  const { terms, invalidated } = await on.ledger.contracts.shards.mapOf(name.fleetId, name.subject, name.version);
  const now = await blockTime(on.ledger.endpoint);
  if (invalidated || terms.validUntil + terms.graceSeconds <= now) return;
  await shortenShards(on, name, Math.min(now, Number(terms.validUntil)), 0);
}

/** Returns the numbers of a fleet's versions before `version` that are active or in their grace period. */
export async function usableVersionsBefore(ledger: MeshLedger, fleetId: number, version: number): Promise<number[]> {
  const { projection } = await readMeshState(ledger, { contracts: ["shards"], parts: [ShardMapState] });
  const [maps, now] = [projection.stateOf(ShardMapState), await blockTime(ledger.endpoint)];
  return maps
    .versions(BigInt(fleetId), 0n)
    .filter((one) => one.map.version < version && !["ended", "invalidated"].includes(maps.statusAt(one, now)))
    .map(({ map }) => Number(map.version));
}

/** Denies shards to a scope's devices after `until`. Applies only to versions that started before that time. */
function limitScope(
  { ledger, sender }: RegistrarOnLedger,
  fleetId: number,
  scope: string,
  until: number,
): Promise<Receipt> {
  const data = ledger.contracts.shards.interface.encodeFunctionData("limitScope", [fleetId, scope, until]);
  return sendRestriction(ledger, sender, {
    contract: "shards",
    data,
    action: "limit a scope",
    isInForce: async ({ shards }) => (await shards.scopeLimit(fleetId, id(scope))) === BigInt(until),
  });
}

/** Denies shards to one device after `until`. Applies only to versions that started before that time. */
async function limitDevice({ ledger, sender }: RegistrarOnLedger, index: number, until: number): Promise<Receipt> {
  const batch = await batchOfDevice(ledger, index);
  const data = ledger.contracts.shards.interface.encodeFunctionData("limitDevice", [batch, index, until]);
  return sendRestriction(ledger, sender, {
    contract: "shards",
    data,
    action: "limit a device",
    isInForce: async ({ shards }) => (await shards.deviceLimit(batch.fleetId, index)) === BigInt(until),
  });
}

/**
 * Excludes a device or a scope after `seconds`, and returns the effective time. A limit does not apply to later
 * versions, so it is sent again if a daemon has started one in the meantime.
 */
export async function limitAfter(
  on: RegistrarOnLedger,
  target: { readonly device: number } | { readonly fleetId: number; readonly scope: string },
  seconds: number,
): Promise<number> {
  const { endpoint, contracts } = on.ledger;
  const fleetId = "device" in target ? (await batchOfDevice(on.ledger, target.device)).fleetId : target.fleetId;
  for (;;) {
    const until = (await blockTime(endpoint)) + seconds;
    await ("device" in target
      ? limitDevice(on, target.device, until)
      : limitScope(on, target.fleetId, target.scope, until));
    const { terms } = await contracts.shards.mapOf(fleetId, 0, await contracts.shards.latestVersion(fleetId, 0));
    if (terms.validFrom < until || terms.validFrom > (await blockTime(endpoint))) return until;
  }
}

/** Returns the scopes and device indexes that a version excludes, and a version that begins at `start` would not. */
export async function liftedLimits(
  ledger: MeshLedger,
  { fleetId, version }: Omit<MapName, "subject">,
  start: number,
): Promise<(string | bigint)[]> {
  const { projection } = await readMeshState(ledger, { contracts: ["shards"], parts: [ShardMapState] });
  const maps = projection.stateOf(ShardMapState);
  const present = maps.version(BigInt(fleetId), 0n, version);
  if (present === undefined) return [];
  return maps.limited().flatMap(([fleet, target]) => {
    const index = typeof target === "bigint" ? target : -1n;
    const isLifted =
      fleet === present.fleetId && maps.isLimited(present, index, (scope) => scope === target, start + 1);
    return isLifted ? [target] : [];
  });
}

/**
 * Repeats a version's limits for the next version, with a transaction for each, and returns when that has to begin.
 * A limit takes effect two seconds after a version's start at the earliest, so that start is then in the past.
 */
export async function carryLimits(on: RegistrarOnLedger, fleetId: number, version: number): Promise<number> {
  const now = await blockTime(on.ledger.endpoint);
  const lifted = await liftedLimits(on.ledger, { fleetId, version }, now);
  for (const target of lifted) {
    if (typeof target === "string") await limitScope(on, fleetId, target, now - 1);
    else await limitDevice(on, Number(target), now - 1);
  }
  return lifted.length === 0 ? now : now - 2;
}

/**
 * Adds a gateway-class device as a holder for its fleet: later versions store shards on it.
 * @param tlsPin SHA-256 of the SubjectPublicKeyInfo of its TLS key
 * @returns undefined if the ledger has this offer already
 * @throws SwarmkeepError `bad-endpoint`, `revoked`
 */
export async function offerHolder(
  { ledger, sender }: RegistrarOnLedger,
  index: number,
  tlsPin: Uint8Array,
  endpoint: string,
): Promise<Receipt | undefined> {
  parseEndpoint(endpoint);
  const batch = await batchOfDevice(ledger, index);
  await expectNotRevoked(ledger, [index], "keep shards");
  const before = await offerOf(ledger, batch.fleetId, index);
  if (before?.endpoint === endpoint && before.tlsPin === toHex0x(tlsPin)) return undefined;
  const values = [batch, index, toHex0x(tlsPin), endpoint] as const;
  const data = ledger.contracts.shards.interface.encodeFunctionData("addHolder", [...values]);
  return sender.send({ to: ledger.addresses.shards, data, action: "offer a holder" });
}

/** Removes a holder; versions that contain it are not changed. @returns undefined if the device is not a holder */
export async function withdrawHolder(
  { ledger, sender }: RegistrarOnLedger,
  index: number,
): Promise<Receipt | undefined> {
  const batch = await batchOfDevice(ledger, index);
  if ((await offerOf(ledger, batch.fleetId, index)) === undefined) return undefined;
  const data = ledger.contracts.shards.interface.encodeFunctionData("removeHolder", [batch, index]);
  return sender.send({ to: ledger.addresses.shards, data, action: "withdraw a holder" });
}

async function offerOf(ledger: MeshLedger, fleetId: bigint, index: number): Promise<OfferedHolder | undefined> {
  const { projection } = await readMeshState(ledger, { contracts: ["shards"], parts: [ShardMapState] });
  return projection
    .stateOf(ShardMapState)
    .offered(fleetId)
    .find((one) => one.index === BigInt(index));
}

/**
 * Invalidates the current and pending maps of a fleet's single devices, for another master or for joint shards.
 * They take precedence over the fleet's map, so they would keep these devices with the previous master.
 */
export async function invalidateDeviceMaps(on: RegistrarOnLedger, fleetId: number): Promise<void> {
  const { projection } = await readMeshState(on.ledger, { contracts: ["shards"], parts: [ShardMapState] });
  const [maps, now] = [projection.stateOf(ShardMapState), await blockTime(on.ledger.endpoint)];
  for (const one of maps.all()) {
    if (one.fleetId !== BigInt(fleetId) || one.subject === 0n) continue;
    if (["ended", "invalidated"].includes(maps.statusAt(one, now))) continue;
    await invalidateShards(on, { fleetId, subject: Number(one.subject), version: Number(one.map.version) });
  }
}
