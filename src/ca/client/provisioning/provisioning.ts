/**
 * The provisioning file, which the factory delivers beside the device's key: the mesh of the device, and its position
 * in the manifest that the registrar registered on the ledger. It contains no secret, but the salt should not be
 * published. Format:
 *
 * {
 *   "format": "swarmkeep-device/1",
 *   "meshId": "<32 bytes>", "chainId": "31337", "anchor": "0x<20 bytes>",      the mesh (docs/protocol/ledger.md,
 * section 1)
 *   "rootFingerprint": "<32 bytes>",                SHA-256 of the root certificate's DER, the trust anchor
 *   "laterRoot": "<32 bytes>",                      the same for the root in force, if the first was replaced
 *   "registry": "0x<20 bytes>", "revocationList": "0x<20 bytes>",      the mesh's first contracts of these names
 *   "groupKeys": { "generation": 2, "bls": "<48 bytes>", "ed25519": "<32 bytes>",      the keys in office, and
 *     "former": { "bls": ..., "ed25519": ..., "since": 1800000000 } },                 any that signed them
 *   "validators": ["host:port", ...],               sources of the first trust bundle; may be empty
 *   "periodSeconds": 86400,                         certificatePeriodSeconds of the genesis document
 *   "lifetimeSeconds": 86400,                       requested lifetime: at most the fleet's maximumLifetime
 *   "scope": "geo:u33d",                            requested scope: within one of the fleet's
 *   "joinMethod": "identity-key",                   or "pre-shared-key" or "csr"
 *   "firstBoot": true,                              only in the folder of a device that has made its own key
 *   "fleetId": 1, "batch": 0,                       the batch on the ledger (fleet 0 until it is registered) ...
 *   "manifestRoot": "<32 bytes>", "base": 256, "count": 1000,
 *   "index": 300, "salt": "<32 bytes>", "class": 0, ... and the device's leaf in it (docs/protocol/ledger.md)
 *   "keyType": "ed25519",                           or "p256"
 *   "publicKey": "<32 bytes, or 33 compressed>",
 *   "path": ["<32 bytes>", ...]                     siblings, bottom-up }
 *
 * Bytes are hexadecimal, with or without `0x`.
 */
import { bytesToHex, concatBytes } from "@noble/hashes/utils.js";

import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { toHex0x } from "../../../base/encoding/hex.js";
import * as v from "../../../base/encoding/schema.js";
import { checkManifest } from "../../core/manifest.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { Enrolment } from "../../core/request.js";
import { JOIN_METHOD, KEY_TYPE } from "../../../base/statements/cose.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { isScope } from "../../../base/statements/scope.js";
import { wholeNumber } from "../../../base/statements/text.js";
import { DELIVERED_TRUST, formatDeliveredTrust } from "./delivered-trust-json.js";
import type { DeliveredTrust } from "./delivered-trust.js";

/** Role of a device's folder in `folder.json`. */
export const DEVICE_ROLE = "device";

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

export interface Provisioning extends DeliveredTrust {
  readonly meshId: Uint8Array;
  readonly chainId: bigint;
  readonly anchor: Uint8Array;
  readonly rootFingerprint: Uint8Array;
  /** A second pinned fingerprint, if the root key was replaced before provisioning. */
  readonly laterRoot?: Uint8Array | undefined;
  readonly validators: readonly string[];
  readonly periodSeconds: number;
  readonly lifetimeSeconds: number;
  readonly scope: string;
  readonly joinMethod: JoinMethod;
  /** Set if the device has made `enrolment.key` itself, so that the manifest does not have it. */
  readonly firstBoot?: boolean;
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
    laterRoot: provisioning.laterRoot && bytesToHex(provisioning.laterRoot),
    ...formatDeliveredTrust(provisioning),
    validators: provisioning.validators,
    periodSeconds: provisioning.periodSeconds,
    lifetimeSeconds: provisioning.lifetimeSeconds,
    scope: provisioning.scope,
    joinMethod: provisioning.joinMethod,
    firstBoot: provisioning.firstBoot,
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

const FIELDS = v.object({
  format: v.literal(PROVISIONING_FORMAT),
  keyType: v.oneOf(Object.keys(KEY_TYPE_NAMES) as KeyTypeName[]),
  ...v.each(["fleetId", "batch", "base", "count", "index"], v.integer()),
  ...v.each(["manifestRoot", "salt", "meshId", "rootFingerprint"], v.bytes(32)),
  publicKey: v.bytes(),
  class: v.integer(0xff),
  path: v.list(v.bytes(32), 53),
  chainId: v.converted("a number in decimal digits", wholeNumber),
  anchor: v.bytes(20),
  laterRoot: v.optional(v.bytes(32)),
  ...DELIVERED_TRUST,
  validators: v.converted("a list of at most 64 texts", (list) => v.tryRead(v.list(v.string(), 64), list)),
  ...v.each(["periodSeconds", "lifetimeSeconds"], v.integer(0xffff_ffff, 1)),
  scope: v.text("a scope such as `geo:u33d` or `grp:plant/line-2`", isScope),
  joinMethod: v.oneOf(Object.keys(JOIN_METHOD_BITS) as JoinMethod[]),
  firstBoot: v.optional(v.unknown()),
});
const KEY_BYTES = { ed25519: 32, p256: 33 };
const PROVISIONING = v.pipe(
  FIELDS,
  v.forward(
    v.check(
      ({ keyType, publicKey }) => publicKey.length === KEY_BYTES[keyType],
      ({ input }) => `${KEY_BYTES[input.keyType]} bytes in hexadecimal digits`,
    ),
    ["publicKey"],
  ),
);

/**
 * Parses the content of `file`, and checks that its manifest path leads to its manifest root.
 * @throws SwarmkeepError `bad-provisioning` with file and field
 * @example
 * ```ts
 * decodeProvisioning("{}", "provisioning.json"); // throws "bad-provisioning"
 * ```
 */
export function decodeProvisioning(content: Uint8Array | string, file: string): Provisioning {
  const fields = v.readEdited(PROVISIONING, content, (problem, wrong) => {
    if (wrong === undefined) return badProvisioning(file, "format", problem);
    // Report a list item as `path.3` instead of `path[3]`, since programs that read the error expect that form.
    return badProvisioning(file, wrong.name.replace(/\[(\d+)\]/, ".$1"), `must be ${wrong.wanted}, not ${wrong.found}`);
  });
  const {
    fleetId,
    batch,
    manifestRoot,
    base,
    count,
    salt,
    keyType,
    publicKey,
    class: deviceClass,
    path,
    ...rest
  } = fields;
  const key = { type: KEY_TYPE_NAMES[keyType], bytes: publicKey };
  const enrolment: Enrolment = {
    fleetId,
    batch,
    root: manifestRoot,
    base,
    count,
    salt,
    key,
    deviceClass,
    path: concatBytes(...path),
  };
  const { format: _format, firstBoot, ...facts } = rest;
  const provisioning: Provisioning = { ...facts, enrolment };
  if (firstBoot === true) return { ...provisioning, firstBoot: true };
  try {
    checkManifest({ ...enrolment, index: provisioning.index }, enrolment);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    throw badProvisioning(file, "path", error.message);
  }
  return provisioning;
}

function badProvisioning(file: string, field: string, problem: string): SwarmkeepError {
  return new SwarmkeepError(`${file} is not a valid provisioning file: ${field}: ${problem}`, {
    kind: "usage",
    code: "bad-provisioning",
    advice: "Use the unmodified file from `fleet provision`.",
    details: { file, field },
  });
}
