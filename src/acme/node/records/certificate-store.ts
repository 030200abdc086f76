/**
 * Stores ACME server certificates until they expire. They are needed only for renewals, so the oldest are evicted when
 * storage is full.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { addressText } from "../../../base/encoding/ip-address.js";
import { SUBJECT_ALT_NAME, readAlternativeNames } from "../../../base/encoding/x509/x509-extensions.js";
import { type ErasingOptions, erasureTime } from "../../../base/runtime/witnessed-time.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { agreedByMoreThan } from "../../../base/statements/quorum.js";
import { decodeAcmeAccount } from "../../core/acme.js";
import { RECORD_KIND, decodeCertificateRecord, encodeCertificateRecord } from "../../core/records.js";
import { type ServerCertificate, decodeServerCertificate } from "../../../ca/core/x509/server-certificate.js";
import { checkSignedBySwarm } from "../../../ca/core/x509/x509-authority.js";
import { namesOf } from "../identifiers.js";
import { type Jws, accountIn, badRequest, canonicalJws, isSignedBy, jwsIn, payloadOf } from "../jws.js";
import type { GrantChecks } from "../grants.js";
import type { AccountStore } from "./account-store.js";
import { type Held, type Room, type Votes, AcmeRecordStore, digestOf } from "./record-store.js";

const IDENTIFIER = /^([A-Za-z0-9_-]{1,86})\.([A-Za-z0-9_-]{1,28})$/;

/**
 * Reads the identifier of a certificate (RFC 9773, section 4.1).
 * @returns `authority` in base64url, and the identifier of its record
 */
export function certificateNamed(identifier: unknown): { readonly authority: string; readonly id: string } {
  const [, authority, serial] = IDENTIFIER.exec(typeof identifier === "string" ? identifier : "") ?? [];
  if (authority !== undefined && serial !== undefined) return { authority, id: idOf(Buffer.from(serial, "base64url")) };
  throw badRequest(
    "a certificate is identified by the key identifier of its authority, a dot and its serial, in base64url",
  );
}

const idOf = (serial: Uint8Array): string => digestOf(bytesToHex(serial).replace(/^0+/, ""));

/** Returns the lookup name shared by an account's certificates for one set of names. @param names sorted */
export const seriesOf = (firstKey: Uint8Array, names: readonly string[]): string =>
  digestOf([bytesToHex(firstKey), ...names].join(" "));

export interface Issued extends Held, Pick<ServerCertificate, "x509" | "generation" | "account"> {
  /** The certificate's DNS names and IP addresses, sorted. */
  readonly identifiers: readonly string[];
  /** Record ID of the certificate that this one replaces. */
  readonly replaces: string | undefined;
}

export interface CertificateChecks extends ErasingOptions, GrantChecks {
  readonly book: Pick<AccountStore, "at">;
  /** The Ed25519 group key in office. */
  readonly groupKey: Uint8Array | undefined;
}

export class AcmeCertificateStore extends AcmeRecordStore<Issued> {
  readonly kind = RECORD_KIND.certificate;
  readonly #checks: () => CertificateChecks;

  constructor(folder: string, checks: () => CertificateChecks, room?: Room) {
    super(folder, room);
    this.#checks = checks;
  }

  /** Stores a certificate. If its device or fleet is over the limit, evicts the certificates that expire first. */
  add(issued: Issued): void {
    if (this.hasEnded(issued)) return;
    const now = this.#erasureTime();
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
    const now = this.#erasureTime();
    for (const one of this.all()) if (one.x509.notAfter < now || one.generation !== generation) this.remove(one.id);
  }

  #erasureTime(): number {
    const checks = this.#checks();
    return erasureTime(checks, checks.now);
  }

  protected hasEnded(record: Issued | Uint8Array): boolean {
    const { x509 } = record instanceof Uint8Array ? this.read(record, true) : record;
    return x509.notAfter < this.#checks().now;
  }

  /**
   * The committee's signature does not cover the order, so one member can attach or remove it. A stored record gains an
   * order only from more than f reports, and never loses it.
   */
  protected mergeReports(own: Issued | undefined, reports: readonly Issued[], { f }: Votes): void {
    const confirmed = agreedByMoreThan(f, reports, ({ replaces }) => replaces);
    const candidates = own === undefined && confirmed.length === 0 ? reports : confirmed;
    const best = candidates.find(({ replaces }) => replaces !== undefined) ?? candidates[0];
    if (best !== undefined && (own === undefined || (own.replaces === undefined && best.replaces !== undefined)))
      this.add(best);
  }

  protected read(record: Uint8Array, isOwn: boolean): Issued {
    const { fleetId, certificate, order } = decodeCertificateRecord(record);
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
    const { dns, ip } = readAlternativeNames(
      x509.extensions.get(bytesToHex(SUBJECT_ALT_NAME)) ?? new Uint8Array(),
      "names",
    );
    const [id, identifiers] = [idOf(x509.serial), [...dns, ...ip.map(addressText)].sort()];
    const replaces = jws && replacedBy(jws, id, identifiers);
    const kept = jws === undefined || replaces === undefined ? null : canonicalJws(jws);
    const encoded = encodeCertificateRecord({ fleetId, certificate, order: kept });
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

/**
 * Returns the record ID of the certificate that an order replaces.
 * @returns undefined if the order cannot have led to the certificate with this ID and these names
 */
function replacedBy(order: Jws, id: string, identifiers: readonly string[]): string | undefined {
  try {
    const payload = payloadOf(order);
    const replaced = certificateNamed(payload["replaces"]).id;
    return replaced !== id && namesOf(payload["identifiers"]).join() === identifiers.join() ? replaced : undefined;
  } catch (error) {
    if (error instanceof SwarmkeepError) return undefined;
    throw error;
  }
}
