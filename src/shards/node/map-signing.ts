/**
 * Serves shard maps to devices, which do not read the ledger (docs/protocol/shards.md, section 5). Any validator
 * returns the current finalised version, and committee members also return a partial signature on it. A map's subject
 * is either a whole fleet or a single device.
 */
import { fromHex0x } from "../../base/encoding/hex.js";
import { decodeHolders, decodeShardMapPayload, shardMapPayload, shardMapToSign } from "../core/shard-map.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import type { MapVersion } from "../ledger/shard-map-state.js";
import type { PartialAnswer } from "../../committee/core/api.js";
import { JOINT_REFUSAL } from "../core/joint/messages.js";
import { SwarmkeepError, refused } from "../../base/statements/errors.js";
import {
  type AskingDevice,
  type MapProofOptions,
  type MapSigningOptions,
  currentVersion,
  endOf,
  expectNotLimited,
  expectNotListed,
  isJointVersion,
  namedDevice,
  proveVersions,
} from "./current-version.js";

/**
 * Returns the payload of a subject's current version; for a device without a map of its own, that of its fleet.
 * @throws SwarmkeepError `no-shard-map`, `joint-shards`
 */
export function currentMap(options: MapSigningOptions, fleetId: number, subject: number): Uint8Array {
  return payloadOf(options, currentVersion(options, fleetId, subject));
}

/**
 * Returns the map that a device asks for by its subject, index + 1, unless it is revoked or held.
 * @throws SwarmkeepError `revoked`, `on-hold`, and those of `currentMap`
 */
export function mapForSubject(options: MapSigningOptions, fleetId: number, subject: number): Uint8Array {
  if (subject > 0) expectNotListed(options, subject - 1);
  return currentMap(options, fleetId, subject);
}

/** Reads the query of a request for a signature. @throws HttpError `bad-request` */
export function askingDevice(query: ReadonlyMap<string, string>): AskingDevice | undefined {
  return query.has("device") ? namedDevice(query) : undefined;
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
  const { context, signingStatus } = options;
  const { fleetId, subject } = decodeShardMapPayload(payload);
  await proveVersions(options, fleetId, subject);
  const { signer } = signingStatus.inOffice();
  const current = currentVersion(options, fleetId, subject);
  // Check for an exclusion before comparing payloads. The device got the payload from one member. By falsifying it,
  // that member could otherwise make all others answer `map-differs`, and hide the exclusion from the device.
  if (device !== undefined) {
    expectNotListed(options, device.index);
    expectNotLimited(options, current, device);
  }
  if (!equalBytes(payload, payloadOf(options, current))) {
    throw new SwarmkeepError("this member has another current shard map", {
      kind: "refused",
      code: "map-differs",
      advice: "Fetch the map again from another member: one of the two has not read all blocks.",
      details: { fleetId, subject },
    });
  }
  return signer.partial(shardMapToSign(context.separators.anchor, payload));
}

function payloadOf(options: MapSigningOptions, version: MapVersion): Uint8Array {
  const { fleetId, subject, map, holders } = version;
  if (isJointVersion(version)) {
    throw refused(
      JOINT_REFUSAL.joint,
      `fleet ${fleetId} has joint shards, and this agent is too old for them`,
      "Install the current agent on the device, or on 32-bit ARM that of 0.6.0.",
      { fleetId, version: map.version },
    );
  }
  return shardMapPayload({
    generation: Number(options.signingStatus.projection.office?.generation),
    fleetId: Number(fleetId),
    // Use the map's own subject, not the requesting device's, so that all devices of a fleet get the same signed bytes.
    subject: Number(subject),
    version: Number(map.version),
    scheme: Number(map.scheme) as 1 | 2,
    threshold: Number(map.threshold),
    shards: Number(map.shards),
    replicas: Number(map.replicas),
    validFrom: Number(map.validFrom),
    validUntil: endOf(options, version),
    graceSeconds: Number(map.graceSeconds),
    rotationSeconds: Number(map.rotationSeconds),
    root: bytesOf(map.root),
    holders: decodeHolders(bytesOf(holders)),
  });
}

function bytesOf(hexadecimal: string): Uint8Array {
  return fromHex0x(hexadecimal);
}
