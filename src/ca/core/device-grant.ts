/**
 * A device's permission for one client to use keys in its name (docs/protocol/custody.md, section 11). It replaces the
 * TLS handshake for a device whose key cannot leave its token or TPM.
 */
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { concatBytes } from "../../base/crypto/bytes.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { verifyByDevice } from "../../base/encoding/cose-key.js";
import { bytes, tuple, uint } from "../../base/encoding/reader.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { TAG } from "../../base/statements/tags.js";

export interface DeviceGrant {
  /** Seconds since 1970. */
  readonly until: number;
  /** The device's X.509 certificate, DER. */
  readonly certificate: Uint8Array;
  /** The signature of the certificate's key over `deviceGrantToSign`. */
  readonly signature: Uint8Array;
}

/** Name of the grant in a device's folder of TLS files. */
export const DEVICE_GRANT_FILE = "custody.grant";
/** The lifetime that a device gives a grant, and the longest that custodians accept, which allows for clock skew. */
export const DEVICE_GRANT_SECONDS = { standard: 7 * 86_400, maximum: 8 * 86_400 } as const;
export const LATEST_END = 253_402_300_799;
export const CERTIFICATE_BYTES = 4_096;
export const DEVICE_GRANT_BYTES = CERTIFICATE_BYTES + 80;

const readGrant = tuple<DeviceGrant>({
  until: uint(LATEST_END),
  certificate: bytes(1, CERTIFICATE_BYTES),
  signature: bytes(64),
});

export function encodeDeviceGrant({ until, certificate, signature }: DeviceGrant): Uint8Array {
  return encodeCbor([until, certificate, signature]);
}

/** @throws Refusal `malformed` */
export function decodeDeviceGrant(encoded: Uint8Array): DeviceGrant {
  return readGrant(decodeCbor(encoded, "grant", { maximumLength: DEVICE_GRANT_BYTES, maximumDepth: 1 }), "grant");
}

/** @param client pin of the client's key */
export function deviceGrantToSign(
  client: Uint8Array,
  { until, certificate }: Omit<DeviceGrant, "signature">,
): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.custodyDeviceGrant), encodeCbor([client, until, certificate]));
}

/**
 * Whether the certificate's key has signed the grant for this client. Checks neither the certificate nor the end.
 * @throws Refusal for a certificate that cannot be read
 */
export function isGrantedTo(client: Uint8Array, grant: DeviceGrant, signatures: DeviceSignatures): boolean {
  const { key } = decodeX509Certificate(grant.certificate, "grant");
  return verifyByDevice(key, deviceGrantToSign(client, grant), grant.signature, signatures);
}
