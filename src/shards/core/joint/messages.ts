/**
 * Bodies and error codes of the routes for joint shards (docs/protocol/http.md, section 1). A device wraps both of its
 * requests in a `SignedShardRequest`. The request for a certification is the entry's payload, and gets a `PartialAnswer`.
 */
import { type CborLimits, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, tuple, uint } from "../../../base/encoding/reader.js";
import { SHARD_PATH } from "../paths.js";
import type { JointTurn } from "./name.js";
import { U32 } from "./settings.js";

/** Members refuse a map with a shorter period. */
export const MINIMUM_PERIOD_SECONDS = 10;

/** Codes with which a member refuses, besides those of `excluded`. One member's refusal proves nothing. */
export const JOINT_REFUSAL = {
  /** On the routes for a registrar's maps: the fleet has joint shards. */
  joint: "joint-shards",
  /** The device's current map is one that its registrar generated. */
  notJoint: "not-joint",
  /** The fleet has no map, or its newest has ended or was invalidated. */
  noMap: "no-shard-map",
  /** The map's settings are malformed, do not match its root, or have too short a period. */
  badSettings: "joint-settings",
  /** The request's version, period or claims are not this member's current ones. */
  differs: "map-differs",
  /** The turn is beyond the fleet's limit. */
  turnsSpent: "turns-spent",
  /** This member has certified another root for the turn. */
  turnTaken: "turn-taken",
} as const;

const LIMITS: CborLimits = { maximumLength: 128, maximumDepth: 1 };

/** Returns the path at which a member answers with `JointTerms`. */
export function jointTermsPath(fleetId: number, device: number, scope: string): string {
  return `${SHARD_PATH.jointTerms}/${fleetId}?device=${device}&scope=${encodeURIComponent(scope)}`;
}

/** The query parameter with the number of a device's request for a certification. */
export const REQUEST_NUMBER = "number";

const readRequest = tuple<JointTurn>({ version: uint(U32), period: uint(U32), turn: uint(0xffff) });

export function encodeJointShardRequest({ version, period, turn }: JointTurn): Uint8Array {
  return encodeCbor([version, period, turn]);
}

/** @throws Refusal `malformed` */
export function decodeJointShardRequest(encoded: Uint8Array): JointTurn {
  return readRequest(decodeCbor(encoded, "jointShardRequest", LIMITS), "jointShardRequest");
}

/** A member's partial signature on a `jointName`. It has no evidence, since nobody else may see it. */
export interface JointShard {
  readonly seat: number;
  /** 96 bytes. */
  readonly partial: Uint8Array;
}

const readShard = tuple<JointShard>({ seat: uint(0xff), partial: bytes(96) });

export function encodeJointShard({ seat, partial }: JointShard): Uint8Array {
  return encodeCbor([seat, partial]);
}

/** @throws Refusal `malformed` */
export function decodeJointShard(encoded: Uint8Array): JointShard {
  return readShard(decodeCbor(encoded, "jointShard", LIMITS), "jointShard");
}
