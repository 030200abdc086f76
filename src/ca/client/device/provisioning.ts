/**
 * The provisioning file, which the factory delivers beside the device's key: the mesh of the device, and its position in the manifest
 * that the registrar registered on the ledger. It contains no secret, but the salt should not be published. Format:
 *
 * {
 *   "format": "swarmkeep-device/1",
 *   "meshId": "<32 bytes>", "chainId": "31337", "anchor": "0x<20 bytes>",      the mesh (docs/protocol.md, section 3)
 *   "rootFingerprint": "<32 bytes>",                SHA-256 of the root certificate's DER, the trust anchor
 *   "validators": ["host:port", ...],               sources of the first trust bundle; may be empty
 *   "periodSeconds": 86400,                         certificatePeriodSeconds of the genesis document
 *   "lifetimeSeconds": 86400,                       requested lifetime: at most the fleet's maximumLifetime
 *   "scope": "geo:u33d",                            requested scope: within one of the fleet's
 *   "joinMethod": "identity-key",                   or "pre-shared-key" or "csr"
 *   "fleetId": 1, "batch": 0,                       the batch on the ledger (fleet 0 until it is registered) ...
 *   "manifestRoot": "<32 bytes>", "base": 256, "count": 1000,
 *   "index": 300, "salt": "<32 bytes>", "class": 0, ... and the device's leaf in it (section 3.5)
 *   "keyType": "ed25519",                           or "p256"
 *   "publicKey": "<32 bytes, or 33 compressed>",
 *   "path": ["<32 bytes>", ...]                     siblings, bottom-up
 * }
 *
 * Bytes are hexadecimal, with or without `0x`.
 */
import { bytesToHex, concatBytes } from "@noble/hashes/utils.js";

import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { toHex0x } from "../../../base/encoding/hex.js";
import { JsonFields } from "../../../base/encoding/json-fields.js";
import { checkManifest } from "../../core/manifest.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { Enrolment } from "../../core/request.js";
import { JOIN_METHOD, KEY_TYPE } from "../../../base/statements/cose.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { parseJsonObject } from "../../../base/statements/json.js";
import { isScope } from "../../../base/statements/scope.js";
import { decodeText, wholeNumber } from "../../../base/statements/text.js";

export const PROVISIONING_FORMAT = "swarmkeep-device/1";
/** Maximum length of the file in bytes. */
export const MAXIMUM_PROVISIONING_LENGTH = 16_384;

/** Join methods by their names in the file; bits are those of a fleet's policy. */
export const JOIN_METHOD_BITS = {
  "identity-key": JOIN_METHOD.identityKey,
  "pre-shared-key": JOIN_METHOD.preSharedKey,
  csr: JOIN_METHOD.csr,
} as const;
export type JoinMethod = keyof typeof JOIN_METHOD_BITS;

export const KEY_TYPE_NAMES = { ed25519: KEY_TYPE.ed25519, p256: KEY_TYPE.p256 } as const;
export type KeyTypeName = keyof typeof KEY_TYPE_NAMES;

export interface Provisioning {
  readonly meshId: Uint8Array;
  readonly chainId: bigint;
  readonly anchor: Uint8Array;
  readonly rootFingerprint: Uint8Array;
  readonly validators: readonly string[];
  readonly periodSeconds: number;
  readonly lifetimeSeconds: number;
  readonly scope: string;
  readonly joinMethod: JoinMethod;
  /** The device's index in the mesh. */
  readonly index: number;
  /** Batch, leaf and path, as in an enrolment request. */
  readonly enrolment: Enrolment;
}

/**
 * Formats the content of the file.
 * @example
 * ```ts
 * decodeProvisioning(encodeProvisioning(provisioning), "provisioning.json").index; // => 257
 * ```
 */
export function encodeProvisioning(provisioning: Provisioning): string {
  const { enrolment } = provisioning;
  const path = Array.from({ length: enrolment.path.length / 32 }, (_, i) =>
    bytesToHex(enrolment.path.subarray(32 * i, 32 * (i + 1))),
  );
  const file = {
    format: PROVISIONING_FORMAT,
    meshId: bytesToHex(provisioning.meshId),
    chainId: provisioning.chainId.toString(),
    anchor: toHex0x(provisioning.anchor),
    rootFingerprint: bytesToHex(provisioning.rootFingerprint),
    validators: provisioning.validators,
    periodSeconds: provisioning.periodSeconds,
    lifetimeSeconds: provisioning.lifetimeSeconds,
    scope: provisioning.scope,
    joinMethod: provisioning.joinMethod,
    fleetId: enrolment.fleetId,
    batch: enrolment.batch,
    manifestRoot: bytesToHex(enrolment.root),
    base: enrolment.base,
    count: enrolment.count,
    index: provisioning.index,
    salt: bytesToHex(enrolment.salt),
    class: enrolment.deviceClass,
    keyType: keyTypeName(enrolment.key),
    publicKey: bytesToHex(enrolment.key.bytes),
    path,
  };
  return `${JSON.stringify(file, undefined, 2)}\n`;
}

/**
 * `ed25519` or `p256`.
 * @example
 * ```ts
 * keyTypeName(provisioning.enrolment.key); // => "ed25519"
 * ```
 */
export function keyTypeName(key: DeviceKey): KeyTypeName {
  return key.type === KEY_TYPE.ed25519 ? "ed25519" : "p256";
}

/**
 * Parses the content of `file`, and checks that its manifest path leads to its manifest root.
 * @throws SwarmkeepError `bad-provisioning` with file and field
 * @example
 * ```ts
 * decodeProvisioning("{}", "provisioning.json"); // throws "bad-provisioning"
 * ```
 */
export function decodeProvisioning(content: Uint8Array | string, file: string): Provisioning {
  const fields = new JsonFields({ fields: parse(content, file) }, ({ name, wanted, found }) =>
    badProvisioning(file, name, `must be ${wanted}, not ${found}`),
  );
  const keyType = fields.oneOf("keyType", Object.keys(KEY_TYPE_NAMES) as KeyTypeName[]);
  const enrolment: Enrolment = {
    fleetId: fields.integer("fleetId"),
    batch: fields.integer("batch"),
    root: fields.bytes("manifestRoot", 32),
    base: fields.integer("base"),
    count: fields.integer("count"),
    salt: fields.bytes("salt", 32),
    key: { type: KEY_TYPE_NAMES[keyType], bytes: fields.bytes("publicKey", keyType === "ed25519" ? 32 : 33) },
    deviceClass: fields.integer("class", 0xff),
    path: concatBytes(...fields.texts("path", 53).map((_, i) => fields.bytes(`path.${i}`, 32))),
  };
  const provisioning: Provisioning = {
    meshId: fields.bytes("meshId", 32),
    chainId: fields.read("chainId", "a number in decimal digits", wholeNumber),
    anchor: fields.bytes("anchor", 20),
    rootFingerprint: fields.bytes("rootFingerprint", 32),
    validators: fields.texts("validators", 64),
    periodSeconds: fields.integer("periodSeconds", 0xffff_ffff, 1),
    lifetimeSeconds: fields.integer("lifetimeSeconds", 0xffff_ffff, 1),
    scope: fields.text("scope", "a scope such as `geo:u33d` or `grp:plant/line-2`", isScope),
    joinMethod: fields.oneOf("joinMethod", Object.keys(JOIN_METHOD_BITS) as JoinMethod[]),
    index: fields.integer("index"),
    enrolment,
  };
  try {
    checkManifest({ ...enrolment, index: provisioning.index }, enrolment);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    throw badProvisioning(file, "path", error.message);
  }
  return provisioning;
}

function parse(content: Uint8Array | string, file: string): Readonly<Record<string, unknown>> {
  const text = typeof content === "string" ? content : decodeText(content);
  const { fields } = parseJsonObject(text, (problem) => badProvisioning(file, "format", problem));
  if (fields["format"] !== PROVISIONING_FORMAT) {
    const found = JSON.stringify(fields["format"]) ?? "nothing";
    throw badProvisioning(file, "format", `must be "${PROVISIONING_FORMAT}", not ${found.slice(0, 80)}`);
  }
  return fields;
}

function badProvisioning(file: string, field: string, problem: string): SwarmkeepError {
  return new SwarmkeepError(`${file} is not a valid provisioning file: ${field}: ${problem}`, {
    kind: "usage",
    code: "bad-provisioning",
    advice: "Use the unmodified file from `fleet provision`.",
    details: { file, field },
  });
}
