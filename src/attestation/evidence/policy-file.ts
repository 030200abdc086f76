/**
 * The file in which a registrar writes an appraisal policy: JSON with comments, in any encoding that editors use. Digests are
 * accepted as tools print them: in either case, with `0x`, spaces or colons.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { MAXIMUM_POLICY_LENGTH } from "../core/attestation-request.js";
import { compareBytes } from "../../base/crypto/bytes.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { parseJsonObject } from "../../base/statements/json.js";
import { decodeText, wholeNumber } from "../../base/statements/text.js";
import { BOOT_FIELDS, bootFields, bootRulesAt } from "./boot/rules-file.js";
import { TCB_STATUSES } from "./dcap-collateral.js";
import type { EvidenceKind } from "./evidence.js";
import { EVIDENCE_KINDS } from "./kinds.js";
import { type AttestationPolicy, type KindPolicy, RECORD_AGE, decodePolicy, encodePolicy, isUnset } from "./policy.js";
import { type Refuse, digestsAt, expectKnown, flagAt, listOf, objectAt } from "./policy-fields.js";
import { durationText } from "../../base/statements/time.js";

const FIELDS = ["maximumAge", "evidence"];
const KIND_FIELDS = ["measurements", "minimumVersions", "acceptStatus", "acceptDebug"];
/** Part of the digest of each file that omits the field, so it can never change. `attest policy init` writes its own. */
const DEFAULT_AGE = "24h";

function measurementsAt(kind: EvidenceKind, value: unknown, place: string, refuse: Refuse): KindPolicy["measurements"] {
  const measured = objectAt(value ?? {}, place, refuse);
  if (kind.measurements !== undefined) expectKnown(measured, [...kind.measurements.keys()], place, refuse);
  const measurements = Object.entries(measured).map(([name, listed]) => {
    const values = digestsAt(listed, kind.measurements?.get(name) ?? [32], `${place}.${name}`, refuse);
    if (values.length === 0) throw refuse(`${place}.${name}`, "has no approved value");
    if (name === "secureBoot" && kind.measurements !== undefined && values.some(([state = 0]) => state > 1)) {
      throw refuse(`${place}.${name}`, "must be 01 for on, or 00 for off");
    }
    return { name, values };
  });
  const { names, otherwise } = kind.identifying ?? { names: Object.keys(measured), otherwise: "any machine" };
  const identifying = measurements.filter(({ name }) => names.includes(name));
  if (identifying.some(({ values }) => !values.some(isUnset))) return measurements;
  const wanted = names.length === 0 ? "a measurement" : names.join(" or ");
  const zeros =
    identifying.length === 0 ? "" : ` with values other than zeros, which stand for an unset ${identifying[0]?.name}`;
  throw refuse(place, `must list ${wanted}${zeros}: without it, the policy accepts ${otherwise}`);
}

function statusesAt(kind: EvidenceKind, value: unknown, place: string, refuse: Refuse): string[] {
  const statuses = listOf(value ?? []).map((status, at) => {
    if (kind.currentStatus === undefined)
      throw refuse(`${place}[${at}]`, `is not for ${kind.name}, which has no status`);
    const known = TCB_STATUSES.find((one) => one === status);
    if (known !== undefined) return known;
    throw refuse(`${place}[${at}]`, `must be a name of ${TCB_STATUSES.join(", ")}, not ${JSON.stringify(status)}`);
  });
  return [...new Set(statuses)];
}

function kindAt(kind: EvidenceKind, value: unknown, place: string, refuse: Refuse): KindPolicy {
  const fields = objectAt(value, place, refuse);
  const hasTpm = kind.measurements?.has("secureBoot") === true;
  expectKnown(fields, hasTpm ? [...KIND_FIELDS, ...BOOT_FIELDS] : KIND_FIELDS, place, refuse);
  const measurements = measurementsAt(kind, fields["measurements"], `${place}.measurements`, refuse);
  const minimum = objectAt(fields["minimumVersions"] ?? {}, `${place}.minimumVersions`, refuse);
  expectKnown(minimum, kind.versions, `${place}.minimumVersions`, refuse);
  const versions = Object.entries(minimum).map(([name, value]) => {
    const number = wholeNumber(value);
    if (number !== undefined && number <= 0xffffn) return { name, minimum: Number(number) };
    throw refuse(
      `${place}.minimumVersions.${name}`,
      `must be a whole number up to 65535, not ${JSON.stringify(value)}`,
    );
  });
  const statuses = statusesAt(kind, fields["acceptStatus"], `${place}.acceptStatus`, refuse);
  const acceptsDebug = flagAt(fields["acceptDebug"], `${place}.acceptDebug`, refuse);
  const rules = hasTpm ? bootRulesAt(fields, measurements, place, refuse) : undefined;
  const listed = (names: readonly string[]): string | undefined =>
    measurements.find(({ name }) => names.includes(name))?.name;
  for (const { names, otherwise, ...need } of kind.needs ?? []) {
    const name = listed(need.listed);
    if (name === undefined || listed(names) !== undefined || rules?.bootChains !== undefined) continue;
    throw refuse(
      `${place}.measurements.${name}`,
      `needs ${names.join(" or ")} beside it: the policy accepts ${otherwise}`,
    );
  }
  return { kind: kind.number, measurements, versions, statuses, acceptsDebug, rules };
}

/**
 * Parses and validates a policy file.
 * @throws SwarmkeepError `bad-policy`, with the place and the correct form
 */
export function parsePolicyFile(content: Uint8Array, path: string): AttestationPolicy {
  const refuse: Refuse = (place, problem) =>
    new SwarmkeepError(`${path}: ${place}${place === "" ? "" : " "}${problem}`, {
      kind: "usage",
      code: "bad-policy",
      advice: "docs/options/attestation.md explains each field.",
      details: { path, place },
    });
  const { fields } = parseJsonObject(decodeText(content), (problem) => refuse("", problem));
  expectKnown(fields, FIELDS, "", refuse);
  const maximumAge = ageOf(fields["maximumAge"] ?? DEFAULT_AGE, refuse);
  const evidence = objectAt(fields["evidence"], "evidence", refuse);
  const names = EVIDENCE_KINDS.map(({ name }) => name);
  expectKnown(evidence, names, "evidence", refuse);
  const kinds = EVIDENCE_KINDS.filter(({ name }) => evidence[name] !== undefined).map((kind) =>
    kindAt(kind, evidence[kind.name], `evidence.${kind.name}`, refuse),
  );
  if (kinds.length === 0) throw refuse("evidence", `must name at least one of ${names.join(", ")}`);
  const policy = { maximumAge, kinds };
  const encoded = encodePolicy(policy);
  if (encoded.length > MAXIMUM_POLICY_LENGTH) {
    throw refuse("", `has ${encoded.length} bytes when encoded, above the limit of ${MAXIMUM_POLICY_LENGTH}`);
  }
  try {
    // Members refuse some values that the file can express, such as long names.
    return decodePolicy(encoded);
  } catch (error) {
    throw refuse("", (error as Error).message);
  }
}

function ageOf(value: unknown, refuse: Refuse): number {
  try {
    return parseDuration(String(value), "maximumAge", RECORD_AGE);
  } catch (error) {
    throw refuse("maximumAge", (error as Error).message.replace(/^maximumAge /, ""));
  }
}

/** Returns a policy as the JSON of its file. */
export function policyFields({ maximumAge, kinds }: AttestationPolicy): object {
  const evidence = kinds.map(({ kind, measurements, versions, statuses, acceptsDebug, rules }) => {
    const name = EVIDENCE_KINDS.find(({ number }) => number === kind)?.name ?? String(kind);
    const hex = measurements.map(({ name, values }) => [name, values.toSorted(compareBytes).map(bytesToHex)] as const);
    const fields = {
      measurements: Object.fromEntries(hex),
      ...(versions.length > 0 && {
        minimumVersions: Object.fromEntries(versions.map(({ name, minimum }) => [name, minimum])),
      }),
      ...(statuses.length > 0 && { acceptStatus: statuses }),
      ...(acceptsDebug && { acceptDebug: true }),
      ...bootFields(rules),
    };
    return [name, fields] as const;
  });
  return { maximumAge: durationText(maximumAge), evidence: Object.fromEntries(evidence) };
}

/** Formats a policy as people edit it: one value a line, so that a new version of firmware is one more line. */
export function formatPolicyFile(policy: AttestationPolicy): string {
  const text = JSON.stringify(policyFields(policy), undefined, 2);
  const head = [
    "// Appraisal policy: each measurement lists the approved values. Add a line for a new version,",
    "// and remove measurements that differ between good machines.\n",
  ].join("\n");
  return `${head}${text}\n`;
}
