/** The servers' certificates that this validator knows, until they expire. They serve renewals only, so the oldest give way to new ones. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { addressText } from "../../../../base/encoding/ip-address.js";
import { SUBJECT_ALT_NAME, readAlternativeNames } from "../../../../base/encoding/x509/x509-extensions.js";
import { refused } from "../../../../base/statements/errors.js";
import { decodeAcmeAccount } from "../../../core/acme/acme.js";
import { RECORD_KIND, decodeCertificateRecord } from "../../../core/acme/records.js";
import { type ServerCertificate, decodeServerCertificate } from "../../../core/acme/server-certificate.js";
import { checkSignedBySwarm } from "../../../core/x509/x509-authority.js";
import { accountIn, badRequest, isSignedBy, jwsIn, payloadOf } from "../jws.js";
import type { GrantChecks } from "../grants.js";
import type { AccountBook } from "./account-book.js";
import { type Held, type Room, Shelf, digestOf } from "./shelf.js";

const IDENTIFIER = /^([A-Za-z0-9_-]{1,86})\.([A-Za-z0-9_-]{1,28})$/;

/** Reads the identifier of a certificate (RFC 9773, section 4.1). @returns `authority` in base64url, and the identifier of its record */
export function certificateNamed(identifier: unknown): { readonly authority: string; readonly id: string } {
  const [, authority, serial] = IDENTIFIER.exec(typeof identifier === "string" ? identifier : "") ?? [];
  if (authority !== undefined && serial !== undefined) return { authority, id: idOf(Buffer.from(serial, "base64url")) };
  throw badRequest(
    "a certificate is identified by the key identifier of its authority, a dot and its serial, in base64url",
  );
}

const idOf = (serial: Uint8Array): string => digestOf(bytesToHex(serial).replace(/^0+/, ""));

/** The name under which the certificates of an account for the same names are found. @param names ascending */
export const seriesOf = (firstKey: Uint8Array, names: readonly string[]): string =>
  digestOf([bytesToHex(firstKey), ...names].join(" "));

export interface Issued extends Held, Pick<ServerCertificate, "x509" | "generation" | "account"> {
  /** Ascending. */
  readonly identifiers: readonly string[];
  /** Identifier of the record of its predecessor. */
  readonly replaces: string | undefined;
}

export interface CertificateChecks extends GrantChecks {
  readonly book: Pick<AccountBook, "at">;
  /** The Ed25519 group key in office. */
  readonly groupKey: Uint8Array | undefined;
}

export class CertificateBook extends Shelf<Issued> {
  readonly kind = RECORD_KIND.certificate;
  readonly #checks: () => CertificateChecks;

  constructor(folder: string, checks: () => CertificateChecks, room?: Room) {
    super(folder, room);
    this.#checks = checks;
  }

  /** Holds a new certificate in the place of those that expire first, if its device or fleet has no room. */
  add(issued: Issued): void {
    const { now } = this.#checks();
    if (issued.x509.notAfter < now) return;
    for (const { id, x509 } of this.ofFleet(issued.fleetId)) if (x509.notAfter < now) this.remove(id);
    this.put(issued);
    for (let excess = this.excess(issued); excess !== undefined; excess = this.excess(issued)) {
      const sharing = this.ofFleet(issued.fleetId).filter(
        ({ index }) => excess.whose === "fleet" || index === issued.index,
      );
      const first = sharing.reduce((a, b) => (b.x509.notAfter < a.x509.notAfter ? b : a));
      this.remove(first.id);
      if (first === issued) return;
    }
  }

  /** Forgets expired certificates, and those of other group keys, which no new member could verify. */
  keepOnly(generation: number): void {
    const { now } = this.#checks();
    for (const one of this.all()) if (one.x509.notAfter < now || one.generation !== generation) this.remove(one.id);
  }

  protected hasEnded(record: Issued | Uint8Array): boolean {
    const { x509 } = record instanceof Uint8Array ? this.read(record, true) : record;
    return x509.notAfter < this.#checks().now;
  }

  protected settle(own: Issued | undefined, reports: readonly Issued[]): void {
    const best = reports.find(({ replaces }) => replaces !== undefined) ?? reports[0];
    if (best !== undefined && (own === undefined || (own.replaces === undefined && best.replaces !== undefined)))
      this.add(best);
  }

  protected read(encoded: Uint8Array, isOwn: boolean): Issued {
    const { fleetId, certificate, order } = decodeCertificateRecord(encoded);
    const { x509, generation, index, account } = decodeServerCertificate(certificate);
    const jws = order === null ? undefined : jwsIn(order);
    if (!isOwn) {
      const { groupKey = new Uint8Array(32), signatures, projection, book } = this.#checks();
      checkSignedBySwarm(x509, groupKey, signatures, "certificate");
      if (projection.batchOf(BigInt(index))?.fleetId !== BigInt(fleetId)) {
        throw refused(
          "unknown-device",
          `device ${index} does not belong to fleet ${fleetId}`,
          "Register the batch first.",
        );
      }
      if (jws !== undefined) {
        const url = accountIn(jws.header["kid"]);
        const { key: first } = decodeAcmeAccount(url);
        const isOwners =
          digestOf(first) === bytesToHex(account) &&
          (book.at(url)?.keys ?? [first]).some((key) => isSignedBy(key, jws));
        if (!isOwners) throw badRequest("the order is not signed by the account of the certificate");
      }
    }
    const replaces = jws && certificateNamed(payloadOf(jws)["replaces"]).id;
    const { dns, ip } = readAlternativeNames(
      x509.extensions.get(bytesToHex(SUBJECT_ALT_NAME)) ?? new Uint8Array(),
      "names",
    );
    const [id, identifiers] = [idOf(x509.serial), [...dns, ...ip.map(addressText)].sort()];
    const names = [id, seriesOf(account, identifiers), ...(replaces === undefined ? [] : [replaces])];
    return {
      id,
      names,
      fleetId,
      index,
      encoded,
      digest: digestOf(encoded),
      x509,
      generation,
      account,
      identifiers,
      replaces,
    };
  }
}
