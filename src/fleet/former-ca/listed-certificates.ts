/** Reads a former CA's list, and judges each row on its own. */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { CertifiedKey } from "../../base/encoding/certified-key.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type ListOptions, readDeviceList } from "../inventory/device-list.js";
import type { ListedDevice } from "../inventory/device-table.js";
import type { Role } from "../inventory/headings.js";
import { subjectLabel } from "../inventory/key-cell.js";
import { ListProblem, type ListSource, SPLIT } from "../inventory/list-source.js";
import { lookupBytes } from "../tls-only-keys.js";
import type { FormerAuthorities, Standing } from "./authorities.js";
import { type FormerCertificate, decodeFormerCertificate, usualKeyOf } from "./certificate.js";
import type { CompromisedKeys } from "./compromised-keys.js";
import { REASON, isCompromise } from "./crl.js";
import { type DeviceNames, digestOf, identityOf, namesOf } from "./device-names.js";
import type { EarlierDevices } from "./earlier-devices.js";
import type { LeftOutCertificate, LeftOutReason } from "./report.js";

/** Limit of the rows in one list, all of which stay in memory. */
const MAXIMUM_CERTIFICATES = 1_000_000;
/** The extended key usages clientAuth and anyExtendedKeyUsage. */
const FOR_CLIENTS = ["1.3.6.1.5.5.7.3.2", "2.5.29.37.0"];

export interface FormerCa {
  readonly authorities: FormerAuthorities;
  readonly earlier?: EarlierDevices;
  /** The keys that earlier imports have found. */
  readonly compromised?: CompromisedKeys;
  /** Stores the compromised keys that are new. It is also called if no device remains. */
  readonly remember?: ((keys: readonly CertifiedKey[]) => Promise<void>) | undefined;
}

export interface ListedCertificate {
  /** Its position among all rows; -1 for one of the CA's own files. */
  readonly row: number;
  readonly place: string;
  readonly commonName: string;
  readonly digest: string;
  /** Equal for all encodings of a key. */
  readonly key: string;
  readonly names: DeviceNames;
  readonly identity: string | undefined;
  readonly notBefore: number;
  readonly notAfter: number;
  readonly isRevoked: boolean;
  /** Whether a given CA has issued it to a TLS client, so that it tells something about a device. */
  readonly isOfDevice: boolean;
  /** The reason for which it is left out, regardless of other rows. */
  readonly flaw: LeftOutReason | undefined;
  /** The batch that has its key. */
  readonly keyBatch: string | undefined;
}

export interface CertificateList {
  readonly certificates: readonly ListedCertificate[];
  /** Rows without a certificate, such as denied requests. */
  readonly others: readonly LeftOutCertificate[];
  /** The place at which each compromised key was revoked. */
  readonly compromised: ReadonlyMap<string, string>;
  /** The keys that were revoked without a reason. */
  readonly unexplained: ReadonlySet<string>;
}

/** @throws ListProblem; SwarmkeepError `bad-former-ca` */
export async function readCertificateList(
  source: ListSource,
  roles: readonly Role[],
  options: ListOptions,
  { authorities, earlier, compromised: known, remember }: FormerCa,
  now: number,
): Promise<CertificateList> {
  const [certificates, others] = [new Array<ListedCertificate>(), new Array<LeftOutCertificate>()];
  const [compromised, unexplained] = [new Map<string, string>(), new Set<string>()];
  const proven = new Map<string, CertifiedKey>();
  const unverified: { issuer: Uint8Array; serial: bigint; key: string; place: string }[] = [];
  const add = (certificate: FormerCertificate, place: string, row: number, device?: ListedDevice): void => {
    const standing = authorities.standingOf(certificate);
    const isRevoked = standing.reasons.length > 0;
    if (device === undefined && !isRevoked) return;
    const supported = device?.found?.key;
    const usual = supported ?? usualKeyOf(certificate);
    const bytes = usual === undefined ? certificate.keyInfo : lookupBytes(usual);
    const key = digestOf(bytes);
    if (known?.has(bytesToHex(bytes))) compromised.set(key, "an earlier import");
    else if (standing.isProvenCompromised && usual !== undefined) proven.set(key, usual);
    if (standing.reasons.some(isCompromise)) {
      if (standing.isSigned) compromised.set(key, place);
      else unverified.push({ issuer: certificate.issuer, serial: certificate.serial, key, place });
    }
    if (standing.reasons.includes(REASON.unspecified)) unexplained.add(key);
    const flaw = flawOf(certificate, standing, now) ?? (supported || isRevoked ? undefined : "unsupported-key");
    if (flaw === undefined && !isRevoked) authorities.expectCovered(certificate, standing, place);
    const { x509, subject, notBefore, notAfter } = certificate;
    const [serial, mac = ""] = device?.row ?? [];
    const names = namesOf(certificate, device?.found ? device.row : [serial || subjectLabel(subject, "serial"), mac]);
    certificates.push({
      row,
      place,
      commonName: subjectLabel(subject, "name"),
      digest: digestOf(x509.raw),
      key,
      names,
      identity: identityOf(names),
      notBefore,
      notAfter,
      isRevoked,
      isOfDevice: standing.isSigned && !x509.ca && isForClients(certificate),
      flaw,
      keyBatch: earlier?.byKey(bytes),
    });
  };
  let rows = 0;
  const admits = (device: ListedDevice, place: string): boolean => {
    if (++rows > MAXIMUM_CERTIFICATES) throw new ListProblem(`is beyond the limit of ${MAXIMUM_CERTIFICATES}`, SPLIT);
    const der = device.found?.der ?? device.unsupported;
    try {
      if (device.crl !== undefined && !authorities.hasCrl(device.crl))
        throw new ListProblem("has a CRL whose revocations would be ignored", "Give that CRL with --former-ca too.");
      if (der === undefined) others.push({ place, commonName: "" });
      else add(decodeFormerCertificate(der), place, rows - 1, device);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      throw new ListProblem(`is damaged: ${error.message}`, "Export the list again.");
    }
    return false;
  };
  await readDeviceList(source, roles, { ...options, admits }, () => undefined);
  if (certificates.length === 0) {
    throw new ListProblem(
      `${others[0]?.place} has no certificate, nor has any other row`,
      "With --former-ca, give each device's certificate. If it is in a table, name it: --column key=HEADING.",
    );
  }
  for (const one of authorities.certificates) add(one, one.place, -1);
  // Anybody can put an honest key under a revoked serial, so the certificate that the CA has signed takes precedence.
  for (const one of unverified) if (!authorities.hasSeen(one)) compromised.set(one.key, one.place);
  await remember?.([...proven.values()]);
  return { certificates, others, compromised, unexplained };
}

const isForClients = ({ x509 }: FormerCertificate): boolean =>
  x509.keyUsage?.some((usage) => FOR_CLIENTS.includes(usage)) !== false;

function flawOf(certificate: FormerCertificate, standing: Standing, now: number): LeftOutReason | undefined {
  if (certificate.x509.ca) return "authority";
  if (certificate.notAfter < now) return "expired";
  if (!standing.isSigned) return "other-issuer";
  if (standing.issuers.length === 0) return "ended-issuer";
  return isForClients(certificate) ? undefined : "server";
}
