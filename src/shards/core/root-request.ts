/**
 * A device's request to have its device root sealed to a key (docs/protocol/shards.md, section 9). Holders pass it on
 * to the registrar, and both verify it. The manifest key has to sign, since a certificate is weaker evidence: a
 * validator can obtain one for a device that has used EST. Only a device without a manifest key shows a certificate.
 */
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import type { CertifiedKey } from "../../base/encoding/certified-key.js";
import { type DeviceKey, coseKey, readCoseKey, verifyByDevice } from "../../base/encoding/cose-key.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import { bytes, nullable, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { MAXIMUM_X509_LENGTH } from "../../base/encoding/x509/x509-frame.js";
import { TAG } from "../../base/statements/tags.js";
import { checkFirstBootBatch } from "../../ca/core/first-boot-batch.js";
import { checkManifest } from "../../ca/core/manifest.js";
import { type Enrolment, enrolmentValue, readEnrolment } from "../../ca/core/request.js";
import { type X509Trust, verifyDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";

/** Number of requests that a holder keeps for one registrar. */
export const MAXIMUM_ROOT_REQUESTS = 4_096;

export interface RootRequest {
  readonly device: number;
  /** The version of the device's map, which dates the request. */
  readonly version: number;
  /** The key to which the root is sealed. */
  readonly recipient: DeviceKey;
  /** The device's proof in the manifest. A first-boot device has that of its batch's first placeholder. */
  readonly enrolment: Enrolment;
  /** The X.509 certificate of a first-boot device, in DER; null for other devices. */
  readonly certificate: Uint8Array | null;
  /** The signature on `rootRequestToSign`, 64 bytes. */
  readonly signature: Uint8Array;
}

export function rootRequestToSign(
  meshId: Uint8Array,
  { device, version, recipient }: Pick<RootRequest, "device" | "version" | "recipient">,
): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.rootRequest), meshId, encodeCbor([device, version, coseKey(recipient)]));
}

export function encodeRootRequest(request: RootRequest): Uint8Array {
  const { device, version, recipient, enrolment, certificate, signature } = request;
  return encodeCbor([device, version, coseKey(recipient), enrolmentValue(enrolment), certificate, signature]);
}

const readRequest = tuple<RootRequest>({
  device: uint(),
  version: uint(0xffff_ffff),
  recipient: readCoseKey,
  enrolment: readEnrolment,
  certificate: nullable(bytes(1, MAXIMUM_X509_LENGTH)),
  signature: bytes(64),
});

/** @throws Refusal `malformed` */
export function decodeRootRequest(encoded: Uint8Array): RootRequest {
  return readRequest(decodeCbor(encoded, "rootRequest", { maximumLength: 8_192, maximumDepth: 2 }), "rootRequest");
}

export interface RootRequestTrust {
  readonly meshId: Uint8Array;
  /** The fleet's batches on the ledger. */
  readonly batches: readonly { readonly manifestRoot: string; readonly base: bigint; readonly count: bigint }[];
  /** Undefined while there are no trustworthy group keys. */
  readonly committee: X509Trust | undefined;
  /** Seconds since 1970. */
  readonly now: number;
  readonly signatures: DeviceSignatures;
}

/** Verifies that a request comes from its device. @throws Refusal `not-listed`, `bad-signature`, and those of certificates */
export function checkRootRequest(request: RootRequest, trust: RootRequestTrust): void {
  const message = rootRequestToSign(trust.meshId, request);
  if (verifyByDevice(signerOf(request, trust), message, request.signature, trust.signatures)) return;
  throw new Refusal("bad-signature", `the request for a device root is not signed by device ${request.device}`);
}

function signerOf(
  { device, enrolment, certificate }: RootRequest,
  { batches, committee, now, signatures }: RootRequestTrust,
): CertifiedKey {
  const batch = batches.find(({ base, count }) => device >= base && device < base + count);
  if (batch === undefined) throw new Refusal("not-listed", `device ${device} is in no batch of this fleet`);
  const [base, count] = [Number(batch.base), Number(batch.count)];
  const proof = { root: fromHex0x(batch.manifestRoot), base, count, path: enrolment.path };
  if (certificate === null) {
    checkManifest({ ...enrolment, index: device }, proof);
    return enrolment.key;
  }
  checkFirstBootBatch(enrolment, proof);
  if (committee === undefined)
    throw new Refusal("generation-unknown", `no group keys can verify the certificate of device ${device}`);
  const { index, key } = verifyDeviceCertificate(certificate, committee, now, signatures);
  if (index === device) return key;
  throw new Refusal("not-listed", `the request of device ${device} contains the certificate of device ${index}`);
}
