/**
 * Renewal information (RFC 9773), and certificates that can be given out again (docs/protocol/acme.md, section 4).
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { subjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import { HttpError } from "../../base/net/error-body.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { refused } from "../../base/statements/errors.js";
import { type ServedHistory, earliestEnd } from "../../ca/core/company/company-history.js";
import { decodeServerCertificate } from "../../ca/core/x509/server-certificate.js";
import { encodeCertificateRecord } from "../core/records.js";
import { badRequest } from "./jws.js";
import { tooFew } from "./problems.js";
import { type Issued, certificateNamed, seriesOf } from "./records/certificate-store.js";
import type { AcmeRecords } from "./records/index.js";
import type { Subscriber } from "./subscriber.js";

export interface RenewalWindow {
  /** Seconds since 1970. */
  readonly start: number;
  readonly end: number;
}

export interface RenewalOptions {
  readonly records: AcmeRecords;
  /** Whether a certificate is revoked individually, regardless of its device's status. */
  readonly isRevoked: (serial: Uint8Array) => boolean;
  /** Returns the generation of the current group keys. */
  readonly generation: () => number | undefined;
  readonly company: () => ServedHistory | undefined;
}

export class Renewals {
  readonly #options: RenewalOptions;

  constructor(options: RenewalOptions) {
    this.#options = options;
  }

  /**
   * Replicates a new DER certificate to the members. @param order the client's signed order, if it names a predecessor
   */
  async announce(certificate: Uint8Array, order: Uint8Array | null): Promise<void> {
    const { certificates, sharing, checks } = this.#options.records;
    const fleetId = Number(checks.projection.batchOf(BigInt(decodeServerCertificate(certificate).index))?.fleetId);
    const issued = certificates.verified(encodeCertificateRecord({ fleetId, certificate, order }));
    if (issued === undefined) return;
    certificates.add(issued);
    await sharing.share(certificates, issued.id);
  }

  /**
   * Returns the suggested renewal window of a certificate.
   * @param identifier authority key identifier and serial, in base64url
   * @param keyId returns the key identifier of the issuer that would renew for a device, which may be unknown
   * @throws HttpError `bad-jws`, `certificate-unknown` (404); SwarmkeepError `too-few-validators`
   */
  async windowOf(identifier: string, keyId: (index: number | undefined) => Uint8Array): Promise<RenewalWindow> {
    const { certificates, sharing, checks } = this.#options.records;
    const { authority, id } = certificateNamed(identifier);
    const due = { start: checks.now - 60, end: checks.now };
    const isComplete =
      certificates.get(id) !== undefined || (await sharing.lookUp(certificates, id, "stranger"))?.isComplete;
    const issued = certificates.get(id);
    if (authority !== Buffer.from(keyId(issued?.index)).toString("base64url")) return due;
    if (issued !== undefined) return this.#isWithdrawn(issued) ? due : this.#window(issued);
    if (isComplete !== true) throw tooFew(undefined);
    throw new HttpError("the validators have no record of a valid certificate with this serial", {
      status: 404,
      kind: "usage",
      code: "certificate-unknown",
      advice: "Renew it after half of its lifetime.",
    });
  }

  /**
   * Checks the certificate that an order replaces (RFC 9773, section 5). One that validators do not know, as after its
   * expiry, passes.
   * @param isOrdered whether another order at this validator replaces it
   * @throws HttpError `bad-jws`, `already-replaced` (409); SwarmkeepError `not-its-certificate`
   */
  async expectReplaceable(
    identifier: unknown,
    { owns }: Subscriber,
    names: readonly string[],
    isOrdered: () => boolean,
  ): Promise<void> {
    const { certificates, sharing } = this.#options.records;
    const { id } = certificateNamed(identifier);
    await sharing.lookUp(certificates, id, "account");
    const issued = certificates.get(id);
    if (issued === undefined) return;
    if (!owns(issued)) {
      throw refused(
        "not-its-certificate",
        "another account has ordered the certificate to replace",
        "Order without `replaces`.",
      );
    }
    if (!issued.identifiers.some((name) => names.includes(name)))
      throw badRequest("the certificate to replace has none of the names");
    // A member can attach a withheld order to an earlier certificate for the same names.
    const isSuccessor = (one: Issued): boolean =>
      one.replaces === id && owns(one) && one.x509.notBefore >= issued.x509.notBefore;
    if (!isOrdered() && !certificates.named(id).some(isSuccessor)) return;
    throw new HttpError("another order replaces this certificate", {
      status: 409,
      kind: "usage",
      code: "already-replaced",
      advice: "Use the certificate of that order, or order without `replaces`.",
    });
  }

  /** Returns the certificates of an account for exactly these names that are not due for renewal, the newest first. */
  current({ firstKey, index }: Subscriber, names: readonly string[]): Issued[] {
    const { certificates, checks } = this.#options.records;
    return certificates
      .named(seriesOf(firstKey, names))
      .filter((one) => one.index === index && !this.#isWithdrawn(one) && checks.now < this.#window(one).start)
      .sort((a, b) => b.x509.notAfter - a.x509.notAfter);
  }

  /** Returns one of the `current` certificates for a key, DER. @param key SubjectPublicKeyInfo */
  currentFor(subscriber: Subscriber, names: readonly string[], key: Uint8Array): Uint8Array | undefined {
    return this.current(subscriber, names).find(({ x509 }) => equalBytes(subjectPublicKeyInfo(x509.key), key))?.x509
      .encoded;
  }

  /**
   * Suggests renewal between half and two thirds of the time for which a certificate works with its chain. The rest is a
   * reserve for clients that were offline.
   */
  #window({ x509: { notBefore, notAfter } }: Issued): RenewalWindow {
    const { served = [], unknownUntil = 0 } = this.#options.company() ?? {};
    // X.509 certificates are backdated.
    const issued = notBefore + CLOCK_SKEW_SECONDS;
    const chainEnd = issued <= unknownUntil ? unknownUntil : earliestEnd(served, issued);
    // A renewal gains nothing while the same chain is served, and ever shorter windows would use up the quota.
    const lifetime = (chainEnd === served[0]?.notAfter ? notAfter : Math.min(notAfter, chainEnd)) - notBefore;
    return {
      start: Math.min(notBefore + Math.floor(lifetime / 2), chainEnd - 60),
      end: Math.min(notBefore + Math.floor((2 * lifetime) / 3), chainEnd),
    };
  }

  #isWithdrawn({ x509, index, generation }: Issued): boolean {
    const { records, isRevoked } = this.#options;
    return (
      generation !== this.#options.generation() ||
      records.checks.projection.bitmap.lists(index) ||
      isRevoked(x509.serial)
    );
  }
}
