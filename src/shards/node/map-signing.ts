/**
 * Serves shard maps to devices, which do not read the ledger (docs/protocol/shards.md, section 5). Any validator
 * returns the current finalised version, and committee members also return a partial signature on it. A map's subject
 * is either a whole fleet or a single device.
 */
import { fromHex0x } from "../../base/encoding/hex.js";
import {
  type ShardMapTerms,
  decodeHolders,
  decodeShardMapPayload,
  shardMapPayload,
  shardMapToSign,
} from "../core/shard-map.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { type MapVersion, SERVED, ShardMapState } from "../ledger/shard-map-state.js";
import { indexParameter } from "../../base/net/parameters.js";
import type { PartialAnswer } from "../../committee/core/api.js";
import { excluded } from "../core/exclusion.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { scopesOverlap } from "../../base/statements/scope.js";
import type { MapProver } from "./map-prover.js";
import type { MeshContext, SigningStatus } from "../../committee/node/published.js";

export interface MapSigningOptions {
  readonly context: MeshContext;
  readonly signingStatus: SigningStatus;
  readonly nowSeconds: () => number;
}

/**
 * Returns the payload of a subject's current version; for a device without a map of its own, that of its fleet. @throws
 * SwarmkeepError `no-shard-map`
 */
export function currentMap(
  { signingStatus, nowSeconds }: MapSigningOptions,
  fleetId: number,
  subject: number,
): Uint8Array {
  const { office } = signingStatus.projection;
  const shards = signingStatus.projection.stateOf(ShardMapState);
  const newest = (of: bigint): MapVersion | undefined =>
    shards.versions(BigInt(fleetId), of).findLast((version) => SERVED.has(shards.statusAt(version, nowSeconds())));
  const current = newest(BigInt(subject)) ?? newest(0n);
  const generation = Number(office?.generation ?? 0n);
  if (current !== undefined && generation > 0) return payloadOf(signingStatus, current, generation);
  throw new SwarmkeepError(`fleet ${fleetId} has no active shard map`, {
    kind: "refused",
    code: "no-shard-map",
    advice: "Ask its registrar to generate the shards (`swarmkeep shards generate`).",
    details: { fleetId, subject },
  });
}

/**
 * Returns the map that a device asks for by its subject, index + 1, unless it is revoked or held.
 * @throws SwarmkeepError `revoked`, `on-hold`, `no-shard-map`
 */
export function mapForSubject(options: MapSigningOptions, fleetId: number, subject: number): Uint8Array {
  if (subject > 0) expectNotListed(options, subject - 1);
  return currentMap(options, fleetId, subject);
}

function expectNotListed({ signingStatus }: MapSigningOptions, index: number): void {
  const { bitmap } = signingStatus.projection;
  if (!bitmap.lists(index)) return;
  throw excluded(index, bitmap.isRevoked(index) ? "revoked" : bitmap.isBarred(index) ? "held" : "unattested");
}

/**
 * The index and scope that a device states in its request, unauthenticated. That is safe: they only decide whether it
 * is told that it is excluded, which is public on the ledger anyway.
 */
export interface AskingDevice {
  readonly index: number;
  readonly scope: string;
}

/** Reads the query of a request for a signature. @throws HttpError `bad-request` */
export function askingDevice(query: ReadonlyMap<string, string>): AskingDevice | undefined {
  if (!query.has("device")) return undefined;
  return { index: indexParameter(query.get("device")), scope: query.get("scope") ?? "" };
}

/**
 * Checks that the device is not revoked, held, or excluded from this version.
 * @throws SwarmkeepError `revoked`, `on-hold`, `map-limited`
 */
function expectIncluded(options: MapSigningOptions, terms: ShardMapTerms, { index, scope }: AskingDevice): void {
  expectNotListed(options, index);
  const shards = options.signingStatus.projection.stateOf(ShardMapState);
  const version = shards.version(BigInt(terms.fleetId), BigInt(terms.subject), terms.version);
  const covers = (limited: string): boolean => scopesOverlap(limited, scope);
  if (version !== undefined && shards.isLimited(version, BigInt(index), covers, options.nowSeconds())) {
    throw excluded(index, "limited");
  }
}

export interface MapProofOptions extends MapSigningOptions {
  readonly maps: Pick<MapProver, "prove">;
}

/**
 * Returns this member's part of the committee's signature, if the payload equals that of `currentMap` and is proven
 * from the state.
 * @throws SwarmkeepError `map-differs`, `no-shard-map`, `revoked`, `on-hold`, `map-limited`, and those of
 *   `SigningStatus.inOffice`; LedgerError `bad-proof`
 */
export async function signMap(
  options: MapProofOptions,
  payload: Uint8Array,
  device?: AskingDevice,
): Promise<PartialAnswer> {
  const { context, signingStatus, maps } = options;
  const { fleetId, subject } = decodeShardMapPayload(payload);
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
  const { signer } = signingStatus.inOffice();
  const current = currentMap(options, fleetId, subject);
  // Check for an exclusion before comparing payloads. The device got the payload from one member. By falsifying it,
  // that member could otherwise make all others answer `map-differs`, and hide the exclusion from the device.
  if (device !== undefined) expectIncluded(options, decodeShardMapPayload(current), device);
  if (!equalBytes(payload, current)) {
    throw new SwarmkeepError("this member has another current shard map", {
      kind: "refused",
      code: "map-differs",
      advice: "Fetch the map again from another member: one of the two has not read all blocks.",
      details: { fleetId, subject },
    });
  }
  return signer.partial(shardMapToSign(context.separators.anchor, payload));
}

function isSame(some: readonly MapVersion[], others: readonly MapVersion[]): boolean {
  return some.length === others.length && some.every((version, i) => version === others[i]);
}

function payloadOf({ projection }: SigningStatus, version: MapVersion, generation: number): Uint8Array {
  const { fleetId, subject, map, holders } = version;
  const next = projection.stateOf(ShardMapState).version(fleetId, subject, Number(map.version) + 1);
  return shardMapPayload({
    generation,
    fleetId: Number(fleetId),
    // Use the map's own subject, not the requesting device's, so that all devices of a fleet get the same signed bytes.
    subject: Number(subject),
    version: Number(map.version),
    scheme: Number(map.scheme) as 1 | 2,
    threshold: Number(map.threshold),
    shards: Number(map.shards),
    replicas: Number(map.replicas),
    validFrom: Number(map.validFrom),
    validUntil: Math.min(Number(map.validUntil), next === undefined ? Infinity : Number(next.map.validFrom)),
    graceSeconds: Number(map.graceSeconds),
    rotationSeconds: Number(map.rotationSeconds),
    root: bytesOf(map.root),
    holders: decodeHolders(bytesOf(holders)),
  });
}

function bytesOf(hexadecimal: string): Uint8Array {
  return fromHex0x(hexadecimal);
}
