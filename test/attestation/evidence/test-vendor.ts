/** A hardware vendor with its own root: keys and certificates as real vendors have them. */
import { type KeyObject, createHash, createPublicKey, generateKeyPairSync, sign } from "node:crypto";

import { DER, der, derBitString, derInteger, derOid, derSequence, derTime } from "../../../src/base/encoding/der.js";
import { distinguishedName, extension } from "../../../src/base/encoding/x509/x509.js";

export type VendorCurve = "P-256" | "P-384";
const SIGNATURE = {
  "P-256": { hash: "sha256", identifier: derSequence(derOid("1.2.840.10045.4.3.2")) },
  "P-384": { hash: "sha384", identifier: derSequence(derOid("1.2.840.10045.4.3.3")) },
} as const;
const VERSION_3 = der(DER.context(0), derInteger(Uint8Array.of(2)));

export interface Issued {
  readonly name: string;
  readonly curve: VendorCurve;
  readonly privateKey: KeyObject;
  /** x | y. */
  readonly point: Uint8Array;
  readonly certificate: Uint8Array;
}

export interface CertificateOptions {
  readonly isAuthority?: boolean;
  readonly pathLength?: number;
  readonly notBefore?: number;
  readonly notAfter?: number;
  readonly serial?: number;
  readonly extensions?: readonly Uint8Array[];
  /** Certifies this key again, instead of a new one. */
  readonly keyOf?: Issued;
}

export const FROM = Date.parse("2026-01-01") / 1_000;
/** No expiry (RFC 5280, section 4.1.2.5), since commands and daemons verify at the real time. */
const UNTIL = Date.parse("9999-12-31T23:59:59Z") / 1_000;
/** A time at which everything of the vendor is valid. */
export const NOW = Date.parse("2027-01-01") / 1_000;

export function signDer({ privateKey, curve }: Issued, message: Uint8Array): Uint8Array {
  return sign(SIGNATURE[curve].hash, message, privateKey);
}

/** r | s */
export function signRaw({ privateKey, curve }: Issued, message: Uint8Array): Uint8Array {
  return sign(SIGNATURE[curve].hash, message, { key: privateKey, dsaEncoding: "ieee-p1363" });
}

/** Creates a key and its certificate; without an issuer, a self-signed one. */
export function issue(name: string, curve: VendorCurve, issuer?: Issued, options: CertificateOptions = {}): Issued {
  const { isAuthority = false, pathLength, notBefore = FROM, notAfter = UNTIL, serial = 7, extensions = [] } = options;
  const { privateKey } = options.keyOf ?? generateKeyPairSync("ec", { namedCurve: curve });
  const info = createPublicKey(privateKey).export({ format: "der", type: "spki" });
  const own = { name, curve, privateKey, point: info.subarray(-2 * (curve === "P-256" ? 32 : 48)) };
  const signer = issuer ?? { ...own, certificate: new Uint8Array() };
  const limit = pathLength === undefined ? [] : [derInteger(Uint8Array.of(pathLength))];
  const constraints = derSequence(...(isAuthority ? [der(DER.boolean, Uint8Array.of(0xff)), ...limit] : []));
  const usage = isAuthority ? derBitString(Uint8Array.of(0x06), 1) : derBitString(Uint8Array.of(0x80), 7);
  const tbs = derSequence(
    VERSION_3,
    derInteger(Uint8Array.of(serial)),
    SIGNATURE[signer.curve].identifier,
    distinguishedName(signer.name),
    derSequence(derTime(notBefore), derTime(notAfter)),
    distinguishedName(name),
    info,
    der(
      DER.context(3),
      derSequence(
        extension(derOid("2.5.29.19"), true, constraints),
        extension(derOid("2.5.29.15"), true, usage),
        ...extensions,
      ),
    ),
  );
  const certificate = derSequence(tbs, SIGNATURE[signer.curve].identifier, derBitString(signDer(signer, tbs)));
  return { ...own, certificate };
}

export function revocationList(issuer: Issued, serials: readonly number[], until = UNTIL, from = FROM): Uint8Array {
  const entries = serials.map((serial) => derSequence(derInteger(Uint8Array.of(serial)), derTime(FROM)));
  const tbs = derSequence(
    derInteger(Uint8Array.of(1)),
    SIGNATURE[issuer.curve].identifier,
    distinguishedName(issuer.name),
    derTime(from),
    derTime(until),
    ...(entries.length === 0 ? [] : [derSequence(...entries)]),
  );
  return derSequence(tbs, SIGNATURE[issuer.curve].identifier, derBitString(signDer(issuer, tbs)));
}

export function rootsOf(root: Pick<Issued, "certificate">, name: string): ReadonlyMap<string, string> {
  return new Map([[createHash("sha256").update(root.certificate).digest("hex"), name]]);
}
