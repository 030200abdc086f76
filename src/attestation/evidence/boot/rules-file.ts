/** Rules over the event log in a policy's file. */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { KindPolicy } from "../policy.js";
import { type Fields, type Refuse, digestsAt, expectKnown, flagAt, listOf, objectAt } from "../policy-fields.js";
import { BANK_BYTES } from "../tpm/banks.js";
import { patternProblem } from "./command-line.js";
import { IMAGE_SIGNER } from "./image-signature.js";
import { registerNamed } from "./needs.js";
import { type BootRules, KNOWN_EVENT_BYTES } from "./rules.js";

/** The additional policy fields for kinds of evidence that include a TPM quote. */
export const BOOT_FIELDS = ["eventLog", "knownEvents", "acceptSha1"];
const RULES = ["secureBoot", "authorities", "revocations", "bootChains", "files", "commandLines", "addOns"];
const DIGEST_LENGTHS = Object.values(BANK_BYTES);

function rulesAt(value: unknown, place: string, refuse: Refuse): BootRules {
  const fields = objectAt(value ?? {}, place, refuse);
  expectKnown(fields, RULES, place, refuse);
  const filled = <T>(items: readonly T[], at: string): readonly T[] => {
    if (items.length > 0) return items;
    throw refuse(at, "is empty: list a value, or remove it");
  };
  const rule = <T>(name: string, read: (value: unknown, at: string) => T): T | undefined =>
    fields[name] === undefined ? undefined : read(fields[name], `${place}.${name}`);
  const digests = (one: unknown, at: string): Uint8Array[] => digestsAt(one, DIGEST_LENGTHS, at, refuse);
  const fingerprints = (one: unknown, at: string): readonly Uint8Array[] =>
    filled(digestsAt(one, [32], at, refuse), at);
  const each = <T>(list: unknown, at: string, read: (value: unknown, at: string) => T): readonly T[] =>
    filled(listOf(list), at).map((one, position) => read(one, `${at}[${position}]`));
  const chain = (one: unknown, at: string): readonly (readonly Uint8Array[])[] => {
    if (!Array.isArray(one))
      throw refuse(at, "must be a list with the approved digests of each program, in their order");
    return each(one, at, (stage, inner) => filled(digests(stage, inner), inner));
  };
  const pattern = (one: unknown, at: string): string => {
    const problem = typeof one === "string" ? patternProblem(one) : "must be a text in quotes";
    if (problem === undefined) return one as string;
    throw refuse(at, problem);
  };
  return {
    secureBoot: flagAt(fields["secureBoot"], `${place}.secureBoot`, refuse),
    authorities: rule("authorities", fingerprints),
    revocations: rule("revocations", fingerprints),
    bootChains: rule("bootChains", (list, at) => each(list, at, chain)),
    files: rule("files", digests),
    commandLines: rule("commandLines", (list, at) => each(list, at, pattern)),
    addOns: rule("addOns", digests),
  };
}

/**
 * Parses `knownEvents`. Ignores PCRs that are not among the policy's measurements, so a registrar who removes a PCR
 * there need not remove its events too.
 */
function knownEventsAt(
  value: unknown,
  names: readonly string[],
  place: string,
  refuse: Refuse,
): BootRules["knownEvents"] {
  return Object.entries(objectAt(value ?? {}, place, refuse)).flatMap(([name, text]) => {
    const register = registerNamed(name);
    if (register === undefined) throw refuse(`${place}.${name}`, "is not a register, such as pcr4");
    const words = typeof text === "string" ? text.split(" ").filter((word) => word !== "") : text;
    const digests = digestsAt(words, [KNOWN_EVENT_BYTES], `${place}.${name}`, refuse);
    return names.includes(name) ? [{ register, digests }] : [];
  });
}

/**
 * Parses the boot rules of one kind of evidence. Refuses rules that would give false assurance, such as a rule on files
 * when nothing restricts the boot loader that measures them.
 */
export function bootRulesAt(
  fields: Fields,
  measurements: KindPolicy["measurements"],
  place: string,
  refuse: Refuse,
): BootRules {
  const names = measurements.map(({ name }) => name);
  const rules = rulesAt(fields["eventLog"], `${place}.eventLog`, refuse);
  const acceptsSha1 = flagAt(fields["acceptSha1"], `${place}.acceptSha1`, refuse);
  if (rules.addOns !== undefined && rules.commandLines === undefined) {
    throw refuse(`${place}.eventLog.addOns`, "applies only together with commandLines");
  }
  // An unapproved boot loader could leave a PCR untouched, and its system could then extend it with approved digests.
  // So the following rules require that the policy also restricts the boot loader.
  const isLoaderKnown =
    rules.bootChains ?? rules.authorities ?? names.find((name) => name === "pcr4" || name === "pcr7");
  const dependent = [
    rules.files && "eventLog.files",
    rules.commandLines && "eventLog.commandLines",
    names.includes(IMAGE_SIGNER) ? `measurements.${IMAGE_SIGNER}` : undefined,
  ].find((one) => one !== undefined);
  if (isLoaderKnown === undefined && dependent !== undefined) {
    const problem =
      "needs bootChains, authorities, pcr4 or pcr7: otherwise any boot loader can invent these measurements";
    throw refuse(`${place}.${dependent}`, problem);
  }
  const weak = measurements.find(
    ({ name, values }) => registerNamed(name) !== undefined && values.some(({ length }) => length === BANK_BYTES.sha1),
  );
  if (weak !== undefined && !acceptsSha1) {
    throw refuse(`${place}.measurements.${weak.name}`, "has 40 hexadecimal digits: a value of SHA-1 needs acceptSha1");
  }
  return {
    ...rules,
    acceptsSha1,
    knownEvents: knownEventsAt(fields["knownEvents"], names, `${place}.knownEvents`, refuse),
  };
}

/** Returns the fields that `bootRulesAt` reads. */
export function bootFields(rules: BootRules = {}): Fields {
  const { acceptsSha1, secureBoot, authorities, revocations, bootChains, files, commandLines, addOns, knownEvents } =
    rules;
  const all = {
    secureBoot: secureBoot || undefined,
    authorities: authorities?.map(bytesToHex),
    bootChains: bootChains?.map((chain) => chain.map((stage) => stage.map(bytesToHex))),
    commandLines,
    addOns: addOns?.length ? addOns.map(bytesToHex) : undefined,
    files: files?.map(bytesToHex),
    revocations: revocations?.map(bytesToHex),
  };
  const eventLog = Object.entries(all).filter(([, rule]) => rule !== undefined);
  const known =
    knownEvents?.map(({ register, digests }) => [`pcr${register}`, digests.map(bytesToHex).join(" ")]) ?? [];
  return {
    ...(acceptsSha1 && { acceptSha1: true }),
    ...(eventLog.length > 0 && { eventLog: Object.fromEntries(eventLog) }),
    ...(known.length > 0 && { knownEvents: Object.fromEntries(known) }),
  };
}
