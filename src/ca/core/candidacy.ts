/**
 * A gateway's request for admission as a candidate for the committee (docs/protocol/certificates.md, section 4.2). It
 * contains the account that will stake and the gateway's certificate, and is signed by the certified key.
 */
import { COSE_ALG, COSE_TYP, DEVICE_CLASS, type DeviceAlgorithm } from "../../base/statements/cose.js";
import {
  type Certificate,
  type CertificateTrust,
  MAXIMUM_CERTIFICATE_LENGTH,
  verifyCertificate,
} from "./certificate.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type SignedObject, type Signer, decodeSignedObject, signObject } from "../../base/encoding/cose.js";
import { type DeviceKey, algorithmOf, isSignedByDevice } from "../../base/encoding/cose-key.js";
import { bytes, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { SignatureChecks } from "../../base/encoding/signatures.js";

const LIMITS: CborLimits = { maximumLength: 1_024, maximumDepth: 2 };

export interface Candidacy {
  /** Ledger account that submits the admission, stakes and registers, 20 bytes. */
  readonly account: Uint8Array;
  /** Expiry of the committee's signature, seconds since 1970. */
  readonly expiry: number;
  /** RFC 9266 `tls-exporter` of the connection, 32 bytes. */
  readonly channelBinding: Uint8Array;
  /** The gateway's certificate, encoded. */
  readonly certificate: Uint8Array;
}

const readCandidacy = tuple<Candidacy>({
  account: bytes(20),
  expiry: uint(),
  channelBinding: bytes(32),
  certificate: bytes(1, MAXIMUM_CERTIFICATE_LENGTH),
});

/**
 * Signs a device's request to admit an account as a validator candidate.
 * @example
 * ```ts
 * const candidacy = { account, expiry: now + 600, channelBinding: new Uint8Array(32), certificate: gateway };
 * const signed = await signCandidacy(candidacy, device, trust.externalAad);
 * verifyCandidacy(signed, trust, now, checks).device.deviceClass; // => 2
 * ```
 */
export function signCandidacy(
  { account, expiry, channelBinding, certificate }: Candidacy,
  signer: { readonly key: DeviceKey; readonly sign: Signer },
  externalAad: Uint8Array,
): Promise<Uint8Array> {
  const payload = encodeCbor([account, expiry, channelBinding, certificate]);
  return signObject({ typ: COSE_TYP.candidacy, algorithm: algorithmOf(signer.key) }, externalAad, payload, signer.sign);
}

/**
 * Decodes without verification. @throws Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * const candidacy = { account, expiry: now + 600, channelBinding: new Uint8Array(32), certificate: gateway };
 * decodeCandidacy(await signCandidacy(candidacy, device, trust.externalAad)).candidacy.account; // => account
 * ```
 */
export function decodeCandidacy(
  encoded: Uint8Array,
): SignedObject<DeviceAlgorithm> & { readonly candidacy: Candidacy } {
  const object = decodeSignedObject(encoded, "candidacy", COSE_TYP.candidacy, [COSE_ALG.eddsa, COSE_ALG.es256], LIMITS);
  return { ...object, candidacy: readCandidacy(decodeCbor(object.payload, "candidacy", LIMITS), "candidacy") };
}

/**
 * Verifies that the request comes from a gateway with a valid certificate. The caller has to check the channel binding,
 * that the device is not revoked, and that its grant allows another candidate.
 * @param now seconds since 1970, or undefined for the system's time
 * @throws Refusal, `wrong-class` if the device is not a gateway
 * @example
 * ```ts
 * const candidacy = { account, expiry: now + 600, channelBinding: new Uint8Array(32), certificate: gateway };
 * const signed = await signCandidacy(candidacy, device, trust.externalAad);
 * verifyCandidacy(signed, trust, now, checks).account; // => account
 * ```
 */
export function verifyCandidacy(
  encoded: Uint8Array,
  trust: CertificateTrust,
  now: number | undefined,
  checks: SignatureChecks,
): Candidacy & { readonly device: Certificate } {
  const signed = decodeCandidacy(encoded);
  const { candidacy } = signed;
  const device = verifyCertificate(candidacy.certificate, trust, now, checks);
  if (!isSignedByDevice(signed, device.key, trust.externalAad, checks.device))
    throw new Refusal("bad-signature", "the candidacy is not signed by the device in its certificate");
  if (device.deviceClass !== DEVICE_CLASS.gateway) {
    throw new Refusal(
      "wrong-class",
      `device ${device.index} has class ${device.deviceClass}, but a candidate must be a gateway, class ${DEVICE_CLASS.gateway}`,
    );
  }
  return { ...candidacy, device };
}
