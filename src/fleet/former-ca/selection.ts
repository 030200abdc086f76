/**
 * Selects the devices among all certificates that a former CA has issued (docs/protocol/device-lists.md). Its export
 * also has authorities, servers, and several certificates of one device.
 */
import { X509Certificate, createHash } from "node:crypto";

import { quotedText } from "../../base/statements/text.js";
import { type ListOptions, readDeviceList } from "../inventory/device-list.js";
import type { ListedDevice } from "../inventory/device-table.js";
import type { Role } from "../inventory/headings.js";
import { subjectLabel } from "../inventory/key-cell.js";
import { ListProblem, type ListSource, SPLIT } from "../inventory/list-source.js";
import { type FormerAuthority, badFormerCa, endOf, isRevokedBy, issuerOf } from "./authorities.js";
import { type FindEarlier, identityOf } from "./earlier-devices.js";

/** Limit of the certificates in one list, of which each takes some 300 bytes of memory. */
const MAXIMUM_CERTIFICATES = 1_000_000;
/** Number of certificates that are named for each reason. */
const MAXIMUM_NAMED = 1_000;
/** The extended key usages clientAuth and anyExtendedKeyUsage. */
const FOR_CLIENTS = ["1.3.6.1.5.5.7.3.2", "2.5.29.37.0"];

export const LEFT_OUT_REASONS = {
  "revoked-after-move": "revoked, but a device here: revoke it here too",
  revoked: "revoked",
  expired: "expired",
  "other-issuer": "not signed by the former CA",
  superseded: "superseded by a newer certificate",
  "moved-before": "already in another batch",
  authority: "of a CA",
  server: "not for TLS clients",
} as const;
export type LeftOutReason = keyof typeof LEFT_OUT_REASONS;

export type LeftOutCertificate = {
  /** Its block, line or row in the list. */
  readonly place: string;
  readonly commonName: string;
  /** The batch that already has its device. */
  readonly batch?: string;
};

export type LeftOut = {
  readonly reason: LeftOutReason;
  readonly count: number;
  /** The first 1,000. */
  readonly certificates: readonly LeftOutCertificate[];
};

export interface FormerCa {
  readonly authorities: readonly FormerAuthority[];
  readonly findEarlier: FindEarlier;
}

export interface Selection {
  /** Whether a row has the certificate of a selected device. It is true once for each. */
  readonly admits: (device: ListedDevice) => boolean;
  readonly leftOut: readonly LeftOut[];
}

interface Candidate extends LeftOutCertificate {
  readonly digest: string;
  readonly notBefore: number;
  readonly isRevoked: boolean;
  /** The digest of its key, if a batch has that key. */
  readonly keyHere: string | undefined;
}

export const commonNameOf = ({ found }: ListedDevice): string =>
  found?.subject === undefined ? "" : subjectLabel(found.subject, "name");

const digestOf = (der: Uint8Array): string => createHash("sha256").update(der).digest("base64");

/**
 * Reads the whole list. A device's newest certificate that has not expired decides: if that one is revoked, the device
 * stays out, since operators often revoke only the certificate in use.
 * @param now seconds since 1970
 * @throws ListProblem; SwarmkeepError `bad-former-ca`
 */
export async function selectDevices(
  source: ListSource,
  roles: readonly Role[],
  options: ListOptions,
  { authorities, findEarlier }: FormerCa,
  now: number,
): Promise<Selection> {
  const groups = new Map<string, { count: number; certificates: LeftOutCertificate[] }>();
  const leave = (reason: LeftOutReason, { place, commonName, batch }: LeftOutCertificate): void => {
    const group = groups.get(reason) ?? { count: 0, certificates: [] };
    if (group.count++ < MAXIMUM_NAMED) group.certificates.push({ place, commonName, ...(batch && { batch }) });
    groups.set(reason, group);
  };
  const newest = new Map<string, Candidate>();
  const olderRevoked: [identity: string, Candidate][] = [];
  let rows = 0;
  const judge = (device: ListedDevice, place: string): void => {
    if (++rows > MAXIMUM_CERTIFICATES) throw new ListProblem(`is beyond the limit of ${MAXIMUM_CERTIFICATES}`, SPLIT);
    const certificate = certificateOf(device);
    const listed = { place, commonName: commonNameOf(device) };
    if (certificate.ca) return leave("authority", listed);
    if (endOf(certificate) < now) return leave("expired", listed);
    const issuer = issuerOf(certificate, authorities);
    if (issuer === undefined) return leave("other-issuer", listed);
    if (certificate.keyUsage?.some((usage) => FOR_CLIENTS.includes(usage)) === false) return leave("server", listed);
    if (issuer.crls.length === 0) throw lacksCrl(issuer, place);
    const earlier = findEarlier(device, listed.commonName);
    const candidate = {
      ...listed,
      ...(earlier && { batch: earlier.batch }),
      keyHere: earlier?.hasKey && device.found ? digestOf(device.found.key.bytes) : undefined,
      digest: digestOf(certificate.raw),
      notBefore: Date.parse(certificate.validFrom),
      isRevoked: isRevokedBy(issuer, certificate),
    };
    const identity = identityOf(device.row[0], listed.commonName) ?? candidate.digest;
    const rival = newest.get(identity);
    const isNewer = rival === undefined || compareAge(candidate, rival) > 0;
    if (isNewer) newest.set(identity, candidate);
    const older = isNewer ? rival : candidate;
    if (older?.isRevoked) olderRevoked.push([identity, older]);
    else if (older !== undefined) leave("superseded", older);
  };
  const admits = (device: ListedDevice, place: string): boolean => (judge(device, place), false);
  await readDeviceList(source, roles, { ...options, admits }, () => undefined);

  // After a leak the former CA certifies a new key, while the device here still has the revoked one.
  for (const [identity, one] of olderRevoked) {
    const isKeyGivenUp = one.keyHere !== undefined && one.keyHere !== newest.get(identity)?.keyHere;
    leave(isKeyGivenUp ? "revoked-after-move" : "revoked", one);
  }
  const selected = new Set<string>();
  for (const one of newest.values()) {
    if (one.batch !== undefined) leave(one.isRevoked ? "revoked-after-move" : "moved-before", one);
    else if (one.isRevoked) leave("revoked", one);
    else selected.add(one.digest);
  }
  const leftOut = (Object.keys(LEFT_OUT_REASONS) as LeftOutReason[]).flatMap((reason) => {
    const group = groups.get(reason);
    return group === undefined ? [] : [{ reason, ...group }];
  });
  if (selected.size === 0) {
    throw new ListProblem(
      `it has no device to move in; left out: ${leftOut.map((group) => describeLeftOut(group)).join("; ")}`,
      "Check that the list and --former-ca belong to the same CA, and that no other batch has these devices.",
    );
  }
  return { leftOut, admits: ({ found }) => found?.der !== undefined && selected.delete(digestOf(found.der)) };
}

/** Of two certificates from the same second, a revoked one counts as newer, so that the list's order never admits a device. */
function compareAge(one: Candidate, other: Candidate): number {
  return one.notBefore - other.notBefore || Number(one.isRevoked) - Number(other.isRevoked);
}

/** Returns a line with the reason and the first ten certificates. */
export function describeLeftOut({ reason, count, certificates }: LeftOut): string {
  const names = certificates
    .slice(0, 10)
    .map(
      ({ place, commonName, batch }) => `${commonName ? quotedText(commonName) : place}${batch ? ` in ${batch}` : ""}`,
    );
  return `${count} ${LEFT_OUT_REASONS[reason]} (${names.join(", ")}${count > names.length ? ", ..." : ""})`;
}

function certificateOf({ found }: ListedDevice): X509Certificate {
  const advice =
    "With --former-ca, give each device's certificate. If it is in a table, name it: --column key=HEADING.";
  if (found?.der === undefined) throw new ListProblem("has no certificate", advice);
  try {
    return new X509Certificate(found.der);
  } catch (error) {
    throw new ListProblem(`has a damaged certificate: ${(error as Error).message}`, "Export the list again.");
  }
}

function lacksCrl({ certificate }: FormerAuthority, place: string): Error {
  return badFormerCa(
    `it has no CRL of ${quotedText(certificate.subject)}, which issued ${place} of the list`,
    "Add that CRL. If the CA publishes none, list only devices in good standing, leave out --former-ca, and keep their names with `swarmkeep fleet common-name FLEET --pattern '{name}'`.",
  );
}
