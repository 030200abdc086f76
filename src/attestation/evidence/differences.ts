/** Differences between policies and between machines, as lines for people. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { eventInWords } from "./boot/events.js";
import type { LogEvent } from "./event-log.js";
import type { Claims } from "./evidence.js";
import type { AttestationPolicy } from "./policy.js";
import { policyFields } from "./policy-file.js";

/** Returns "- item" for each one that only the first list has, then "+ item" for those of the second. */
function changes(before: readonly string[], after: readonly string[]): string[] {
  const [had, has] = [new Set(before), new Set(after)];
  return [
    ...[...had].filter((line) => !has.has(line)).map((line) => `- ${line}`),
    ...[...has].filter((line) => !had.has(line)).map((line) => `+ ${line}`),
  ];
}

/**
 * Flattens JSON into one line per value, with its path. Only nested arrays (boot chains and their stages) get an index,
 * because the order of other lists does not matter.
 */
function flattened(value: unknown, place: string): string[] {
  if (Array.isArray(value))
    return value.flatMap((one, at) => flattened(one, Array.isArray(one) ? `${place}[${at}]` : place));
  if (typeof value !== "object" || value === null) return [`${place} ${String(value)}`];
  return Object.entries(value)
    .filter(([name]) => name !== "knownEvents")
    .flatMap(([name, inner]) => flattened(inner, place === "" ? name : `${place}.${name}`));
}

export function policyDifferences(before: AttestationPolicy, after: AttestationPolicy): string[] {
  return changes(flattened(policyFields(before), ""), flattened(policyFields(after), ""));
}

function factsOf({ measurements, versions, status, isDebug }: Claims): string[] {
  return [
    ...[...measurements].map(([name, value]) => `${name} ${bytesToHex(value)}`),
    ...[...versions].map(([name, version]) => `version ${name} ${version}`),
    ...(status === undefined ? [] : [`status ${status}`]),
    ...(isDebug ? ["debug mode"] : []),
  ];
}

function eventsOf({ boot }: Claims): LogEvent[] {
  return [...(boot?.explained.values() ?? []), ...(boot?.unexplained.values() ?? [])].flat();
}

/** Returns the events that the other log does not have, or has less often. */
function eventsOnlyIn(one: Claims, other: Claims): string[] {
  const nameOf = ({ register, digest }: LogEvent): string => `${register} ${bytesToHex(digest)}`;
  const left = new Map<string, number>();
  for (const name of eventsOf(other).map(nameOf)) left.set(name, (left.get(name) ?? 0) + 1);
  const unmatched = eventsOf(one).filter((event) => {
    const count = left.get(nameOf(event)) ?? 0;
    left.set(nameOf(event), count - 1);
    return count <= 0;
  });
  const gaps = [...(one.boot?.unexplained.keys() ?? [])].filter((register) => !other.boot?.unexplained.has(register));
  return [...unmatched.map(eventInWords), ...gaps.map((register) => `the event log does not explain PCR ${register}`)];
}

export function machineDifferences(before: Claims, after: Claims): string[] {
  const events = before.boot && after.boot ? changes(eventsOnlyIn(before, after), eventsOnlyIn(after, before)) : [];
  return [...changes(factsOf(before), factsOf(after)), ...events];
}
