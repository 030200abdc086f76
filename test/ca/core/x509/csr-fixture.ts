/** PKCS#10 requests, encoded with the DER writer of `src`. pkcs10.medium.test.ts compares them with requests by openssl. */
import { p256 } from "@noble/curves/nist.js";
import { bytesToNumberBE, numberToBytesBE } from "@noble/curves/utils.js";

import { DER, der, derBitString, derInteger, derOid, derSequence } from "../../../../src/base/encoding/der.js";
import { decodeCertificateRequest } from "../../../../src/ca/core/x509/pkcs10.js";
import {
  signatureAlgorithm,
  signatureBits,
  subjectPublicKeyInfo,
} from "../../../../src/base/encoding/public-key-info.js";
import { distinguishedName } from "../../../../src/base/encoding/x509/x509.js";
import { subjectAltName } from "../../../../src/base/encoding/x509/x509-extensions.js";
import type { Holder } from "../fixtures.js";
import { expectDeviceKey } from "../../../../src/base/encoding/certified-key.js";

/** @param names requested DNS names */
export function makeCsr(holder: Holder, version = 0, names: readonly string[] = []): Uint8Array {
  const wanted = derSequence(subjectAltName({ dns: names, ip: [], uri: [] }));
  const attribute = derSequence(derOid("1.2.840.113549.1.9.14"), der(DER.set, wanted));
  return signedCsr(holder, version, der(DER.context(0), ...(names.length === 0 ? [] : [attribute])));
}

/** A request without the field of attributes, as some embedded devices encode it. */
export function makeBareCsr(holder: Holder): Uint8Array {
  return signedCsr(holder, 0);
}

function signedCsr({ key, sign }: Holder, version: number, ...attributes: readonly Uint8Array[]): Uint8Array {
  const info = derSequence(
    derInteger(Uint8Array.of(version)),
    distinguishedName("device"),
    subjectPublicKeyInfo(key),
    ...attributes,
  );
  return derSequence(info, signatureAlgorithm(key.type), signatureBits(key.type, sign(info)));
}

/** The same request with the other valid P-256 signature, (r, n - s), which can be computed without the key. */
export function flipSignature(csr: Uint8Array): Uint8Array {
  const { key, signed, signature } = decodeCertificateRequest(csr);
  const s = numberToBytesBE(p256.Point.Fn.ORDER - bytesToNumberBE(signature.subarray(32)), 32);
  const pair = derSequence(derInteger(signature.subarray(0, 32)), derInteger(s));
  return derSequence(signed, signatureAlgorithm(expectDeviceKey(key).type), derBitString(pair));
}
