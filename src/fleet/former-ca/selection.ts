/**
 * Selects the devices among all certificates that a former CA has issued (docs/protocol/device-lists.md). Its export
 * also has authorities, servers, and several certificates of one device.
 */
import type { ListOptions } from "../inventory/device-list.js";
import type { ListedDevice } from "../inventory/device-table.js";
import type { Role } from "../inventory/headings.js";
import { ListProblem, type ListSource } from "../inventory/list-source.js";
import { digestOf, marksOf, probesOf } from "./device-names.js";
import type { EarlierDevices } from "./earlier-devices.js";
import {
  type CertificateList,
  type FormerCa,
  type ListedCertificate,
  readCertificateList,
} from "./listed-certificates.js";
import {
  LEFT_OUT_REASONS,
  type LeftOut,
  type LeftOutCertificate,
  type LeftOutReason,
  describeLeftOut,
  serialText,
  warningsOf,
} from "./report.js";

export interface MovingIn {
  /** Number of all rows: the devices, and those in `leftOut`. */
  readonly rows: number;
  readonly leftOut: readonly LeftOut[];
  /** The serials in the CRLs whose certificates the list lacks. */
  readonly unlistedSerials: readonly string[];
  /** The selected devices of which another key is compromised. */
  readonly rekeyed: readonly LeftOutCertificate[];
  readonly warnings: readonly string[];
  /** The marks of the selected devices, for the batch to store. */
  readonly marks: Uint8Array;
}

export interface Selection extends MovingIn {
  /** Whether a row has a selected device. It has to be called for each row, in order. */
  readonly admits: (device: ListedDevice) => boolean;
}

/**
 * Reads the whole list.
 * @param now seconds since 1970
 * @throws ListProblem; SwarmkeepError `bad-former-ca`
 */
export async function selectDevices(
  source: ListSource,
  roles: readonly Role[],
  options: ListOptions,
  formerCa: FormerCa,
  now: number,
): Promise<Selection> {
  const list = await readCertificateList(source, roles, options, formerCa, now);
  const { selected, leftOut, merged, newest } = sortOut(list, formerCa.earlier);
  const byName = Map.groupBy(newest, ({ commonName }) => commonName);
  const isShared = (name: string) => byName.get(name)?.length !== 1 || formerCa.earlier?.hasCommonName(name);
  const rekeyed = rekeyedAmong(selected, list);
  const rows = leftOut.reduce((sum, { count }) => sum + count, selected.length);
  const warnings = [
    ...leftOut.map((group) => `left out ${describeLeftOut(group)}`),
    ...warningsOf(formerCa.authorities, {
      merged,
      namesakes: selected.filter(({ commonName }) => commonName !== "" && isShared(commonName)),
      unexplained: selected.filter(({ key }) => list.unexplained.has(key)),
      rekeyed,
    }),
  ];
  const unlistedSerials = formerCa.authorities.unseenRevocations().map(({ serial }) => serialText(serial));
  if (selected.length === 0) {
    const lacking =
      unlistedSerials.length === 0 ? "" : `; it lacks ${unlistedSerials.length} of the revoked certificates`;
    throw new ListProblem(
      `it has no device to move in; left out: ${leftOut.map(describeLeftOut).join("; ")}${lacking}`,
      "Check that the list and --former-ca belong to the same CA, and that no other batch has these devices.",
      { listedRows: rows, leftOut, unlistedSerials },
    );
  }
  const digests = new Map(selected.map(({ row, digest }) => [row, digest]));
  let row = 0;
  return {
    rows,
    leftOut,
    unlistedSerials,
    rekeyed,
    warnings,
    marks: Buffer.from(selected.flatMap(({ names }) => marksOf(names)).join(""), "latin1"),
    admits({ found }) {
      const digest = digests.get(row++);
      if (digest === undefined || digest === digestOf(found?.der ?? "")) return digest !== undefined;
      throw new ListProblem("has changed while the list was read", "Wait for the export to end, and try again.");
    },
  };
}

/**
 * Many CAs certify a new key for whoever holds the old one, and a revocation does not end that successor. Dates cannot
 * tell it from the owner's repair, since the thief can go on renewing.
 */
function rekeyedAmong(selected: readonly ListedCertificate[], list: CertificateList): LeftOutCertificate[] {
  const stolen = new Map<string, string>();
  for (const { isOfDevice, key, names, place } of list.certificates)
    if (isOfDevice && list.compromised.has(key)) for (const mark of marksOf(names)) stolen.set(mark, place);
  return selected.flatMap(({ place, commonName, names }) => {
    const because = probesOf(names)
      .map((probe) => stolen.get(probe))
      .find(Boolean);
    return because === undefined ? [] : { place, commonName, because };
  });
}

/** Puts each row either into `selected` or into `leftOut`. */
function sortOut({ certificates, others, compromised }: CertificateList, earlier: EarlierDevices | undefined) {
  const isBanned = ({ isRevoked, key }: ListedCertificate): boolean => isRevoked || compromised.has(key);
  const ofDevices = certificates.filter(({ isOfDevice }) => isOfDevice);
  const [history, batchOf] = [historyOf(ofDevices, isBanned), batchFinder(ofDevices, earlier)];
  const groups = new Map<LeftOutReason, LeftOutCertificate[]>([["no-certificate", [...others]]]);
  const [selected, newest] = [new Array<ListedCertificate>(), new Array<ListedCertificate>()];
  const merged: LeftOutCertificate[] = [];
  for (const one of certificates.filter(({ row }) => row >= 0)) {
    const { place, commonName, key, flaw } = one;
    const [newer, batch] = one.isOfDevice ? [history.successorOf(one), batchOf(one)] : [undefined, one.keyBatch];
    const leave = (reason: LeftOutReason, because?: string): LeftOutCertificate => {
      const entry = { place, commonName, ...(batch && { batch }), ...(because && { because }) };
      if (groups.get(reason)?.push(entry) === undefined) groups.set(reason, [entry]);
      return entry;
    };
    const isNewest = flaw === undefined && newer === undefined;
    if (isNewest) newest.push(one);
    // After a leak the former CA certifies a new key, while the device here still has the revoked one.
    const isKeyEnded = compromised.has(key) || (one.isRevoked && history.isLastOfKey(one));
    if ((one.keyBatch && isKeyEnded) || (batch && isNewest && isBanned(one))) leave("revoked-after-move");
    else if (flaw !== undefined) leave(flaw);
    else if (one.isRevoked) leave("revoked");
    else if (compromised.has(key)) leave("compromised-key", compromised.get(key));
    else if (newer !== undefined) {
      const entry = leave("superseded", newer.place);
      if (newer.key !== key || newer.identity !== one.identity) merged.push(entry);
    } else if (batch !== undefined) leave("moved-before");
    else selected.push(one);
  }
  const leftOut = (Object.keys(LEFT_OUT_REASONS) as LeftOutReason[]).flatMap((reason): LeftOut[] => {
    const group = groups.get(reason) ?? [];
    return group.length === 0 ? [] : [{ reason, count: group.length, certificates: group }];
  });
  return { selected, leftOut, merged, newest };
}

/**
 * A newer certificate with the same key or identity supersedes one, even if it is revoked: operators often revoke only
 * the certificate in use. The relation is not transitive, so devices that began with one subject stay separate.
 */
function historyOf(certificates: readonly ListedCertificate[], isBanned: (one: ListedCertificate) => boolean) {
  // Within one second a revoked certificate counts as newer, so that the list's order never admits a revoked device.
  const compare = (one: ListedCertificate, other: ListedCertificate): number =>
    one.notBefore - other.notBefore ||
    Number(isBanned(one)) - Number(isBanned(other)) ||
    one.notAfter - other.notAfter ||
    one.row - other.row;
  const counting = certificates
    .filter((one) => one.flaw === undefined || one.flaw === "unsupported-key" || isBanned(one))
    .sort(compare);
  /** By the digests of keys, identities and marks. */
  const newest = new Map<string, ListedCertificate>();
  const linksOf = ({ key, identity }: ListedCertificate): string[] => (identity ? [key, identity] : [key]);
  for (const one of counting)
    for (const link of [...linksOf(one), ...(isBanned(one) ? marksOf(one.names) : [])]) newest.set(link, one);
  return {
    isLastOfKey: (one: ListedCertificate): boolean => newest.get(one.key) === one,
    successorOf: (one: ListedCertificate): ListedCertificate | undefined =>
      [...linksOf(one), ...probesOf(one.names)]
        .map((link) => newest.get(link))
        .find((other) => other !== undefined && compare(other, one) > 0),
  };
}

/** Returns a function that finds the batch of a certificate's device. */
function batchFinder(certificates: readonly ListedCertificate[], earlier: EarlierDevices | undefined) {
  const byKey = certificates.filter(({ keyBatch }) => keyBatch !== undefined).sort((a, b) => a.notBefore - b.notBefore);
  // A device may have got other names since it moved in, and then another key.
  const lastOfKeys = new Map(byKey.map((one) => [one.key, one])).values();
  const identities = new Map([...lastOfKeys].map(({ identity, keyBatch }) => [identity, keyBatch]));
  identities.delete(undefined);
  const explained = new Set(byKey.map(({ commonName }) => commonName));
  const direct = ({ keyBatch, identity, names, commonName }: ListedCertificate): string | undefined =>
    keyBatch ??
    identities.get(identity) ??
    earlier?.byNames(names) ??
    (names.serial !== undefined || explained.has(commonName) ? undefined : earlier?.byCommonName(commonName));
  // It may also have got another key first, and then other names.
  const keys = new Map<string, string>();
  for (const one of certificates) {
    const batch = direct(one);
    if (batch !== undefined) keys.set(one.key, batch);
  }
  return ({ key }: ListedCertificate): string | undefined => keys.get(key);
}
