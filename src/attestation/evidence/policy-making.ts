/** Makes policies from machines that are known to be good. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { refused } from "../../base/statements/errors.js";
import { commandLinesOf, exactPattern, unmatchedWord } from "./boot/command-line.js";
import { type Boot, PCR } from "./boot/events.js";
import { IMAGE_SIGNER } from "./boot/image-signature.js";
import { registerNamed } from "./boot/needs.js";
import { contentOf, programsOf, ruleFailures } from "./boot/rule-checks.js";
import { type BootChain, type BootRules, KNOWN_EVENT_BYTES, distinct } from "./boot/rules.js";
import { secureBootOf } from "./boot/secure-boot.js";
import type { Claims, EvidenceKind } from "./evidence.js";
import { type AttestationPolicy, type KindPolicy, isUnset } from "./policy.js";
import { versionsToDemand, versionsWith } from "./versions.js";

/** The PCRs for firmware and option ROM code, which no rule covers. */
const FIRMWARE_CODE = [0, 2];
/** Windows measures binary structures into PCR 12, which begin like UTF-16 but are no text. */
const BINARY = /(?!\s)\p{Cc}|\p{Cs}/u;

/** Returns every rule that the log can support, with the values of this machine. */
function rulesOf(boot: Boot): BootRules {
  const { bank, explained } = boot;
  const { objection, authorities, revoked } = secureBootOf(explained.get(PCR.secureBoot) ?? [], bank);
  const {
    lines,
    addOns,
    objection: unreadable,
  } = commandLinesOf(explained.get(PCR.commands) ?? [], explained.get(PCR.parameters) ?? [], bank);
  const patterns = lines.length === 0 ? [""] : [...new Set(lines.map(({ text }) => exactPattern(text)))];
  const isReadable = unreadable === undefined && !patterns.some((pattern) => BINARY.test(pattern));
  // If the command lines are unreadable, the policy lists the values of PCR 8 and 12 instead of a `commandLines` rule.
  // That requires both to be quoted; otherwise nothing would restrict the missing one.
  const isQuoted = [PCR.commands, PCR.parameters].every((one) => explained.has(one) || boot.unexplained.has(one));
  const hasCommandLines = isReadable || !isQuoted;
  const programs = programsOf(boot).map(({ digest }) => [digest]);
  const isEnforced = objection === undefined;
  const revocations = distinct(revoked?.fingerprints() ?? []);
  return {
    secureBoot: isEnforced,
    authorities: isEnforced && authorities.length > 0 ? distinct(authorities.map((one) => one.fingerprint)) : undefined,
    revocations: isEnforced && revocations.length > 0 ? revocations : undefined,
    bootChains: programs.length > 0 ? [programs] : undefined,
    files: distinct(contentOf(boot, PCR.files).map(({ digest }) => digest)),
    ...(hasCommandLines && { commandLines: patterns, addOns: distinct(addOns.map(({ digest }) => digest)) }),
  };
}

function knownEventsOf(boot: Boot | undefined, measurements: KindPolicy["measurements"]): BootRules["knownEvents"] {
  const known = measurements.flatMap(({ name }) => {
    const register = registerNamed(name);
    const events =
      register === undefined ? undefined : (boot?.explained.get(register) ?? boot?.unexplained.get(register));
    if (register === undefined || events === undefined) return [];
    return [{ register, digests: distinct(events.map(({ digest }) => digest.subarray(0, KNOWN_EVENT_BYTES))) }];
  });
  return known.length > 0 ? known : undefined;
}

/** Checks that the measured boot satisfies the rules. @throws SwarmkeepError `rules-unsatisfied` */
function expectRulesHold({ boot }: Claims, rules: BootRules): void {
  const [failure] = ruleFailures(boot, rules);
  if (failure === undefined) return;
  const { rule, event, problem } = failure;
  throw refused(
    "rules-unsatisfied",
    `this machine cannot satisfy the rule ${rule}: ${event ? `event ${event.number} ` : ""}${problem}`,
    "Collect its evidence as root, who can read the logs, with Secure Boot as on the others; or use a policy without this rule.",
    { rule },
  );
}

/**
 * Derives boot rules from a good machine's event log, and checks that the machine satisfies them.
 * @throws SwarmkeepError `rules-unsatisfied`
 */
function rulesFor(claims: Claims): BootRules {
  const all = claims.boot === undefined ? { secureBoot: true } : rulesOf(claims.boot);
  // An image signature covers kernel and initrd across updates, so their digests need not be listed.
  const isSigned = claims.measurements.has(IMAGE_SIGNER) && all.authorities !== undefined;
  const rules = isSigned ? { ...all, bootChains: undefined, files: undefined } : all;
  expectRulesHold(claims, rules);
  return rules;
}

/**
 * Returns the machine's measurements for a policy. Omits identifying measurements that are all zeros, since they would
 * match every machine that has not set them.
 */
function measurementsOf(kind: EvidenceKind, claims: Claims): KindPolicy["measurements"] {
  return [...claims.measurements]
    .filter(([name, value]) => !(kind.identifying?.names.includes(name) && isUnset(value)))
    .map(([name, value]) => ({ name, values: [value] }));
}

const statusesOf = (kind: EvidenceKind, { status }: Claims): string[] =>
  status === undefined || status === kind.currentStatus ? [] : [status];

/**
 * Returns a policy that a machine satisfies, as long as it runs the same software.
 * @param options `rules`: describe the boot by rules over the event log instead of final values of registers
 * @throws SwarmkeepError `rules-unsatisfied`
 */
export function policyFor(
  kind: EvidenceKind,
  claims: Claims,
  maximumAge: number,
  options: { readonly rules?: boolean | undefined } = {},
): AttestationPolicy {
  const described = options.rules ? rulesFor(claims) : undefined;
  // For PCRs that no rule covers, the policy lists their quoted values.
  const kept = [
    ...FIRMWARE_CODE,
    ...((described?.bootChains ?? described?.authorities) ? [] : [PCR.applications]),
    ...(described?.commandLines ? [] : [PCR.commands, PCR.parameters]),
  ];
  const measurements = measurementsOf(kind, claims).filter(({ name }) => {
    if (described === undefined) return name !== IMAGE_SIGNER;
    const register = registerNamed(name);
    return register === undefined ? name !== "secureBoot" : kept.includes(register);
  });
  const knownEvents = knownEventsOf(claims.boot, measurements);
  const rules = { ...described, ...(knownEvents && { knownEvents }), ...(claims.usesSha1 && { acceptsSha1: true }) };
  const own = {
    kind: kind.number,
    measurements,
    versions: [...versionsToDemand(claims)].map(([name, minimum]) => ({ name, minimum })),
    statuses: statusesOf(kind, claims),
    acceptsDebug: claims.isDebug,
    ...(Object.keys(rules).length > 0 && { rules }),
  };
  return { maximumAge, kinds: [own] };
}

const union = (a: readonly Uint8Array[] = [], b: readonly Uint8Array[] = []): Uint8Array[] => distinct([...a, ...b]);

/**
 * Merges the booted programs into the approved boot chain of the same length, unless an approved chain already matches.
 */
function chainsWith(chains: readonly BootChain[], boot: Boot, added: BootChain | undefined): readonly BootChain[] {
  if (added === undefined || ruleFailures(boot, { bootChains: chains }).length === 0) return chains;
  const at = chains.findIndex(({ length }) => length === added.length);
  if (at < 0) return [...chains, added];
  return chains.with(
    at,
    added.map((programs, stage) => union(chains[at]?.[stage], programs)),
  );
}

/**
 * Adjusts the policy's existing rules so that they also admit this boot. A Secure Boot requirement is never dropped.
 */
function rulesWith(rules: BootRules, boot: Boot, measurements: KindPolicy["measurements"]): BootRules {
  const own = rulesOf(boot);
  const { authorities, revocations, bootChains, files, commandLines, addOns, knownEvents } = rules;
  const revoked = new Set(own.revocations?.map(bytesToHex));
  const common = revocations?.filter((one) => revoked.has(bytesToHex(one)));
  const unmatched = (own.commandLines ?? []).filter(
    (pattern) => unmatchedWord(commandLines ?? [], pattern.replaceAll("\\*", "*")) !== undefined,
  );
  const events = knownEventsOf(boot, measurements);
  return {
    ...rules,
    secureBoot: rules.secureBoot || common?.length === 0,
    authorities: authorities && union(authorities, own.authorities),
    revocations: common?.length ? common : undefined,
    bootChains: bootChains && chainsWith(bootChains, boot, own.bootChains?.[0]),
    files: files && union(files, own.files),
    commandLines: commandLines && [...commandLines, ...unmatched],
    addOns: commandLines && union(addOns, own.addOns),
    knownEvents: knownEvents?.map(({ register, digests }) => ({
      register,
      digests: union(digests, events?.find((one) => one.register === register)?.digests),
    })),
  };
}

/**
 * Returns a policy that also admits this machine. Measurements and rules that the registrar has removed are not added
 * again, and measurements that the evidence lacks are left unchanged.
 * @throws SwarmkeepError `rules-unsatisfied`
 */
export function policyWith(policy: AttestationPolicy, kind: EvidenceKind, claims: Claims): AttestationPolicy {
  const known = policy.kinds.find((one) => one.kind === kind.number);
  if (known === undefined)
    return { ...policy, kinds: [...policy.kinds, ...policyFor(kind, claims, policy.maximumAge).kinds] };
  const own = new Map(measurementsOf(kind, claims).map(({ name, values }) => [name, values]));
  // Never add "off" as an approved value: that would remove the Secure Boot requirement.
  if (claims.measurements.get("secureBoot")?.[0] !== 1) own.delete("secureBoot");
  const measurements = known.measurements.map(({ name, values }) => ({ name, values: union(values, own.get(name)) }));
  const widened = known.rules && claims.boot ? rulesWith(known.rules, claims.boot, measurements) : known.rules;
  const rules = claims.usesSha1 ? { ...widened, acceptsSha1: true } : widened;
  expectRulesHold(claims, rules ?? {});
  const merged = {
    kind: kind.number,
    measurements,
    versions: versionsWith(known.versions, claims),
    statuses: [...new Set([...known.statuses, ...statusesOf(kind, claims)])],
    acceptsDebug: known.acceptsDebug || claims.isDebug,
    ...(rules && { rules }),
  };
  return { ...policy, kinds: policy.kinds.map((one) => (one === known ? merged : one)) };
}
