/**
 * Reads a machine's evidence files for `attest policy`, and asks for consent before a policy accepts a weak platform.
 */
import { refused } from "../../base/statements/errors.js";
import { readInput } from "../../terminal/command.js";
import { agrees, ownTerminal } from "../shared/terminal.js";
import { nowSeconds } from "../shared/trust.js";
import { readVendorFiles } from "../../attestation/client/vendor-folder.js";
import { claimsOfLog } from "../../attestation/evidence/boot/claims.js";
import { IMAGE_SIGNER } from "../../attestation/evidence/boot/image-signature.js";
import { quoteNeeds } from "../../attestation/evidence/boot/needs.js";
import { type Claims, ENDORSEMENT_AUTHORITY, type EvidenceKind } from "../../attestation/evidence/evidence.js";
import { type Finding, findings } from "../../attestation/evidence/findings.js";
import { evidenceKind } from "../../attestation/evidence/kinds.js";
import { TPM2 } from "../../attestation/evidence/kinds/tpm2.js";
import type { AttestationPolicy, KindPolicy } from "../../attestation/evidence/policy.js";
import { evidenceFromFiles } from "../../attestation/evidence/vendor-files.js";

export interface Machine {
  readonly kind: EvidenceKind;
  readonly claims: Claims;
  /** Measurements that these files cannot show, although the machine may have them. */
  readonly unseen: readonly string[];
}

/**
 * Recognises a TPM event log: it begins with four zero bytes, the index of PCR 0. Other evidence files start with a
 * version or a tag.
 */
const isEventLog = (content: Uint8Array): boolean =>
  content.length >= 32 && content.subarray(0, 4).every((byte) => byte === 0);

/**
 * Reads a machine's measurements from its evidence files.
 * @param policy chooses which PCR bank (hash algorithm) of a TPM event log is read
 * @throws errors of files and of `EvidenceKind.verify`
 */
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

/** Returns a machine's policy violations, ignoring measurements that its files cannot contain. */
export function findingsOn({ kind, claims, unseen }: Machine, policy: AttestationPolicy): Finding[] {
  return [...findings(claims, kind, policy)].filter(({ detail }) => !unseen.includes(detail));
}

export interface Consent {
  readonly acceptDebug?: boolean;
  readonly acceptOutdated?: boolean;
}

/** Lists the ways in which a change weakens the policy for one evidence kind. */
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
 * Requires consent before a policy accepts weak platforms. Debug mode needs `--accept-debug`. Outdated platforms need
 * `--accept-outdated`, or a confirmation at the terminal.
 * @throws SwarmkeepError `machine-in-debug` or `platform-outdated`
 */
export async function expectConsent(
  before: AttestationPolicy | undefined,
  after: AttestationPolicy,
  { acceptDebug, acceptOutdated }: Consent,
  terminal = ownTerminal(),
): Promise<void> {
  const pairs = after.kinds.map((one) => [before?.kinds.find(({ kind }) => kind === one.kind), one] as const);
  if (!acceptDebug && pairs.some(([had, has]) => has.acceptsDebug && !had?.acceptsDebug)) {
    throw refused(
      "machine-in-debug",
      "the owner of the machine's host can read its memory, so its measurements prove nothing",
      "Start it without debug mode, or accept this with --accept-debug, for tests.",
    );
  }
  const accepted = pairs.flatMap(([had, has]) => concessions(had, has));
  if (accepted.length === 0 || acceptOutdated) return;
  const problem = `this machine is outdated: the policy would accept every machine with ${accepted.join(", ")}`;
  if (await agrees(terminal, `${problem}. Accept that?`)) return;
  const advice = "Update the machine and collect its evidence again, or accept this with --accept-outdated.";
  throw refused("platform-outdated", problem, advice, { accepted });
}
