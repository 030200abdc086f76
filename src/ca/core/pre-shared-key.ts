/**
 * Joining by pre-shared key (docs/protocol/certificates.md, section 3). Device and factory know the complete key; each
 * validator gets a key derived from it, which secures its channel with the device but cannot enrol one.
 */
import { hkdf } from "@noble/hashes/hkdf.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { SwarmkeepError } from "../../base/statements/errors.js";
import { TAG } from "../../base/statements/tags.js";

/** Bytes of a pre-shared key. */
export const PRE_SHARED_KEY_LENGTH = 32;

/** Returns the key of the TLS channel between the device and the validator with this account (20 bytes). 32 bytes. */
export function validatorPreSharedKey(preSharedKey: Uint8Array, meshId: Uint8Array, account: Uint8Array): Uint8Array {
  return hkdf(sha256, preSharedKey, meshId, concatBytes(utf8ToBytes(TAG.preSharedKey), account), 32);
}

/**
 * Returns the key of the DTLS channel between the device and the CoAP gateway with this name
 * (docs/protocol/constrained-devices.md, section 1): 128 bits as 32 hexadecimal characters, since clients such as
 * coap-client take a key only as text.
 */
export function gatewayPreSharedKey(preSharedKey: Uint8Array, meshId: Uint8Array, gateway: string): Uint8Array {
  const info = utf8ToBytes(`${TAG.gatewayPreSharedKey}${gateway}`);
  return utf8ToBytes(bytesToHex(hkdf(sha256, preSharedKey, meshId, info, 16)));
}

/** Returns the name of a CoAP gateway if it is valid. @throws SwarmkeepError `bad-name` */
export function checkedGatewayName(name: string): string {
  if (/^[a-z0-9][a-z0-9.-]{0,63}$/.test(name)) return name;
  throw new SwarmkeepError(`${JSON.stringify(name.slice(0, 80))} is not a valid name for a gateway`, {
    kind: "usage",
    code: "bad-name",
    advice: "Use 1 to 64 lower-case letters, digits, dots and hyphens.",
  });
}

/** Returns the Ed25519 seed (RFC 8032) of a device that has only a pre-shared key. 32 bytes. */
export function preSharedIdentitySeed(preSharedKey: Uint8Array): Uint8Array {
  return hkdf(sha256, preSharedKey, undefined, utf8ToBytes(TAG.manifestKey), 32);
}

function identityPrefix(meshId: Uint8Array): string {
  return `swarmkeep/${bytesToHex(meshId.subarray(0, 8))}/`;
}

/** Returns the TLS identity with which a device offers its key (RFC 8446, section 4.2.11). */
export function preSharedKeyIdentity(meshId: Uint8Array, index: number): string {
  return `${identityPrefix(meshId)}${index}`;
}

/** Returns the device index in an identity of this mesh, or undefined for others. */
export function indexOfIdentity(meshId: Uint8Array, identity: string): number | undefined {
  const prefix = identityPrefix(meshId);
  const digits = identity.slice(prefix.length);
  return identity.startsWith(prefix) && /^(0|[1-9][0-9]{0,14})$/.test(digits) ? Number(digits) : undefined;
}
