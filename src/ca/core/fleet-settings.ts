/**
 * The signed record of a fleet's settings (docs/protocol/profiles.md, section 2). The registrar requests it, and the
 * committee signs it, so it stays valid when the fleet gets another registrar. A later setting is a further key of its map.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, map, nullable, optional, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { statementDigest } from "../../base/statements/eip712.js";
import {
  type CertificateProfile,
  MAXIMUM_PROFILE_LENGTH,
  PROFILES,
  decodeProfile,
  encodeProfile,
  isSameProfile,
} from "./profiles/profile.js";
import type { Precedence } from "./replication.js";

export interface FleetSettings {
  readonly profile: CertificateProfile;
}

/** Apply to a fleet without a record. */
export const DEFAULT_SETTINGS: FleetSettings = { profile: PROFILES.peer };

const MAXIMUM_SETTINGS_LENGTH = 8_192;
export const MAXIMUM_SETTINGS_RECORD_LENGTH = MAXIMUM_SETTINGS_LENGTH + 256;
/** Members sign a request, and accept the upload of its record, for this many seconds after it was issued. */
export const SETTINGS_FRESH_SECONDS = 600;

const KEY = { profile: 1 } as const;
const readSettings = map({ profile: optional(KEY.profile, bytes(1, MAXIMUM_PROFILE_LENGTH)) });

/** Leaves out each setting that has its default, so that a version without that setting can apply the others. */
export function encodeFleetSettings({ profile }: FleetSettings): Uint8Array {
  const entries = isSameProfile(profile, PROFILES.peer) ? [] : [[KEY.profile, encodeProfile(profile)] as const];
  return encodeCbor(new Map(entries));
}

/** @throws Refusal `malformed`, also for a setting of a later version */
export function decodeFleetSettings(encoded: Uint8Array): FleetSettings {
  const limits = { maximumLength: MAXIMUM_SETTINGS_LENGTH, maximumDepth: 4 };
  const { profile } = readSettings(decodeCbor(encoded, "fleetSettings", limits), "fleetSettings");
  const settings = { profile: profile === undefined ? DEFAULT_SETTINGS.profile : decodeProfile(profile) };
  if (equalBytes(encodeFleetSettings(settings), encoded)) return settings;
  throw malformed("fleetSettings", "has a setting with its default");
}

export interface IssuedSettings {
  readonly fleetId: number;
  /** That of the fleet's first batch, since a restored ledger can give the fleet's number to another fleet. */
  readonly manifestRoot: Uint8Array;
  /** Seconds since 1970, by the registrar's clock. */
  readonly issued: number;
  /** The result of `encodeFleetSettings`. Members store and replicate these bytes even if they cannot decode them. */
  readonly settings: Uint8Array;
}

export interface SettingsRequest extends IssuedSettings {
  /** The registrar's signature over the statement FleetSettings, 65 bytes. */
  readonly signature: Uint8Array;
}

export interface SettingsRecord extends IssuedSettings {
  /** The signature of the request, 65 bytes. */
  readonly registrarSignature: Uint8Array;
  /** The generation of the group key that has signed. */
  readonly generation: number;
  /** The committee's signature over the same statement, 96 bytes. */
  readonly signature: Uint8Array;
}

const LIMITS: CborLimits = { maximumLength: MAXIMUM_SETTINGS_RECORD_LENGTH, maximumDepth: 1 };
const ISSUED = {
  fleetId: uint(),
  manifestRoot: bytes(32),
  issued: uint(),
  settings: bytes(1, MAXIMUM_SETTINGS_LENGTH),
};
const readRequest = tuple<SettingsRequest>({ ...ISSUED, signature: bytes(65) });
const readRecord = tuple<SettingsRecord>({
  ...ISSUED,
  registrarSignature: bytes(65),
  generation: uint(),
  signature: bytes(96),
});

/** @param separator the EIP-712 domain separator of the mesh's first FleetRegistry */
export function settingsDigest(separator: Uint8Array, issuedSettings: IssuedSettings): Uint8Array {
  const { fleetId, manifestRoot, issued, settings } = issuedSettings;
  const settingsHash = keccak_256(settings);
  return statementDigest(separator, "FleetSettings", { fleetId, manifestRoot, settingsHash, issued });
}

/** Orders a fleet's records. The content orders two of the same second, so that all members keep the same one. */
export function settingsPrecedence({ issued, settings }: Pick<IssuedSettings, "issued" | "settings">): Precedence {
  return [
    issued,
    keccak_256(settings)
      .slice(0, 6)
      .reduce((sum, byte) => sum * 0x100 + byte, 0),
  ];
}

export function encodeSettingsRequest(request: SettingsRequest): Uint8Array {
  const { fleetId, manifestRoot, issued, settings, signature } = request;
  return encodeCbor([fleetId, manifestRoot, issued, settings, signature]);
}

/** @throws Refusal `malformed` */
export function decodeSettingsRequest(encoded: Uint8Array): SettingsRequest {
  return readRequest(decodeCbor(encoded, "settingsRequest", LIMITS), "settingsRequest");
}

export function encodeSettingsRecord(record: SettingsRecord): Uint8Array {
  const { fleetId, manifestRoot, issued, settings, registrarSignature, generation, signature } = record;
  return encodeCbor([fleetId, manifestRoot, issued, settings, registrarSignature, generation, signature]);
}

/** @throws Refusal `malformed` */
export function decodeSettingsRecord(encoded: Uint8Array): SettingsRecord {
  return readRecord(decodeCbor(encoded, "settingsRecord", LIMITS), "settingsRecord");
}

/** Decodes a member's answer about a fleet: its record, which is not verified, or null. @throws Refusal `malformed` */
export function decodeSettingsAnswer(encoded: Uint8Array): SettingsRecord | null {
  return nullable(readRecord)(decodeCbor(encoded, "settingsAnswer", LIMITS), "settingsAnswer");
}
