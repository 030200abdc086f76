/** The name of a joint key. A member's partial signature on it is a shard, and must reach only the device. */
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { toBytes } from "../../../base/crypto/bytes.js";
import { TAG } from "../../../base/statements/tags.js";

/** Identifies one of a device's keys. Periods and turns are numbered from 0. */
export interface JointTurn {
  readonly version: number;
  readonly period: number;
  readonly turn: number;
}

export function jointName(meshId: Uint8Array, device: number, { version, period, turn }: JointTurn): Uint8Array {
  const numbers = [toBytes(device, 8), toBytes(version, 4), toBytes(period, 4), toBytes(turn, 2)];
  return concatBytes(utf8ToBytes(TAG.jointShard), meshId, ...numbers);
}
