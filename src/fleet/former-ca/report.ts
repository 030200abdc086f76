/** Accounts for the rows of a former CA's list that have become no devices, and words the import's warnings. */
import { quotedText } from "../../base/statements/text.js";
import type { FormerAuthorities } from "./authorities.js";

/** Number of examples in a warning. */
const NAMED = 10;

export type LeftOutReason =
  | "revoked-after-move"
  | "revoked"
  | "compromised-key"
  | "expired"
  | "other-issuer"
  | "ended-issuer"
  | "unsupported-key"
  | "superseded"
  | "moved-before"
  | "authority"
  | "server"
  | "no-certificate";

export const LEFT_OUT_REASONS: Readonly<Record<LeftOutReason, string>> = {
  "revoked-after-move": "revoked, but a device here: revoke it here too",
  revoked: "revoked",
  "compromised-key": "with a key that was revoked as compromised",
  expired: "expired",
  "other-issuer": "not signed by the former CA",
  "ended-issuer": "of an expired or revoked CA",
  "unsupported-key": "with an unsupported key",
  superseded: "superseded by a newer certificate",
  "moved-before": "already in another batch",
  authority: "of a CA",
  server: "not for TLS clients",
  "no-certificate": "without a certificate",
};

export type LeftOutCertificate = {
  /** Its block, line or row in the list. */
  readonly place: string;
  readonly commonName: string;
  /** The batch that already has its device. */
  readonly batch?: string;
  /** The place of the certificate that supersedes it, or whose revocation has compromised its key. */
  readonly because?: string;
};

/** All rows of a former CA's list that were left out for one reason. */
export type LeftOut = {
  readonly reason: LeftOutReason;
  readonly count: number;
  readonly certificates: readonly LeftOutCertificate[];
};

/** Rows about which the files leave a doubt. */
export interface Doubts {
  /** Superseded by a certificate that has either the same key or the same names, but not both. */
  readonly merged: readonly LeftOutCertificate[];
  /** Admitted, although another row or a moved device has their common name and another key. */
  readonly namesakes: readonly LeftOutCertificate[];
  /** Admitted, although a certificate for their key was revoked without a reason. */
  readonly unexplained: readonly LeftOutCertificate[];
  /** Admitted, although another key of their device is compromised. */
  readonly rekeyed: readonly LeftOutCertificate[];
}

function some<Item>(items: readonly Item[], word: (item: Item) => string, separator = ", "): string {
  return [...items.slice(0, NAMED).map(word), ...(items.length > NAMED ? ["..."] : [])].join(separator);
}

const placeOf = ({ place, because }: LeftOutCertificate): string =>
  because ? `${place} because of ${because}` : place;

/** Returns a line with the reason and the first certificates. */
export function describeLeftOut({ reason, count, certificates }: LeftOut): string {
  const names = some(
    certificates,
    ({ commonName, batch }) => `${commonName ? quotedText(commonName) : "no name"}${batch ? ` in ${batch}` : ""}`,
  );
  return `${count} ${LEFT_OUT_REASONS[reason]} (${names}): ${some(certificates, placeOf)}`;
}

/** Returns a serial as OpenSSL prints it. */
export function serialText(serial: bigint): string {
  const digits = (serial < 0 ? -serial : serial).toString(16).toUpperCase();
  return `${serial < 0 ? "-" : ""}${digits.length % 2 === 0 ? "" : "0"}${digits}`;
}

/** Returns the warnings beside those of `describeLeftOut`, with the most serious one last. */
export function warningsOf(authorities: FormerAuthorities, doubts: Doubts): string[] {
  const { merged, namesakes, unexplained, rekeyed } = doubts;
  const [{ unused }, bases, unseen] = [authorities, authorities.lackingDeltas(), authorities.unseenRevocations()];
  const compromised = unseen.filter(({ isCompromised }) => isCompromised).length;
  const warnings: [concerned: readonly unknown[], text: string][] = [
    [unused, `these entries of --former-ca admit no device: ${some(unused, String, "; ")}`],
    [
      merged,
      `${merged.length} of the superseded certificates counted as renewed with another key or other names: ${some(merged, placeOf)}. Separate devices need their own keys, and their own subjects or a column of serial numbers or MAC addresses`,
    ],
    [
      namesakes,
      `${namesakes.length} of the devices counted as separate despite a shared common name, which only one can keep: ${some(namesakes, placeOf)}. Remove any row that is a further certificate of a device in this batch or an earlier one`,
    ],
    [
      unexplained,
      `for ${unexplained.length} of the devices, another certificate with the same key was revoked without a reason: ${some(unexplained, placeOf)}. Remove the rows of any key that was stolen`,
    ],
    [
      bases,
      `the latest revocations may be missing, since no current delta CRL was given for ${some(bases, String)}. Add it with another --former-ca, or have the CA publish a new base CRL`,
    ],
    [
      rekeyed,
      `A THIEF MAY MOVE IN: ${rekeyed.length} of the devices had another key that is compromised, with which a thief could have got the new certificate: ${some(rekeyed, placeOf)}. Before you register, compare each new key with that on the device. If it differs, revoke that certificate in the former CA, delete this batch's folder if it was stored, and export again`,
    ],
    [
      unseen,
      `A ${compromised > 0 ? "STOLEN KEY" : "REVOKED DEVICE"} MAY MOVE IN: the list lacks ${unseen.length} of the revoked certificates${compromised > 0 ? `, ${compromised} with a compromised key` : ""} (serial ${some(unseen, ({ serial }) => serialText(serial))}). A CRL names no keys, so other certificates of these devices look valid. Do not register this batch: delete its folder if it was stored, and provision it again from an export that includes the revoked certificates`,
    ],
  ];
  return warnings.flatMap(([concerned, text]) => (concerned.length === 0 ? [] : text));
}
