/** A version of joint shards as members report it, and the periods into which it is cut for a device. */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { bytesToNumberBE, toBytes } from "../../../base/crypto/bytes.js";
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, tuple, uint } from "../../../base/encoding/reader.js";
import { TAG } from "../../../base/statements/tags.js";
import { type JointSettings, U32, decodeJointSettings, encodeJointSettings, positive } from "./settings.js";

export interface JointTerms {
  readonly generation: number;
  readonly fleetId: number;
  readonly version: number;
  /** Seconds since 1970. */
  readonly validFrom: number;
  /** The version's own end, or the start of the next one if earlier. */
  readonly validUntil: number;
  readonly periodSeconds: number;
  /** Time after a period's end for which a device that reaches no quorum keeps its key. */
  readonly keepSeconds: number;
  readonly settings: JointSettings;
}

const readTerms = tuple<JointTerms>({
  generation: uint(),
  fleetId: uint(),
  version: uint(U32),
  validFrom: uint(),
  validUntil: uint(),
  periodSeconds: positive(U32),
  keepSeconds: uint(U32),
  settings: (value, field) => decodeJointSettings(bytes(1, 64)(value, field)),
});

export function encodeJointTerms(terms: JointTerms): Uint8Array {
  const { generation, fleetId, version, validFrom, validUntil, periodSeconds, keepSeconds } = terms;
  const settings = encodeJointSettings(terms.settings);
  return encodeCbor([generation, fleetId, version, validFrom, validUntil, periodSeconds, keepSeconds, settings]);
}

/** @throws Refusal `malformed` */
export function decodeJointTerms(encoded: Uint8Array): JointTerms {
  return readTerms(decodeCbor(encoded, "jointTerms", { maximumLength: 128, maximumDepth: 1 }), "jointTerms");
}

export type JointSchedule = Pick<JointTerms, "validFrom" | "validUntil" | "periodSeconds">;

/** Each device's period 0 is shorter by its own offset, so that a fleet's requests spread over the whole period. */
function originOf({ validFrom, periodSeconds }: JointSchedule, device: number): number {
  const hash = sha256(concatBytes(utf8ToBytes(TAG.jointOffset), toBytes(device, 8)));
  return validFrom - Number(bytesToNumberBE(hash) % BigInt(periodSeconds));
}

/** Returns a device's period at a time: the first one before the version begins, and the last one after its end. */
export function periodAt(schedule: JointSchedule, device: number, time: number): number {
  const within = Math.max(schedule.validFrom, Math.min(time, schedule.validUntil - 1));
  return Math.floor((within - originOf(schedule, device)) / schedule.periodSeconds);
}

/** Returns the first second of a device's period, and the first second after it. */
export function periodTimes(schedule: JointSchedule, device: number, period: number): { from: number; until: number } {
  const start = originOf(schedule, device) + period * schedule.periodSeconds;
  return {
    from: Math.max(start, schedule.validFrom),
    until: Math.min(start + schedule.periodSeconds, schedule.validUntil),
  };
}
