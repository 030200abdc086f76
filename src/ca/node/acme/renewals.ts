/**
 * Renewal information (RFC 9773): when clients should renew. Times are known for the certificates that this validator
 * issued since it started; a certificate of earlier group keys should be renewed now, whoever issued it.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { HttpError } from "../../../base/net/error-body.js";

const MAXIMUM_CERTIFICATES = 16_384;
const IDENTIFIER = /^([A-Za-z0-9_-]{27})\.([A-Za-z0-9_-]{1,28})$/;

export const isCertificateIdentifier = (text: string): boolean => IDENTIFIER.test(text);

export interface RenewalWindow {
  /** Seconds since 1970. */
  readonly start: number;
  readonly end: number;
}

export class Renewals {
  /** By serial, hexadecimal without leading zeros; the oldest first. */
  readonly #windows = new BoundedMap<string, RenewalWindow>(MAXIMUM_CERTIFICATES);

  /** @param certificate DER */
  remember(certificate: Uint8Array): void {
    const { serial, notBefore, notAfter } = decodeX509Certificate(certificate, "certificate");
    const lifetime = notAfter - notBefore;
    // The last third is for clients that were not available.
    const window = { start: notBefore + Math.floor(lifetime / 2), end: notBefore + Math.floor((2 * lifetime) / 3) };
    this.#windows.set(nameOf(serial), window);
  }

  /**
   * @param identifier key identifier of the authority and serial, in base64url
   * @param keyId that of the group keys in office @param now seconds since 1970
   * @throws HttpError `certificate-unknown` (404)
   */
  find(identifier: string, keyId: Uint8Array, now: number): RenewalWindow {
    const [, authority = "", serial = ""] = IDENTIFIER.exec(identifier) ?? [];
    if (authority !== "" && authority !== Buffer.from(keyId).toString("base64url"))
      return { start: now - 60, end: now };
    const window = this.#windows.get(nameOf(Buffer.from(serial, "base64url")));
    if (window !== undefined) return window;
    throw new HttpError("this validator has not issued such a certificate since it started", {
      status: 404,
      kind: "usage",
      code: "certificate-unknown",
      advice: "Renew it after half of its lifetime.",
    });
  }
}

const nameOf = (serial: Uint8Array): string => bytesToHex(serial).replace(/^0+/, "");
