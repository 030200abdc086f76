/** Selects and proves the version of a shard map that is in force, and checks whether it excludes a device. */
import { fromHex0x } from "../../base/encoding/hex.js";
import { indexParameter } from "../../base/net/parameters.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { scopesOverlap } from "../../base/statements/scope.js";
import type { MeshContext, SigningStatus } from "../../committee/node/published.js";
import { excluded } from "../core/exclusion.js";
import { isJoint } from "../core/joint/settings.js";
import { servedVersion } from "../ledger/served-version.js";
import { type MapVersion, ShardMapState } from "../ledger/shard-map-state.js";
import type { MapProver } from "./map-prover.js";

export interface MapSigningOptions {
  readonly context: MeshContext;
  readonly signingStatus: SigningStatus;
  readonly nowSeconds: () => number;
}

export interface MapProofOptions extends MapSigningOptions {
  readonly maps: Pick<MapProver, "prove">;
}

export function isJointVersion({ holders }: MapVersion): boolean {
  return isJoint(fromHex0x(holders.slice(0, "0x00".length)));
}

/**
 * Returns a subject's current version; for a device without a map of its own, that of its fleet.
 * @throws SwarmkeepError `no-shard-map`
 */
export function currentVersion(options: MapSigningOptions, fleetId: number, subject: number): MapVersion {
  const current = newestServed(options, fleetId, subject) ?? newestServed(options, fleetId, 0);
  if (current !== undefined && (options.signingStatus.projection.office?.generation ?? 0n) > 0n) return current;
  throw new SwarmkeepError(`fleet ${fleetId} has no active shard map`, {
    kind: "refused",
    code: "no-shard-map",
    advice: `Ask its registrar to run \`swarmkeep shards generate --fleet ${fleetId}\`. For the fleet's first version, it should add --owner.`,
    details: { fleetId, subject },
  });
}

function newestServed(options: MapSigningOptions, fleetId: number, subject: number): MapVersion | undefined {
  const [shards, now] = [options.signingStatus.projection.stateOf(ShardMapState), options.nowSeconds()];
  return servedVersion(shards.versions(BigInt(fleetId), BigInt(subject)), now, (version) => ({
    ...version.map,
    status: shards.statusAt(version, now),
    isJoint: isJointVersion(version),
  }));
}

/** Returns a version's own end, or the start of the next version if that is earlier. */
export function endOf({ signingStatus }: MapSigningOptions, { fleetId, subject, map }: MapVersion): number {
  const next = signingStatus.projection.stateOf(ShardMapState).version(fleetId, subject, Number(map.version) + 1);
  return Math.min(Number(map.validUntil), next === undefined ? Infinity : Number(next.map.validFrom));
}

/** Proves a subject's versions from the ledger's state. @throws LedgerError `bad-proof`; those of `inOffice` */
export async function proveVersions(
  { signingStatus, maps }: MapProofOptions,
  fleetId: number,
  subject: number,
): Promise<void> {
  const { projection } = signingStatus.inOffice();
  const read = (): readonly MapVersion[] => [
    ...projection.stateOf(ShardMapState).versions(BigInt(fleetId), BigInt(subject)),
  ];
  let proven: readonly MapVersion[] = [];
  // Events may change the map while it is being proven, so repeat until the proof covers the latest state.
  for (let versions = read(); !isSame(versions, proven); versions = read()) {
    await maps.prove(versions, signingStatus.inOffice().finalised);
    proven = versions;
  }
}

function isSame(some: readonly MapVersion[], others: readonly MapVersion[]): boolean {
  return some.length === others.length && some.every((version, i) => version === others[i]);
}

/** @throws SwarmkeepError `revoked`, `on-hold` */
export function expectNotListed({ signingStatus }: MapSigningOptions, index: number): void {
  const { bitmap } = signingStatus.projection;
  if (!bitmap.lists(index)) return;
  throw excluded(index, bitmap.isRevoked(index) ? "revoked" : bitmap.isBarred(index) ? "held" : "unattested");
}

export interface AskingDevice {
  readonly index: number;
  readonly scope: string;
}

/**
 * Reads the index and scope that a device states in a query, unauthenticated. That is safe: they only decide whether it
 * is told that it is excluded, which is public on the ledger anyway.
 * @throws HttpError `bad-request`
 */
export function namedDevice(query: ReadonlyMap<string, string>): AskingDevice {
  return { index: indexParameter(query.get("device")), scope: query.get("scope") ?? "" };
}

/** @throws SwarmkeepError `map-limited` */
export function expectNotLimited(
  options: MapSigningOptions,
  version: MapVersion,
  { index, scope }: AskingDevice,
): void {
  const shards = options.signingStatus.projection.stateOf(ShardMapState);
  const covers = (limited: string): boolean => scopesOverlap(limited, scope);
  if (shards.isLimited(version, BigInt(index), covers, options.nowSeconds())) throw excluded(index, "limited");
}
