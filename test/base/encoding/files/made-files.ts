/** Certificates and CRLs of other CAs, and the forms in which their software exports them. */
import { DER, der, derInteger, derOid, derSequence } from "../../../../src/base/encoding/der.js";
import { pem } from "../../../../src/base/encoding/pem.js";
import {
  type TbsFields,
  caExtensions,
  decodeX509Certificate,
  distinguishedName,
  encodeTbsCertificate,
  encodeX509Certificate,
  keyIdentifier,
} from "../../../../src/base/encoding/x509/x509.js";
import { createRootCrl } from "../../../../src/ca/core/roots/root-crl.js";
import { NOW, p256Holder, seed } from "../../../ca/core/fixtures.js";

/** Each name has its own key and serial. @param pathLength makes it a CA */
export async function certified(
  name: string,
  by: string,
  pathLength?: number,
  changes: Partial<TbsFields> = {},
): Promise<Uint8Array> {
  const [key, signer] = [changes.key ?? p256Holder(name).key, p256Holder(by)];
  const tbs = encodeTbsCertificate({
    serial: seed(name).slice(0, 8),
    issuer: distinguishedName(by),
    subject: distinguishedName(name),
    notBefore: 1_000,
    notAfter: 2 * NOW,
    key,
    issuerKeyType: signer.key.type,
    extensions: caExtensions(key, pathLength ?? 0, keyIdentifier(signer.key)).slice(pathLength === undefined ? 2 : 0),
    ...changes,
  });
  return encodeX509Certificate(tbs, signer.key.type, await signer.sign(tbs));
}

export const EXPIRED = { notAfter: 2_000 };

export async function crlOf(by: string, ...names: string[]): Promise<Uint8Array> {
  const entries = names.map((name) => ({ serial: seed(name).slice(0, 8), revoked: NOW, reason: "replaced" as const }));
  const issuer = decodeX509Certificate(await certified(by, by, 0), "issuer");
  return (
    await createRootCrl({ number: 1, thisUpdate: NOW, nextUpdate: 2 * NOW, entries }, issuer, p256Holder(by).sign)
  ).encoded;
}

export const joined = (...parts: readonly (Uint8Array | string)[]): Uint8Array =>
  new Uint8Array(Buffer.concat(parts.map((part) => Buffer.from(part))));
export const blocks = (all: readonly Uint8Array[], label = "CERTIFICATE"): string =>
  all.map((one) => pem(label, one)).join("");
const indefinite: typeof der = (tag, ...content) => joined(Uint8Array.of(tag, 0x80), ...content, "\0\0");

export function pkcs7(certificates: readonly Uint8Array[], crls: readonly Uint8Array[] = [], wrap = der): Uint8Array {
  const start = [derInteger(Uint8Array.of(1)), der(DER.set), wrap(DER.sequence, derOid("1.2.840.113549.1.7.1"))];
  const sets = [wrap(DER.context(0), ...certificates), wrap(DER.context(1), ...crls), der(DER.set)];
  return wrap(
    DER.sequence,
    derOid("1.2.840.113549.1.7.2"),
    wrap(DER.context(0), wrap(DER.sequence, ...start, ...sets)),
  );
}

export function formsOf(certificates: readonly Uint8Array[], crls: readonly Uint8Array[] = []): [string, Uint8Array][] {
  const packed = pkcs7(certificates, crls);
  const settings = derSequence(derSequence(derOid("1.3.6.1.5.5.7.3.1")));
  return Object.entries({
    PEM: `\ufeffsubject=Zähler 0\n${blocks(certificates)}\n# lists\n${blocks(crls, "X509 CRL")}`,
    "older labels": blocks(crls, "CRL") + blocks(certificates, "X509 CERTIFICATE"),
    "trust settings":
      blocks(
        certificates.map((one) => joined(one, settings)),
        "TRUSTED CERTIFICATE",
      ) + blocks(crls, "X509 CRL"),
    DER: joined(...certificates, ...crls),
    "padded DER": joined(...certificates, ...crls, new Uint8Array(9).fill(0xff)),
    "PKCS#7": packed,
    BER: pkcs7(certificates, crls, indefinite),
    ...Object.fromEntries(["PKCS7", "CMS", "PKCS #7 SIGNED DATA"].map((label) => [label, pem(label, packed)])),
    "AD CS": Buffer.from(`\ufeff${pem("CERTIFICATE", packed).replaceAll("\n", "\r\n")}`, "utf16le"),
    base64: Buffer.from(packed).toString("base64"),
    "wrapped base64": pem("CMS", packed).replace(/^-.*\n/gm, ""),
  }).map(([form, content]) => [form, joined(content)]);
}
