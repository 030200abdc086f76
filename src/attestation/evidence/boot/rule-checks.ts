/** Applies the rules of a policy to the events behind a quote (docs/protocol/attestation.md, section 10). */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { LogEvent } from "../event-log.js";
import { commandLinesOf, exactPattern, unmatchedWord } from "./command-line.js";
import { type Boot, type Objection, PCR, isMarker } from "./events.js";
import { type BootChain, type BootRules, KNOWN_EVENT_BYTES } from "./rules.js";
import { secureBootOf } from "./secure-boot.js";

/** Registers that each rule reads, in the order in which rules are applied. */
const READS = {
  secureBoot: [PCR.secureBoot],
  authorities: [PCR.secureBoot],
  revocations: [PCR.secureBoot],
  bootChains: [PCR.applications],
  files: [PCR.files],
  commandLines: [PCR.commands, PCR.parameters],
} as const;
type Rule = keyof typeof READS;

export interface RuleFailure extends Objection {
  readonly rule: Rule;
  /** Whether the evidence lacks what the rule reads. */
  readonly isMissing: boolean;
}

const rulesIn = (rules: BootRules): Rule[] => (Object.keys(READS) as Rule[]).filter((rule) => rules[rule]);

/** Returns the PCRs whose events the rules read. Replaying the log has to give their quoted values. */
export function registersRead(rules: BootRules): number[] {
  return rulesIn(rules).flatMap((rule) => READS[rule]);
}

const hexSet = (values: readonly Uint8Array[] = []): ReadonlySet<string> => new Set(values.map(bytesToHex));
const eventsOf = ({ explained }: Boot, register: number): readonly LogEvent[] => explained.get(register) ?? [];

/** Returns the events of a register that measure code or configuration. */
export function contentOf(boot: Boot, register: number): readonly LogEvent[] {
  return eventsOf(boot, register).filter((event) => !isMarker(event, boot.bank));
}

/** Returns the programs in the order in which they started. Shim and firmware may both measure the kernel. */
export function programsOf(boot: Boot): readonly LogEvent[] {
  const events = contentOf(boot, PCR.applications);
  const digests = events.map(({ digest }) => bytesToHex(digest));
  return events.filter((_, at) => digests[at] !== digests[at - 1]);
}

function unapproved(events: readonly LogEvent[], approved: readonly Uint8Array[] | undefined): Objection[] {
  const known = hexSet(approved);
  return events
    .map((event) => ({ event, problem: "is not approved", value: bytesToHex(event.digest) }))
    .filter(({ value }) => !known.has(value));
}

/**
 * Compares the started programs with a boot chain, in order. Otherwise shim could start a kernel directly, which could
 * then forge GRUB's measurements.
 */
function departures(programs: readonly LogEvent[], chain: BootChain): Objection[] {
  const wrong = programs.slice(0, chain.length).flatMap((event, at) => unapproved([event], chain[at]));
  const excess = unapproved(programs.slice(chain.length), []);
  const problem = `only ${programs.length} of ${chain.length} programs have started`;
  return [...wrong, ...excess, ...(programs.length < chain.length ? [{ problem }] : [])];
}

function ofSecureBoot(rule: Rule, boot: Boot, rules: BootRules): Objection[] {
  const { objection, authorities, revoked } = secureBootOf(eventsOf(boot, PCR.secureBoot), boot.bank);
  if (objection !== undefined) return rule === rulesIn(rules)[0] ? [objection] : [];
  if (rule === "authorities") {
    const permitted = hexSet(rules.authorities);
    if (authorities.length === 0) return [{ problem: "no authority has signed the boot loader" }];
    return authorities
      .map(({ event, fingerprint }) => ({ event, problem: "is not permitted", value: bytesToHex(fingerprint) }))
      .filter(({ value }) => !permitted.has(value));
  }
  if (rule !== "revocations") return [];
  const present = hexSet(revoked?.fingerprints());
  const [value, ...others] = [...hexSet(rules.revocations)].filter((one) => !present.has(one));
  if (value === undefined) return [];
  const more = others.length > 0 ? ` and ${others.length} more` : "";
  return [{ event: revoked?.event, problem: `lacks the entry ${value.slice(0, 8)}${more}`, value }];
}

function ofCommandLines(boot: Boot, { commandLines: patterns = [], addOns: approved }: BootRules): Objection[] {
  const found = commandLinesOf(eventsOf(boot, PCR.commands), eventsOf(boot, PCR.parameters), boot.bank);
  if (found.objection !== undefined) return [found.objection];
  const unmatched = found.lines.flatMap(({ event, text }) => {
    const word = unmatchedWord(patterns, text);
    if (word === undefined) return [];
    return [{ event, problem: word === "" ? "ends early" : `differs at ${word}`, value: exactPattern(text) }];
  });
  const isAbsent = found.lines.length === 0 && unmatchedWord(patterns, "") !== undefined;
  const absence = isAbsent ? [{ problem: "no command line was measured" }] : [];
  return [...unmatched, ...absence, ...unapproved(found.addOns, approved)];
}

function objectionsOf(rule: Rule, boot: Boot, rules: BootRules): Objection[] {
  if (rule === "files") return unapproved(contentOf(boot, PCR.files), rules.files);
  if (rule === "commandLines") return ofCommandLines(boot, rules);
  if (rule !== "bootChains") return ofSecureBoot(rule, boot, rules);
  const programs = programsOf(boot);
  const byChain = (rules.bootChains ?? []).map((chain) => departures(programs, chain));
  return byChain.reduce((closest, one) => (one.length < closest.length ? one : closest));
}

/** Returns why the events of a register are not known; undefined if they are. */
function gapIn(boot: Boot | undefined, register: number): string | undefined {
  if (boot === undefined) return "the evidence has no event log";
  if (boot.explained.has(register)) return undefined;
  return boot.unexplained.has(register)
    ? `the event log does not explain PCR ${register}`
    : `PCR ${register} is not quoted`;
}

export function ruleFailures(boot: Boot | undefined, rules: BootRules): RuleFailure[] {
  return rulesIn(rules).flatMap((rule): RuleFailure[] => {
    const gap = READS[rule].map((register) => gapIn(boot, register)).find((one) => one !== undefined);
    if (gap !== undefined) return [{ rule, isMissing: true, problem: gap }];
    return objectionsOf(rule, boot as Boot, rules).map((objection) => ({ ...objection, rule, isMissing: false }));
  });
}

/**
 * Explains why a PCR has none of the approved values, by comparing its events with the policy's `knownEvents`. Empty if
 * there is no log, or no known events for this PCR.
 */
export function unknownEvents(boot: Boot | undefined, register: number, { knownEvents }: BootRules): Objection[] {
  const reference = knownEvents?.find((one) => one.register === register);
  if (reference === undefined || boot === undefined) return [];
  const known = hexSet(reference.digests);
  const unknown = (boot.explained.get(register) ?? boot.unexplained.get(register) ?? [])
    .filter(({ digest }) => !known.has(bytesToHex(digest.subarray(0, KNOWN_EVENT_BYTES))))
    .map((event) => ({ event, problem: "is new" }));
  if (unknown.length > 0) return unknown;
  return [{ problem: gapIn(boot, register) ?? "known events are missing, repeated or in another order" }];
}
