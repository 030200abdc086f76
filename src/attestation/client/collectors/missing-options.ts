/**
 * Refuses to collect evidence that fails a policy only because of the machine's settings. Members would sign a failing
 * record for it, which puts a good device on hold.
 */
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { shellWord } from "../../../base/statements/shell.js";
import { ENDORSEMENT_AUTHORITY } from "../../evidence/evidence.js";
import type { AttestationPolicy } from "../../evidence/policy.js";
import { kindName } from "../../evidence/words.js";
import type { EvidenceSource } from "../evidence-source.js";

/** For each kind of evidence that has one, the collector on this machine. */
export const COLLECTORS = {
  tpm2: "tpm2",
  "sev-snp": "tsm",
  tdx: "tsm",
  nitro: "nitro",
  software: "software",
} as const;

/** The settings that decide what evidence shows. */
interface Collecting {
  readonly kind: (typeof COLLECTORS)[keyof typeof COLLECTORS] | "command";
  readonly authorities?: readonly string[];
  readonly files?: readonly string[];
}

/** Most files that an error names. */
const NAMED_FILES = 4;

/** Returns a source that fails with `evidence-option-missing` if the settings cannot satisfy the policy. */
export function checkingOptions(settings: Collecting, source: EvidenceSource): EvidenceSource {
  return async (nonce, signal, policy) => {
    if (policy === undefined) return source(nonce, signal);
    // Only their evidence shows which kind a command or the kernel collects.
    if (settings.kind !== "command" && settings.kind !== "tsm") expectOptions(settings, settings.kind, policy);
    if (settings.kind === "tsm" && !policy.kinds.some(({ kind }) => collectorOf(kindName(kind)) === "tsm"))
      throw otherKind("sev-snp or tdx", policy);
    const collected = await source(nonce, signal, policy);
    expectOptions(settings, kindName(collected.kind), policy);
    return collected;
  };
}

function collectorOf(kind: string): Collecting["kind"] | undefined {
  return COLLECTORS[kind as keyof typeof COLLECTORS];
}

function expectOptions(
  { kind: collector, authorities, files }: Collecting,
  kind: string,
  policy: AttestationPolicy,
): void {
  if (!policy.kinds.some((one) => kindName(one.kind) === kind)) throw otherKind(kind, policy);
  const names = measurementsOf(policy, kind);
  if (collector === "tpm2" && authorities === undefined && names.includes(ENDORSEMENT_AUTHORITY)) {
    throw optionMissing(
      "the policy names a TPM manufacturer's CA, whose certificate it lacks",
      "--endorsement-authority <file>",
    );
  }
  const unmeasured = collector === "software" ? names.filter((name) => !files?.includes(name)) : [];
  if (unmeasured[0] !== undefined)
    throw optionMissing(`the policy lists ${unmeasured[0]}, which it does not measure`, optionsFor(policy, kind));
}

function measurementsOf({ kinds }: AttestationPolicy, kind: string): string[] {
  return kinds.find((one) => kindName(one.kind) === kind)?.measurements.map(({ name }) => name) ?? [];
}

function optionsFor(policy: AttestationPolicy, kind: string): string {
  const names = measurementsOf(policy, kind);
  if (collectorOf(kind) === undefined) return "--collect <command>";
  if (names.includes(ENDORSEMENT_AUTHORITY) && kind === "tpm2") return "--endorsement-authority <file>";
  if (kind !== "software") return `--evidence ${kind}`;
  return `--evidence software --file ${names.length > NAMED_FILES ? "<file...>" : names.map(shellWord).join(" ")}`;
}

function otherKind(collected: string, policy: AttestationPolicy): SwarmkeepError {
  const kinds = policy.kinds.map(({ kind }) => kindName(kind));
  return optionMissing(
    `the policy accepts evidence of the kind ${kinds.join(" or ")}, but it collects ${collected}`,
    [...new Set(kinds.map((kind) => optionsFor(policy, kind)))].join(" or "),
  );
}

/** @param option the words to add to the command */
export function optionMissing(problem: string, option: string): SwarmkeepError {
  return new SwarmkeepError(`this device needs ${option} to attest: ${problem}`, {
    kind: "usage",
    code: "evidence-option-missing",
    advice:
      "No evidence was sent. Add this to the device's options for evidence, and give them to `swarmkeep device renew`. Without a certificate, repeat `swarmkeep device join` or `swarmkeep device enroll` with them.",
    details: { option },
  });
}
