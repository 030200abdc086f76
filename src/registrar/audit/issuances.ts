/** Collects a fleet's certificates, and the revocations of single ones, from the members' record. */
import { standardNames } from "../../base/encoding/x509/x509-names.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { RECORD_KEPT } from "../../ca/record/entries.js";
import type { RevocationNote } from "../../ca/record/notes.js";
import { type IssuedCertificate, OVERLAP_SECONDS } from "../../fleet/fleet-record.js";
import type { Collection } from "./collection.js";
import { type AuditGap, BLANK, type StoredEntry, issuanceId } from "./entries.js";
import type { AuditStore, Progress } from "./store.js";

/**
 * Seconds between two readings of all that the members keep. They find certificates that a late repeat has completed,
 * or that a member has brought back, long after their start.
 */
const SWEEP_SECONDS = 86_400;

/** Reads what is new since `progress`, and stores how far it has come. @throws the errors of `FleetRecord` */
export async function collectIssuances(collection: Collection, progress: Progress): Promise<Progress> {
  const { sources, record, cutoff, signal, withStore } = collection;
  const { fleet } = progress;
  const begun = sources.now();
  const since = Math.max(0, Math.min(progress.certificates, begun) - OVERLAP_SECONDS);
  const isSweep = Math.abs(begun - progress.swept) >= SWEEP_SECONDS;
  let [begins, firstDisputed, lastDisputed] = [0, Infinity, -Infinity];
  for await (const part of record.history({ since: isSweep ? 0 : since, signal })) {
    begins = Math.max(begins, part.begins);
    // Newer entries may still be on their way to the other signers, and the next reading sees them again.
    for (const time of part.disputed.filter((one) => one >= since && one < begun - OVERLAP_SECONDS)) {
      [firstDisputed, lastDisputed] = [Math.min(firstDisputed, time), Math.max(lastDisputed, time)];
    }
    const revoked = part.revocations.filter(({ kind }) => kind === "certificate");
    if (part.items.length + revoked.length === 0) continue;
    await withStore(async (store) => {
      await store.add(part.items, (one) => issuanceOf(store, one, fleet, sources.label), cutoff);
      await store.add(revoked, (note) => revocationOf(store, note, fleet), cutoff);
    });
  }
  const gaps: AuditGap[] = [
    { reason: "not-collected", time: since, until: sources.now() - RECORD_KEPT.seconds + CLOCK_SKEW_SECONDS } as const,
    { reason: "not-recorded", time: since, until: begins } as const,
    { reason: "disputed", time: firstDisputed, until: lastDisputed + 1 } as const,
  ].flatMap((gap) => (gap.time < gap.until ? { type: "gap", fleet, ...gap } : []));
  const next = { ...progress, certificates: begun, swept: isSweep ? begun : progress.swept };
  await withStore((store) => store.advance(next, gaps));
  return next;
}

function issuanceOf(store: AuditStore, one: IssuedCertificate, fleet: number, label: string): StoredEntry {
  const { index: device, serial, key = null, notBefore: time, expires = null, way: protocol, details } = one;
  const entry = {
    ...BLANK,
    id: issuanceId(serial, key),
    type: "issuance",
    time,
    fleet,
    device,
    certificate: serial,
    key,
    expires,
    protocol,
    isConfirmed: one.isUnconfirmed !== true,
    reason: one.isReenrolment ? "re-enrolment" : null,
    account: one.forwardedBy?.map(({ account }) => account).join(" ") ?? null,
  } as const;
  if (details === undefined) return entry;
  const { proof, reference = "", scope, hasStandardNames } = details;
  const standard = hasStandardNames ? standardNames(label, device, scope) : [];
  const names = [...standard, ...details.names];
  const wasGiven = proof === "code" || proof === "acme-credential";
  return {
    ...entry,
    ...(proof !== "unknown" && { proof, orderedBy: wasGiven ? store.giverOf(device, proof, reference) : "device" }),
    scope,
    commonName: details.commonName ?? standard[0] ?? null,
    serialNumber: details.serialNumber ?? null,
    names: names.length === 0 ? null : names,
  };
}

function revocationOf(store: AuditStore, { index: device, time, subject }: RevocationNote, fleet: number): StoredEntry {
  return {
    ...BLANK,
    ...store.certified(device, time + CLOCK_SKEW_SECONDS, subject),
    id: `d${subject}`,
    type: "certificate-revocation",
    time,
    fleet,
    device,
    certificate: subject,
    orderedBy: "acme-client",
  };
}
