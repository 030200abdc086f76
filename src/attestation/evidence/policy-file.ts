/**
 * The file in which a registrar writes an appraisal policy: JSON with comments, in any encoding that editors use. Digests are
 * accepted as tools print them: in either case, with `0x`, spaces or colons.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { MAXIMUM_POLICY_LENGTH } from "../core/attestation-request.js";
import { compareBytes } from "../../base/crypto/bytes.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { isJsonObject, parseJsonObject } from "../../base/statements/json.js";
import { decodeText, wholeNumber } from "../../base/statements/text.js";
import type { Claims, EvidenceKind } from "./evidence.js";
import { EVIDENCE_KINDS } from "./kinds.js";
import { type AttestationPolicy, type KindPolicy, RECORD_AGE, decodePolicy, encodePolicy } from "./policy.js";

const FIELDS = ["maximumAge", "evidence"];
const KIND_FIELDS = ["measurements", "minimumVersions", "acceptStatus", "acceptDebug"];
const DEFAULT_AGE = "24h";

type Fields = Readonly<Record<string, unknown>>;

/** Reports a problem at a place in the file. */
type Refuse = (place: string, problem: string) => SwarmkeepError;

function objectAt(value: unknown, place: string, refuse: Refuse): Fields {
  if (isJsonObject(value)) return value as Fields;
  throw refuse(place, `must be an object in braces, not ${JSON.stringify(value) ?? "nothing"}`);
}

function expectKnown(fields: Fields, known: readonly string[], place: string, refuse: Refuse): void {
  const unknown = Object.keys(fields).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  const shown = known.length > 12 ? `${known.slice(0, 6).join(", ")}, ... ${known.at(-1)}` : known.join(", ");
  throw refuse(place === "" ? unknown : `${place}.${unknown}`, `is not known here; there are ${shown}`);
}

/** A value that may stand alone instead of in a list. */
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [value]);

function digestAt(value: unknown, lengths: readonly number[], place: string, refuse: Refuse): Uint8Array {
  const digits = typeof value === "string" ? value.replaceAll(/[\s:]/g, "").replace(/^0x/i, "").toLowerCase() : "";
  if (/^(?:[0-9a-f]{2})+$/.test(digits) && lengths.includes(digits.length / 2)) return hexToBytes(digits);
  const wanted = lengths.map((length) => 2 * length).join(" or ");
  const found = /^[0-9a-f]+$/.test(digits) ? `has ${digits.length}` : `is ${JSON.stringify(value) ?? "missing"}`;
  throw refuse(place, `must have ${wanted} hexadecimal digits, but ${found}`);
}

function kindAt(kind: EvidenceKind, value: unknown, place: string, refuse: Refuse): KindPolicy {
  const fields = objectAt(value, place, refuse);
  expectKnown(fields, KIND_FIELDS, place, refuse);
  const measured = objectAt(fields["measurements"] ?? {}, `${place}.measurements`, refuse);
  if (kind.measurements !== undefined) {
    expectKnown(measured, [...kind.measurements.keys()], `${place}.measurements`, refuse);
  }
  const measurements = Object.entries(measured).map(([name, values]) => {
    const lengths = kind.measurements?.get(name) ?? [32];
    const read = listOf(values).map((one, at) =>
      digestAt(one, lengths, `${place}.measurements.${name}[${at}]`, refuse),
    );
    if (read.length === 0) throw refuse(`${place}.measurements.${name}`, "has no approved value");
    return { name, values: [...new Map(read.map((digest) => [bytesToHex(digest), digest])).values()] };
  });
  const { names, otherwise } = kind.identifying ?? { names: Object.keys(measured), otherwise: "any machine" };
  if (!names.some((name) => measured[name] !== undefined)) {
    const wanted = names.length === 0 ? "a measurement" : names.join(" or ");
    throw refuse(`${place}.measurements`, `must list ${wanted}: without it, the policy accepts ${otherwise}`);
  }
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
  const statuses = listOf(fields["acceptStatus"] ?? []).map((status, at) => {
    if (typeof status === "string" && /^[A-Za-z]{1,64}$/.test(status) && kind.currentStatus !== undefined)
      return status;
    const why = kind.currentStatus === undefined ? `is not for ${kind.name}, which has no status` : "must be a name";
    throw refuse(`${place}.acceptStatus[${at}]`, why);
  });
  const acceptsDebug = fields["acceptDebug"] ?? false;
  if (typeof acceptsDebug !== "boolean") throw refuse(`${place}.acceptDebug`, "must be true or false");
  return { kind: kind.number, measurements, versions, statuses: [...new Set(statuses)], acceptsDebug };
}

/** @throws SwarmkeepError `bad-policy`, with the place and the correct form */
export function parsePolicyFile(content: Uint8Array, path: string): AttestationPolicy {
  const refuse: Refuse = (place, problem) =>
    new SwarmkeepError(`${path}: ${place}${place === "" ? "" : " "}${problem}`, {
      kind: "usage",
      code: "bad-policy",
      advice: "docs/attestation.md explains each field.",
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

/** Returns a policy that a machine satisfies, as long as it runs the same software. */
export function policyFor(kind: EvidenceKind, claims: Claims, maximumAge: number): AttestationPolicy {
  const measurements = [...claims.measurements].map(([name, digest]) => ({ name, values: [digest] }));
  const versions = [...claims.versions].map(([name, minimum]) => ({ name, minimum }));
  const { status } = claims;
  const statuses = status === undefined || status === kind.currentStatus ? [] : [status];
  return { maximumAge, kinds: [{ kind: kind.number, measurements, versions, statuses, acceptsDebug: claims.isDebug }] };
}

/** Formats seconds in the largest unit that divides them. */
function durationText(seconds: number): string {
  const units = [
    [86_400, "d"],
    [3_600, "h"],
    [60, "m"],
  ] as const;
  const [size, unit] = units.find(([size]) => seconds % size === 0) ?? [1, "s"];
  return `${seconds / size}${unit}`;
}

/** Formats a policy as people edit it: one value a line, so that a new version of firmware is one more line. */
export function formatPolicyFile({ maximumAge, kinds }: AttestationPolicy): string {
  const evidence = kinds.map(({ kind, measurements, versions, statuses, acceptsDebug }) => {
    const name = EVIDENCE_KINDS.find(({ number }) => number === kind)?.name ?? String(kind);
    const hex = measurements.map(({ name, values }) => [name, values.toSorted(compareBytes).map(bytesToHex)] as const);
    const fields = {
      measurements: Object.fromEntries(hex),
      ...(versions.length > 0 && {
        minimumVersions: Object.fromEntries(versions.map(({ name, minimum }) => [name, minimum])),
      }),
      ...(statuses.length > 0 && { acceptStatus: statuses }),
      ...(acceptsDebug && { acceptDebug: true }),
    };
    return [name, fields] as const;
  });
  const text = JSON.stringify(
    { maximumAge: durationText(maximumAge), evidence: Object.fromEntries(evidence) },
    undefined,
    2,
  );
  const head = [
    "// Appraisal policy: each measurement lists the approved values. Add a line for a new version,",
    "// and remove measurements that differ between good machines.\n",
  ].join("\n");
  return `${head}${text}\n`;
}
