/** Decoders of a former CA's files (see test/fuzz-target.ts). */
import { DER, der, derSequence } from "../../../src/base/encoding/der.js";
import { parseSinglePem } from "../../../src/base/encoding/pem.js";
import { decodeFormerCertificate } from "../../../src/fleet/former-ca/certificate.js";
import { decodeFormerCrl } from "../../../src/fleet/former-ca/crl.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";
import { MadeCa, extension } from "./made-ca.js";

export function formerCaTargets(): FuzzTarget[] {
  const ca = new MadeCa();
  ca.issue("stolen", { reason: 1 });
  const point = derSequence(der(DER.context(0), der(DER.context(0), der(0x86, Uint8Array.of(97)))));
  const crl = ca.crl({ extensions: [extension("2.5.29.28", point, true)] });
  return [
    fuzzTarget("decodeFormerCertificate", [parseSinglePem(ca.certificate, "CERTIFICATE")], decodeFormerCertificate),
    fuzzTarget("decodeFormerCrl", [parseSinglePem(crl, "X509 CRL")], decodeFormerCrl),
  ];
}
