/** The text of `swarmkeep fleet show`: one device on one screen. */
import { visibleText } from "../../base/statements/text.js";
import { when } from "../../base/statements/time.js";
import type {
  AttestationStanding,
  CertificateEntry,
  DeviceReport,
  RelatedDevice,
  Revocation,
  ShardStanding,
} from "../../fleet/answers/answers.js";
import { isRefused } from "../../fleet/answers/device-state.js";

/** Maximum number of certificates shown. JSON and CSV output include all of them. */
const CERTIFICATES = 3;
const NAME_WIDTH = 13;
/** Maximum total characters shown for the inventory's additional columns. */
const COLUMNS_WIDTH = 300;

type Line = readonly [name: string, text: string | null | undefined];

const UNITS = [
  ["d", 86_400],
  ["h", 3_600],
  ["min", 60],
] as const;

/** Returns a time with its distance: `2026-01-01T00:00:00Z (3 h ago)`. */
function moment(time: number, now: number): string {
  const distance = Math.abs(time - now);
  const [unit, seconds] = UNITS.find(([, length]) => distance >= 2 * length) ?? ["s", 1];
  const span = `${Math.floor(distance / seconds)} ${unit}`;
  return `${when(time)} (${time > now ? `in ${span}` : `${span} ago`})`;
}

function stateInWords({ state, certificate }: DeviceReport, now: number): string {
  const end = moment(certificate?.expires ?? now, now);
  return {
    active: `active, certified until ${end}`,
    overdue: `overdue: it has not renewed its certificate, which ends ${end}`,
    expired: `expired: it stopped renewing, and its last certificate ended ${end}`,
    "never-enrolled": "never enrolled",
    unknown: "unknown: the validators' record is not available",
    held: "held",
    revoked: "revoked",
  }[state];
}

function certificateInWords({ serial, kind, notBefore, expires }: CertificateEntry, now: number): string {
  const way = { own: "own protocol", unknown: "at most" }[kind] ?? kind.toUpperCase();
  return `${serial}  ${when(notBefore)} to ${when(expires)}  ${way}${expires <= now ? ", ended" : ""}`;
}

function originLines({ enrolledBy, forwardedBy = [] }: CertificateEntry): string[] {
  const parts = forwardedBy.map(({ seat, account }) => `forwarded by seat ${seat}, validator ${account}`);
  if (enrolledBy !== undefined) parts.unshift(`enrolled by ${enrolledBy}`);
  return parts.length === 0 ? [] : [`  ${parts.join("; ")}`];
}

function certificateLines(certificates: readonly CertificateEntry[], now: number): string[] {
  const listed = certificates
    .slice(0, CERTIFICATES)
    .flatMap((one) => [certificateInWords(one, now), ...originLines(one)]);
  if (certificates.length > CERTIFICATES) listed.push(`and ${certificates.length - CERTIFICATES} earlier: see --json`);
  return listed;
}

function relatedLines(name: string, related: RelatedDevice | null, ownSerial: string | null, now: number): Line[] {
  if (related === null) return [];
  const { index, serialNumber, state, certificates, revocation } = related;
  const other = serialNumber === null || serialNumber === ownSerial ? "" : ` (${serialNumber})`;
  const standing = revocation === null ? state.replace("-", " ") : revocationInWords(revocation, index, now);
  return [
    [name, `device ${index}${other}, ${standing}`],
    ...certificateLines(certificates, now).map((line): Line => ["", line]),
  ];
}

function revocationInWords(revocation: Revocation | null, index: number, now: number): string {
  if (revocation === null) return "none";
  const since = `${moment(revocation.time, now)}, block ${revocation.block}`;
  return {
    revoked: `revoked ${since}; reason ${revocation.reason}`,
    held: `held since ${since}; to end it: swarmkeep revoke --release --device index:${index}`,
    "held-for-attestation": `held since ${since}, until it passes an attestation`,
  }[revocation.kind];
}

function attestationInWords({ state, attested, deadline }: AttestationStanding, now: number): string {
  const [last, due] = [moment(attested ?? now, now), moment(deadline ?? now, now)];
  return {
    "not-required": "not required in this fleet",
    "never-attested": "required, but the log has no record of it",
    good: `passed ${last}; due again ${due}`,
    failed: `FAILED ${last}; \`swarmkeep attest policy trial\` gives the reason`,
    lapsed: `LAPSED ${due}; last passed ${last}`,
    unknown: "unknown: no validator returned the deadlines",
  }[state];
}

function shardsInWords(shards: ShardStanding | null, now: number): string {
  if (shards === null) return "none in this fleet";
  const { version, state, threshold, validUntil } = shards;
  if (state === "excluded") return `excluded from version ${version}`;
  if (state === "invalidated") return `version ${version} is invalidated`;
  const way = shards.joint === true ? "joint shards" : `${threshold} of ${shards.shards} rebuild its key`;
  return `version ${version}, ${state}; ${way}; end ${moment(validUntil, now)}`;
}

export function deviceScreen(report: DeviceReport, now: number): string {
  const { index, fleet, batch, certificates, lastRenewal, lastRefusal, reenrolment } = report;
  const secondHolder = report.clone?.secondHolder;
  const none = report.state === "unknown" ? "unknown" : "none";
  const cells = Object.entries(report.columns).filter(([, cell]) => cell !== "");
  const others = [...cells.map(([heading, cell]) => `${heading}: ${cell}`).join("; ")];
  const listed = certificateLines(certificates, now);
  const outcome = isRefused(report) ? "" : ", and it was certified later";
  const lines: Line[] = [
    ["device", `${index} of fleet ${fleet}${batch === null ? "" : `, batch ${batch}`}`],
    ["serial number", report.serialNumber],
    ["MAC address", report.mac],
    ["name", report.name],
    ["inventory", others.slice(0, COLUMNS_WIDTH).join("") + (others.length > COLUMNS_WIDTH ? "… see --json" : "")],
    ["state", stateInWords(report, now)],
    [
      "WARNING",
      report.clone?.keys[0] &&
        `two keys of this device keep renewing: it was copied, or a key has leaked${report.clone.mayBeReplay ? ", or a request was replayed" : ""}`,
    ],
    ...(report.clone?.keys ?? []).map(
      (key, i) => ["  key", `${key} renewed ${moment(report.clone?.renewed[i] ?? now, now)}`] as const,
    ),
    [
      "WARNING",
      secondHolder === undefined
        ? null
        : `a second holder of this device's key takes joint keys, last seen ${moment(secondHolder, now)}`,
    ],
    ["  remedy", report.clone?.remedy],
    ["WARNING", reenrolment && "another key was enrolled as this device, without the consent of its previous key"],
    ["  key", reenrolment && `${reenrolment.key} enrolled ${moment(reenrolment.time, now)} by ${reenrolment.proof}`],
    ["  remedy", reenrolment?.remedy],
    ["certificates", listed[0] ?? none],
    ...listed.slice(1).map((line) => ["", line] as const),
    ["last renewal", lastRenewal === null ? none : moment(lastRenewal, now)],
    ["last refusal", lastRefusal === null ? none : `${moment(lastRefusal.time, now)}${outcome}`],
    ["  reason", lastRefusal && `${lastRefusal.reason} (${lastRefusal.code})`],
    ["  remedy", lastRefusal?.remedy],
    [
      "  caution",
      lastRefusal?.isProven === false ? "unproven: anyone can send a request that names this device" : null,
    ],
    [
      "  caution",
      lastRefusal?.isConfirmed === false
        ? "unconfirmed: few validators report it, as is usual with EST and ACME"
        : null,
    ],
    ["revocation", revocationInWords(report.revocation, index, now)],
    ["attestation", attestationInWords(report.attestation, now)],
    ["shards", shardsInWords(report.shards, now)],
    ...relatedLines("replaces", report.predecessor, report.serialNumber, now),
    ...relatedLines("replaced by", report.successor, report.serialNumber, now),
  ];
  return lines.flatMap(([name, text]) => (text ? `${name.padEnd(NAME_WIDTH)}  ${visibleText(text)}` : [])).join("\n");
}
