/**
 * Everything that a policy objects to in the claims of a machine, in the order of docs/protocol/attestation.md, section
 * 2.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { ATTESTATION_REASON, type AttestationVerdict } from "../../ca/core/attestation-record.js";
import { type Objection, eventInWords } from "./boot/events.js";
import { registerNamed } from "./boot/needs.js";
import { ruleFailures, unknownEvents } from "./boot/rule-checks.js";
import type { Claims, EvidenceKind } from "./evidence.js";
import type { AttestationPolicy, KindPolicy } from "./policy.js";
import { unmetVersion } from "./versions.js";

/** Name in the detail of a verdict on evidence that relies on SHA-1. */
export const SHA1 = "sha1";
const MAXIMUM_DETAIL = 128;

export interface Finding extends Pick<AttestationVerdict, "reason" | "detail"> {
  /** The machine's value, as a policy would list it. */
  readonly value?: string | undefined;
}

/**
 * Returns "name: cause". Rule failures reuse the reason codes for measurements.
 */
function detailOf(name: string, { event, problem }: Objection): string {
  const detail = `${name}: ${event === undefined ? "" : `${eventInWords(event)} `}${problem}`;
  return detail.slice(0, MAXIMUM_DETAIL).replaceAll(/[^ -~]/g, "?");
}

function* ofMeasurements({ measurements, boot }: Claims, policy: KindPolicy): Generator<Finding> {
  for (const { name, values } of policy.measurements) {
    const found = measurements.get(name);
    if (found === undefined) {
      yield { reason: ATTESTATION_REASON.missing, detail: name };
    } else if (!values.some((value) => equalBytes(value, found))) {
      const finding = { reason: ATTESTATION_REASON.measurement, value: bytesToHex(found) };
      const objections = unknownEvents(boot, registerNamed(name) ?? -1, policy.rules ?? {});
      if (objections.length === 0) yield { ...finding, detail: name };
      for (const objection of objections) yield { ...finding, detail: detailOf(name, objection) };
    }
  }
}

/** Yields each way in which a machine's verified evidence violates the policy; nothing if it satisfies the policy. */
export function* findings(claims: Claims, kind: EvidenceKind, { kinds }: AttestationPolicy): Generator<Finding> {
  const policy = kinds.find((one) => one.kind === kind.number);
  if (policy === undefined) return yield { reason: ATTESTATION_REASON.kind, detail: kind.name };
  const { rules = {} } = policy;
  if (claims.isDebug && !policy.acceptsDebug) yield { reason: ATTESTATION_REASON.debug, detail: "" };
  if (claims.usesSha1 && !rules.acceptsSha1) {
    yield { reason: ATTESTATION_REASON.measurement, detail: detailOf(SHA1, { problem: "the quote relies on it" }) };
  }
  for (const { rule, isMissing, ...objection } of ruleFailures(claims.boot, rules)) {
    const reason = isMissing ? ATTESTATION_REASON.missing : ATTESTATION_REASON.measurement;
    yield { reason, detail: detailOf(rule, objection), value: objection.value };
  }
  yield* ofMeasurements(claims, policy);
  const version = unmetVersion(claims, policy.versions);
  if (version !== undefined) yield { reason: ATTESTATION_REASON.version, detail: version };
  const { status } = claims;
  if (status !== undefined && status !== kind.currentStatus && !policy.statuses.includes(status)) {
    yield { reason: ATTESTATION_REASON.status, detail: status };
  }
}

/** Returns the first policy violation as the verdict, or a positive verdict if there is none. */
export function judge(
  claims: Claims,
  kind: EvidenceKind,
  policy: AttestationPolicy,
): Omit<AttestationVerdict, "measurements"> {
  const [{ reason, detail } = { reason: ATTESTATION_REASON.accepted, detail: "" }] = findings(claims, kind, policy);
  return { reason, detail };
}
