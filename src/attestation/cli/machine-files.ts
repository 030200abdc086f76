/** Machines from the files that `attest policy` takes, and the questions before a policy accepts a weak one. */
import { refused } from "../../base/statements/errors.js";
import { readInput } from "../../cli/shared/command.js";
import { ownTerminal } from "../../cli/shared/terminal.js";
import { nowSeconds } from "../../cli/shared/trust.js";
import { readVendorFiles } from "../client/vendor-folder.js";
import { claimsOfLog } from "../evidence/boot/claims.js";
import { IMAGE_SIGNER } from "../evidence/boot/image-signature.js";
import { quoteNeeds } from "../evidence/boot/needs.js";
import { type Claims, ENDORSEMENT_AUTHORITY, type EvidenceKind } from "../evidence/evidence.js";
import { type Finding, findings } from "../evidence/findings.js";
import { evidenceKind } from "../evidence/kinds.js";
import { TPM2 } from "../evidence/kinds/tpm2.js";
import type { AttestationPolicy, KindPolicy } from "../evidence/policy.js";
import { evidenceFromFiles } from "../evidence/vendor-files.js";

export interface Machine {
  readonly kind: EvidenceKind;
  readonly claims: Claims;
  /** Measurements that these files cannot show, although the machine may have them. */
  readonly unseen: readonly string[];
}

/** The first event of a log is for PCR 0; all other files start with a version or a tag. */
const isEventLog = (content: Uint8Array): boolean =>
  content.length >= 32 && content.subarray(0, 4).every((byte) => byte === 0);

/** @param policy chooses the bank of an event log @throws errors of files and of `EvidenceKind.verify` */
export async function readMachine(paths: readonly string[], policy?: AttestationPolicy): Promise<Machine> {
  const files = await readVendorFiles(paths, readInput);
  const [first = new Uint8Array()] = files;
  if (files.length === 1 && isEventLog(first)) {
    const unseen = [ENDORSEMENT_AUTHORITY, "attestationKey", IMAGE_SIGNER];
    return { kind: TPM2, claims: claimsOfLog(first, quoteNeeds(policy).banks), unseen };
  }
  const { kind: number, evidence } = evidenceFromFiles(files);
  const kind = evidenceKind(number);
  return { kind, claims: kind.verify(evidence, nowSeconds()), unseen: [ENDORSEMENT_AUTHORITY] };
}

/** Returns the objections of a policy, except to measurements that the files cannot show. */
export function findingsOn({ kind, claims, unseen }: Machine, policy: AttestationPolicy): Finding[] {
  return [...findings(claims, kind, policy)].filter(({ detail }) => !unseen.includes(detail));
}

export interface Consent {
  readonly acceptDebug?: boolean;
  readonly acceptOutdated?: boolean;
}

/** Returns the weaker platforms that a kind's policy accepts after a change. */
function concessions(before: KindPolicy | undefined, after: KindPolicy): string[] {
  const minima = new Map(after.versions.map(({ name, minimum }) => [name, minimum]));
  const dropped = (before?.rules?.revocations?.length ?? 0) - (after.rules?.revocations?.length ?? 0);
  return [
    ...after.statuses.filter((one) => !before?.statuses.includes(one)).map((one) => `the vendor's status ${one}`),
    ...(after.rules?.acceptsSha1 && !before?.rules?.acceptsSha1 ? ["measurements in SHA-1"] : []),
    ...(before?.versions ?? [])
      .filter(({ name, minimum }) => (minima.get(name) ?? 0) < minimum)
      .map(({ name, minimum }) => `${name} ${minima.get(name) ?? 0} instead of ${minimum}`),
    ...(dropped > 0 ? [`${dropped} fewer revocations in dbx`] : []),
  ];
}

/**
 * Asks at the terminal before a policy accepts outdated platforms; without a terminal it takes an option.
 * @throws SwarmkeepError `machine-in-debug` or `platform-outdated`
 */
export async function expectConsent(
  before: AttestationPolicy | undefined,
  after: AttestationPolicy,
  { acceptDebug, acceptOutdated }: Consent,
  { ask } = ownTerminal(),
): Promise<void> {
  const pairs = after.kinds.map((one) => [before?.kinds.find(({ kind }) => kind === one.kind), one] as const);
  if (!acceptDebug && pairs.some(([had, has]) => has.acceptsDebug && !had?.acceptsDebug)) {
    throw refused(
      "machine-in-debug",
      "the owner of the machine's host can read its memory, so that its measurements prove nothing",
      "Start it without debug mode, or accept this with --accept-debug, for tests.",
    );
  }
  const accepted = pairs.flatMap(([had, has]) => concessions(had, has));
  if (accepted.length === 0 || acceptOutdated) return;
  const problem = `this machine is outdated: the policy would accept every machine with ${accepted.join(", ")}`;
  if (/^y(es)?$/i.test((await ask?.(`${problem}. Accept that? [y/N] `))?.trim() ?? "")) return;
  const advice = "Update the machine and collect its evidence again, or accept this with --accept-outdated.";
  throw refused("platform-outdated", problem, advice, { accepted });
}
