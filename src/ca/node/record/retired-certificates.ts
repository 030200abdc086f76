/**
 * Confirms a certificate of retired group keys from the ledger and this member's record, so that a device which has
 * missed the day after a re-key can renew (docs/protocol/certificates.md, "Renewal after a re-key").
 */
import { fromHex0x } from "../../../base/encoding/hex.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { firstLinkedGeneration } from "../../../committee/core/succession.js";
import { keysOfGeneration } from "../../../committee/node/published.js";
import type { Projection } from "../../../ledger/projection.js";
import { RECOVERY_LAG_SECONDS, type RetiredCertificates } from "../../core/renewed-certificate.js";
import { type CertificateEntry, type Entry, certificateOf } from "../../record/entries.js";
import { witnessesOf } from "../../record/merging.js";
import { type Inheritance, recordPending } from "../issuing/inheritance.js";
import { type CertificateLog, fingerprintOf } from "./certificate-log.js";
import { unlessRefused } from "./requesters.js";

export interface RetiredOptions {
  readonly projection: Projection;
  readonly certificates: Pick<CertificateLog, "ofDevice">;
  readonly coverage: Pick<Inheritance, "recordReaches">;
  /** Returns the class of a device's batch, if this member has a proof of it. */
  readonly provenClassOf: (index: number) => number | undefined;
  /** Whether this member still copies such proofs from the previous committee. */
  readonly replication: { readonly isPending: boolean };
}

export function retiredCertificates(options: RetiredOptions): RetiredCertificates {
  const { projection, certificates, coverage, provenClassOf, replication } = options;

  function classOf(index: number): number | undefined {
    const proven = provenClassOf(index);
    if (proven === undefined && replication.isPending) throw recordPending(index);
    return proven;
  }

  return {
    classOf,
    confirm({ generation, index, key }) {
      const first = firstLinkedGeneration(Number(projection.office?.generation ?? 0), (later) =>
        projection.successions.has(BigInt(later)),
      );
      const keys = generation < first ? undefined : keysOfGeneration(projection, generation);
      if (keys === undefined) throw notRenewable(index, "no re-key links them to the present ones");
      const deviceClass = classOf(index);
      if (deviceClass === undefined) throw notRenewable(index, "this validator has no proof of its batch's class");
      // An entry that is still to be copied may supersede those that are here.
      if (index >= coverage.recordReaches) throw recordPending(index);
      const [fingerprint, since] = [fingerprintOf(key), trustedSince(projection, first)];
      const recorded = newestOf(certificates.ofDevice(index)).findLast((one) => one.key === fingerprint);
      if (recorded === undefined) throw notRenewable(index, "its key is not the device's newest one in the record");
      if (recorded.notBefore < since) throw notRenewable(index, "its entry in the record may precede a recovery");
      return { keys, deviceClass, expires: recorded.expires };
    },
  };
}

/**
 * Returns the device's own certificates that begin last, of those that this member has signed or seen t members vouch
 * for. Marks and hearsay can rest on the word of dishonest members, and the keys of ACME certificates are those of
 * servers.
 */
function newestOf(entries: readonly Entry[]): CertificateEntry[] {
  const vouched = [...witnessesOf([{ entries }]).keys()].sort().map(certificateOf);
  const own = vouched.filter(({ way }) => way === "own" || way === "est");
  return own.filter(({ notBefore }) => notBefore === own.at(-1)?.notBefore);
}

/**
 * Returns the time from which no entry can stem from before the last recovery, when a thief may have had the group
 * keys or the committee.
 * @param first the generation that this recovery has made; 1 if there was none
 */
function trustedSince({ certifications, successions }: Projection, first: number): number {
  if (first === 1) return 0;
  const startOf = (generation: number): number | undefined => {
    const cross = certifications.get(BigInt(generation))?.[0];
    if (cross === undefined) return undefined;
    return unlessRefused(() => decodeX509Certificate(fromHex0x(cross), "crossCertificate").notBefore);
  };
  const certified = startOf(first) ?? 0;
  // The keys' first certificate begins with their term, or with the mesh if the founder's node had dropped that block.
  // Without that date, the next re-key is the earliest time that is known to follow the recovery.
  const isDated = certified > (startOf(1) ?? Infinity);
  return (isDated ? certified : Number(successions.get(BigInt(first + 1))?.since ?? Infinity)) + RECOVERY_LAG_SECONDS;
}

function notRenewable(index: number, reason: string): Refusal {
  return new Refusal(
    "generation-old",
    `the certificate of device ${index} is signed by replaced group keys, and ${reason}`,
    { advice: "Enrol the device again, with its manifest key or a new token or code." },
  );
}
