/**
 * The certificates and CRLs of a fleet's former CA. Any CRL can keep a device out, but only a current and complete one,
 * signed by a CA in good standing, can admit it. So an unusable entry need not stop the others.
 */
import type { KeyObject } from "node:crypto";

import { MAXIMUM_FILE_ENTRIES, readCertificateFile } from "../../base/encoding/files/certificate-file.js";
import { readingObject } from "../../base/encoding/files/der-objects.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { describeName } from "../../base/encoding/x509/x509-directory-names.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { when } from "../../base/statements/time.js";
import { type FormerCertificate, decodeFormerCertificate, issuerName, publicKeyOf } from "./certificate.js";
import { type FormerCrl, REASON, decodeFormerCrl, isCompromise, isInScope, isSignedBy, stalenessOf } from "./crl.js";

/** Size limit of all files, which has room for about a million revoked certificates. */
export const MAXIMUM_FORMER_CA_BYTES = 64 << 20;
const UNSIGNED = "a CRL that none of the given CAs has signed with SHA-2 or Ed25519";

/** A file with certificates or CRLs, in PEM, DER or PKCS#7. */
export interface FormerCaFile {
  /** Its name in messages. */
  readonly path: string;
  readonly content: Uint8Array | string;
}

type Placed<Value> = Value & { readonly place: string };
type Authority = Placed<FormerCertificate> & { readonly key: KeyObject };
type KnownCrl = Placed<FormerCrl> & {
  readonly signers: readonly Authority[];
  /** Why it is unverified or not current. */
  readonly doubt: string | undefined;
};

export interface Standing {
  /** Whether one of the given CAs has signed the certificate. */
  readonly isSigned: boolean;
  /** Those of its signers that are neither expired nor revoked. A renewed CA has several certificates. */
  readonly issuers: readonly Authority[];
  /** The reasons of its entries in CRLs; empty if it is not revoked. */
  readonly reasons: readonly number[];
  /** Whether signatures prove that its key was revoked as compromised. */
  readonly isProvenCompromised: boolean;
}

/** Whether a CRL is verified and current, and its CA has issued it no earlier than another. */
const follows = ({ doubt, signers, number = 0n }: KnownCrl, other: KnownCrl): boolean =>
  doubt === undefined && signers[0] === other.signers[0] && number >= (other.number ?? 0n);

function badFormerCa(problem: string, advice: string): SwarmkeepError {
  return new SwarmkeepError(`the former CA's files cannot be used: ${problem}`, {
    kind: "usage",
    code: "bad-former-ca",
    advice,
  });
}

/**
 * @param now seconds since 1970
 * @throws SwarmkeepError `bad-former-ca`
 */
export function readFormerAuthorities(given: string | readonly FormerCaFile[], now: number): FormerAuthorities {
  const files = typeof given === "string" ? [{ path: "formerCa", content: given }] : given;
  const fewer = "Give only the certificates of the issuing CAs and their CRLs.";
  const size = files.reduce((sum, { content }) => sum + content.length, 0);
  if (size > MAXIMUM_FORMER_CA_BYTES)
    throw badFormerCa(`they have ${size} bytes, above the limit of ${MAXIMUM_FORMER_CA_BYTES}`, fewer);
  try {
    const read = files.map(({ path, content }) => ({ path, ...readCertificateFile(content, path) }));
    const count = read.reduce((sum, { certificates, crls }) => sum + certificates.length + crls.length, 0);
    if (count > MAXIMUM_FILE_ENTRIES)
      throw badFormerCa(`they have ${count} entries, above the limit of ${MAXIMUM_FILE_ENTRIES}`, fewer);
    const all = <Value>(kind: "certificates" | "crls", decode: (der: Uint8Array) => Value): Placed<Value>[] =>
      read.flatMap((file) =>
        file[kind].map(({ der, name }) => {
          const place = `${name} of ${file.path}`;
          return { ...readingObject(place, () => decode(der)), place };
        }),
      );
    return new FormerAuthorities(all("certificates", decodeFormerCertificate), all("crls", decodeFormerCrl), now);
  } catch (error) {
    throw error instanceof Refusal ? badFormerCa(error.message, error.advice) : error;
  }
}

export class FormerAuthorities {
  /** All given certificates. One that is not a CA's can still show which key a CRL has revoked. */
  readonly certificates: readonly Placed<FormerCertificate>[];
  /** Describes the entries that admit no device. */
  readonly unused: readonly string[];
  readonly #byName: ReadonlyMap<string, readonly Authority[]>;
  readonly #crls: readonly KnownCrl[];
  readonly #unfit = new Map<Authority, string>();
  readonly #now: number;
  /** The revoked certificates that `standingOf` has seen, by issuer and serial. */
  readonly #seen = new Set<string>();
  /** The CRLs on which `expectCovered` has relied. */
  readonly #relied = new Set<KnownCrl>();

  constructor(certificates: readonly Placed<FormerCertificate>[], crls: readonly Placed<FormerCrl>[], now: number) {
    const authorities = certificates.flatMap((one) => {
      const key = one.x509.ca ? publicKeyOf(one) : undefined;
      return key === undefined ? [] : [{ ...one, key }];
    });
    [this.certificates, this.#now] = [certificates, now];
    this.#byName = Map.groupBy(authorities, ({ subject }) => issuerName(subject));
    this.#crls = crls.map((crl) => {
      const signers = (this.#byName.get(crl.issuer) ?? []).filter(({ key }) => isSignedBy(crl, key));
      return { ...crl, signers, doubt: signers.length === 0 ? UNSIGNED : stalenessOf(crl, now) };
    });
    this.#markRevoked(authorities);
    for (const one of authorities) if (one.notAfter < now) this.#unfit.set(one, `expired at ${when(one.notAfter)}`);
    this.unused = [
      ...[...this.#unfit].map(([{ place }, problem]) => `${place} ${problem}`),
      ...certificates.flatMap(({ place, x509 }) => (x509.ca ? [] : `${place} is not the certificate of a CA`)),
      ...this.#crls.flatMap(({ place, doubt }) => (doubt === undefined ? [] : `${place} is ${doubt}`)),
    ];
    if (authorities.length > this.#unfit.size) return;
    throw badFormerCa(
      ["they have no CA in good standing", ...this.unused.slice(0, 10)].join("; "),
      "Add the current certificate of the CA that issued the devices' certificates.",
    );
  }

  /** A compromise also ends other certificates for that key, and any revocation ends the CAs that depend on it. */
  #markRevoked(authorities: readonly Authority[]): void {
    for (const one of authorities) {
      const { reasons } = this.standingOf(one);
      if (reasons.length === 0) continue;
      const ended = reasons.some(isCompromise) ? authorities.filter(({ key }) => key.equals(one.key)) : [one];
      for (const other of ended) this.#unfit.set(other, "is revoked");
    }
    const parents = new Map(authorities.map((one) => [one, this.#signersOf(one)]));
    // The loop also visits the entries that it adds.
    for (const revoked of this.#unfit.keys()) {
      for (const [one, signers] of parents) {
        if (!this.#unfit.has(one) && signers.includes(revoked) && signers.every((signer) => this.#unfit.has(signer)))
          this.#unfit.set(one, "was issued by a revoked CA");
      }
    }
  }

  #signersOf({ x509, issuer }: FormerCertificate): Authority[] {
    return (this.#byName.get(issuerName(issuer)) ?? []).filter(({ key }) => x509.verify(key));
  }

  /** Returns the reason of a CRL's entry, if that is in force. */
  #reasonIn(crl: KnownCrl, issuer: string, serial: bigint): number | undefined {
    const entryOf = ({ entries }: KnownCrl) => entries.get(issuer)?.get(serial);
    const reason = entryOf(crl);
    if (reason !== REASON.hold) return reason === REASON.removeFromCrl ? undefined : reason;
    // A hold ends with removeFromCRL in a delta, and without a trace in a base CRL, which outlasts its later deltas.
    const isStale = stalenessOf(crl, this.#now) !== undefined;
    const ends = (other: KnownCrl): boolean =>
      follows(other, crl) && (entryOf(other) === REASON.removeFromCrl || (isStale && other.limit === undefined));
    return (isStale && crl.base === undefined) || this.#crls.some(ends) ? undefined : reason;
  }

  /** Whether `standingOf` has seen a revoked certificate with this issuer and serial, and verified its signature. */
  hasSeen({ issuer, serial }: Pick<FormerCertificate, "issuer" | "serial">): boolean {
    return this.#seen.has(`${issuerName(issuer)} ${serial}`);
  }

  /** @throws Refusal `malformed` */
  hasCrl(der: Uint8Array): boolean {
    const { signed } = decodeFormerCrl(der);
    return this.#crls.some((crl) => Buffer.compare(crl.signed, signed) === 0);
  }

  standingOf(certificate: FormerCertificate): Standing {
    const [signers, issuer, { serial }] = [this.#signersOf(certificate), issuerName(certificate.issuer), certificate];
    const entries = this.#crls.flatMap((crl) => {
      const reason = this.#reasonIn(crl, issuer, serial);
      return reason === undefined ? [] : [{ reason, isProven: crl.signers.some((one) => signers.includes(one)) }];
    });
    if (entries.length > 0 && signers.length > 0) this.#seen.add(`${issuer} ${serial}`);
    return {
      isSigned: signers.length > 0,
      issuers: signers.filter((one) => !this.#unfit.has(one)),
      reasons: entries.map(({ reason }) => reason),
      isProvenCompromised: entries.some(({ reason, isProven }) => isProven && isCompromise(reason)),
    };
  }

  /** Requires a CRL that would list the certificate if it were revoked. @throws SwarmkeepError `bad-former-ca` */
  expectCovered(certificate: FormerCertificate, { issuers }: Standing, place: string): void {
    const gapOf = (crl: KnownCrl): string | undefined =>
      crl.doubt ??
      crl.limit ??
      (crl.signers.some((one) => issuers.includes(one)) ? undefined : "the CRL of another key of that CA") ??
      (isInScope(certificate, crl) ? undefined : "a partial CRL, for another distribution point");
    const name = issuerName(certificate.issuer);
    const named = this.#crls.filter(({ issuer }) => issuer === name);
    const complete = named.filter((crl) => gapOf(crl) === undefined);
    for (const crl of complete) this.#relied.add(crl);
    if (complete.length > 0) return;
    const gaps = named.slice(0, 10).map((crl) => `; ${crl.place} is ${gapOf(crl)}`);
    throw badFormerCa(
      `they have no current, complete CRL of ${describeName(certificate.issuer)}, which issued ${place} of the list${gaps.join("")}`,
      "Add that CRL, or remove that CA's certificate to leave its devices out. If the CA publishes none, list only devices in good standing, leave out --former-ca, and keep their names with `swarmkeep fleet common-name FLEET --pattern '{name}'`.",
    );
  }

  /** Returns the entries of the given CAs whose certificates `standingOf` has not seen, compromised ones first. */
  unseenRevocations(): { readonly serial: bigint; readonly isCompromised: boolean }[] {
    const unseen = new Map<string, { serial: bigint; isCompromised: boolean }>();
    for (const crl of this.#crls) {
      for (const [issuer, serials] of crl.entries) {
        for (const serial of this.#byName.has(issuer) ? serials.keys() : []) {
          const [id, reason] = [`${issuer} ${serial}`, this.#reasonIn(crl, issuer, serial)];
          if (reason !== undefined && !this.#seen.has(id) && !unseen.get(id)?.isCompromised)
            unseen.set(id, { serial, isCompromised: isCompromise(reason) });
        }
      }
    }
    return [...unseen.values()].sort((one, other) => Number(other.isCompromised) - Number(one.isCompromised));
  }

  /** Returns the places of the CRLs that have admitted devices, although a delta CRL may have later revocations. */
  lackingDeltas(): string[] {
    const updates = (delta: KnownCrl, crl: KnownCrl): boolean =>
      delta.base !== undefined && delta.base <= (crl.number ?? 0n) && follows(delta, crl);
    return [...this.#relied]
      .filter((crl) => crl.announcesDeltas && !this.#crls.some((delta) => updates(delta, crl)))
      .map(({ place }) => place);
  }
}
