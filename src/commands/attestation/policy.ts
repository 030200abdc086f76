/** `attest policy init | add | check | diff`: files of appraisal policies. */
import { sha256 } from "@noble/hashes/sha2.js";
import type { Command } from "commander";

import { equalBytes } from "../../base/crypto/bytes.js";
import { leafAmong, outlineOf } from "../../base/encoding/files/outline.js";
import { PUBLIC_FILE } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseDuration } from "../../base/runtime/option-values.js";
import { readReplaced, writeOutput } from "../../base/runtime/output.js";
import { refused } from "../../base/statements/errors.js";
import { decodeText } from "../../base/statements/text.js";
import { type CommandContext, action, describe, readInput } from "../../terminal/command.js";
import { DEFAULT_REGISTERS } from "../../attestation/evidence/boot/claims.js";
import { IMAGE_SIGNER } from "../../attestation/evidence/boot/image-signature.js";
import { machineDifferences, policyDifferences } from "../../attestation/evidence/differences.js";
import { type Claims, ENDORSEMENT_AUTHORITY } from "../../attestation/evidence/evidence.js";
import { type AttestationPolicy, RECORD_AGE, encodePolicy, policyDigest } from "../../attestation/evidence/policy.js";
import { withCommentsOf } from "../../attestation/evidence/policy-comments.js";
import { formatPolicyFile, parsePolicyFile } from "../../attestation/evidence/policy-file.js";
import { policyFor, policyWith } from "../../attestation/evidence/policy-making.js";
import { revisionOfPolicy } from "../../attestation/evidence/revision.js";
import { REVOCATION_LISTS } from "../../attestation/evidence/versions.js";
import { kindName, verdictInWords } from "../../attestation/evidence/words.js";
import { readCertificates } from "./evidence-options.js";
import { type Consent, type Machine, expectConsent, findingsOn, readMachine } from "./machine-files.js";

/** No shorter than the default of certificates on any chain, since they end with their records. */
const LIFETIME = "4d";

function withMachineOptions(command: Command): Command {
  return command
    .requiredOption(
      "--from <file...>",
      "evidence from `swarmkeep attest evidence`, an event log, or the files or folder of a vendor's tools",
    )
    .option("--accept-debug", "accept machines whose memory the owner of the host can read")
    .option(
      "--accept-outdated",
      "do not ask before accepting a vendor's warning, SHA-1, lower versions or fewer revocations",
    );
}

export function registerPolicyFiles(policy: Command): void {
  withMachineOptions(policy.command("init"))
    .description("make a policy from a machine that is known to be good")
    .option("--rules", "describe the boot by rules over the event log, instead of by final values of registers")
    .option("--lifetime <time>", "how long a record is valid; devices survive an outage of a third of it", LIFETIME)
    .option(
      "--endorsement-authority <file>",
      "certificate of an authority: accept each TPM that it certifies, instead of only this machine's",
    )
    .option("--out <file>", "write the policy to this file instead of the standard output")
    .action(action(init));
  withMachineOptions(policy.command("add"))
    .description("extend a policy to accept another known-good machine or software release")
    .argument("<file>", "the policy")
    .option("--out <file>", "write the result to this file instead of replacing the policy")
    .action(action(add));
  policy
    .command("check")
    .description("check a policy, and print its digest, which records contain")
    .argument("<file>", "the policy")
    .action(action(check));
  policy
    .command("diff")
    .description("show why a policy rejects a machine, or how two policies or two machines differ")
    .argument("<first>", "a policy, evidence or an event log")
    .argument("[second]", "another one")
    .option("--from <file...>", "the second machine, from a vendor's files")
    .option("--check", "exit with 4 if the policy refuses the machine, or if there is a difference")
    .action(action(diff));
}

interface InitOptions extends Consent {
  readonly from: readonly string[];
  readonly rules?: boolean;
  readonly lifetime: string;
  readonly endorsementAuthority?: string;
  readonly out?: string;
}

/** Replaces the machine's own attestation key by the authority that certifies its TPM. */
function endorsedBy(authority: Uint8Array, claims: Claims): Claims {
  const others = [...claims.measurements].filter(([name]) => name !== "attestationKey");
  return { ...claims, measurements: new Map([[ENDORSEMENT_AUTHORITY, sha256(authority)], ...others]) };
}

/** @throws SwarmkeepError `machine-unidentified` */
function expectIdentified({ kind, claims }: Machine, policy: AttestationPolicy): void {
  const listed = policy.kinds.flatMap(({ measurements }) => measurements.map(({ name }) => name));
  const { names, otherwise } = kind.identifying ?? { names: listed, otherwise: "any machine" };
  if (names.some((name) => listed.includes(name))) return;
  const zeros = names.filter((name) => claims.measurements.has(name));
  throw refused(
    "machine-unidentified",
    `${zeros.length > 0 ? `${zeros.join(" and ")} consist of zeros` : `the files show no ${names.join(" or ")}`}, so that the policy would accept ${otherwise}`,
    zeros.length > 0
      ? "Use evidence of a machine that is not in debug mode."
      : "An event log does not identify a machine: give the TPMs' --endorsement-authority, or use a file of `attest evidence`.",
  );
}

/** Returns warnings about things that a new policy does not check, although its author may assume that it does. */
function cautions({ claims }: Machine, { kinds: [own] }: AttestationPolicy, hasRules: boolean): string[] {
  const isQuote = claims.usesSha1 !== undefined;
  const unquoted = DEFAULT_REGISTERS.filter((register) => !claims.measurements.has(`pcr${register}`));
  const versions =
    own?.versions.filter(({ name }) => name !== REVOCATION_LISTS).map(({ name, minimum }) => `${name} ${minimum}`) ??
    [];
  return [
    isQuote &&
      unquoted.length > 0 &&
      `the evidence lacks PCR ${unquoted.join(", ")}, which the policy therefore does not cover`,
    hasRules &&
      !own?.rules?.secureBoot &&
      "this machine does not enforce Secure Boot, so the policy does not require it",
    hasRules &&
      own?.rules?.commandLines === undefined &&
      "the log has no readable kernel command line, so the policy lists the values of pcr8 and pcr12. Windows changes pcr12 with each start: removing it admits later starts, but also other boot options",
    own?.rules?.authorities !== undefined &&
      own.rules.bootChains === undefined &&
      `any other system that the listed authorities have signed can imitate ${IMAGE_SIGNER}: unless they are only your own, add bootChains`,
    versions.length > 0 &&
      claims.status === undefined &&
      `the vendor reports no status: compare the accepted versions (${versions.join(", ")}) with its security bulletins`,
  ].filter((one) => one !== false);
}

async function init(context: CommandContext, options: InitOptions): Promise<void> {
  const { from, rules = false, lifetime, endorsementAuthority, out } = options;
  const maximumAge = parseDuration(lifetime, "--lifetime", RECORD_AGE);
  const machine = await readMachine(from);
  const { kind, claims } = machine;
  const given = endorsementAuthority === undefined ? [] : await readCertificates(endorsementAuthority);
  // PKCS#7 has no first certificate. Its lowest authority admits the fewest TPMs.
  const isPacked = given.length > 1 && given[0]?.isPacked;
  const authority = ((isPacked && leafAmong(given.filter((one) => outlineOf(one).isAuthority))) || given[0])?.der;
  const approved = authority === undefined ? claims : endorsedBy(authority, claims);
  const policy = policyFor(kind, approved, maximumAge, { rules });
  await expectConsent(undefined, policy, options);
  expectIdentified(machine, policy);
  const text = formatPolicyFile(policy);
  const digest = policyDigest(encodePolicy(parsePolicyFile(Buffer.from(text), "the new policy")));
  const warnings = cautions(machine, policy, rules);
  if (given.length > 1) {
    const count = `only the ${isPacked ? "lowest" : "first"} of the ${given.length} certificates in ${endorsementAuthority}`;
    warnings.push(`the policy names ${count}: add the SHA-256 of other authorities to ${ENDORSEMENT_AUTHORITY}`);
  }
  if (context.globals.json !== true) for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`);
  if (out === undefined) return context.print({ digest, policy: text, warnings }, text.trimEnd());
  // Never overwrite a different policy, because it may contain values that were added by hand.
  const existing = await readReplaced(out);
  if (existing !== undefined && !equalBytes(existing, Buffer.from(text))) {
    throw new SwarmkeepError(`${out} already exists, and differs from this machine's policy`, {
      kind: "usage",
      code: "policy-exists",
      advice: "Add the machine to it with `swarmkeep attest policy add`, or write the policy to another file.",
    });
  }
  await writeOutput(out, text, PUBLIC_FILE);
  context.print(
    { digest, file: out, warnings },
    `the policy is in ${out}: check each line, and give the file to the machines`,
  );
}

async function add(
  context: CommandContext,
  options: Consent & { readonly from: readonly string[]; readonly out?: string },
  file = "",
): Promise<void> {
  const { out = file } = options;
  const content = await readInput(file);
  const before = parsePolicyFile(content, file);
  const machine = await readMachine(options.from, before);
  const merged = policyWith(before, machine.kind, machine.claims);
  const [remaining] = findingsOn(machine, merged);
  if (remaining !== undefined) {
    throw refused(
      "machine-not-added",
      `no additional measurement value makes ${file} admit this machine: ${verdictInWords({ ...remaining, kind: machine.kind.number })}`,
      "Configure the machine like the others and collect its evidence again, or remove this requirement from the policy.",
    );
  }
  await expectConsent(before, merged, options);
  const text = withCommentsOf(decodeText(content), formatPolicyFile(merged));
  const after = parsePolicyFile(Buffer.from(text), "the extended policy");
  const digest = policyDigest(encodePolicy(after));
  const changed = !equalBytes(digest, policyDigest(encodePolicy(before)));
  if (changed || out !== file) await writeOutput(out, text, PUBLIC_FILE);
  const changes = policyDifferences(before, after);
  const result = changed ? `the policy in ${out} now admits this machine` : "the policy admits this machine already";
  context.print({ digest, file: out, changed, changes }, [...changes, result].join("\n"));
}

async function check(context: CommandContext, _options: object, file = ""): Promise<void> {
  const parsed = parsePolicyFile(await readInput(file), file);
  const kinds = parsed.kinds.map(({ kind }) => kindName(kind));
  const digest = policyDigest(encodePolicy(parsed));
  const facts = { digest, maximumAgeSeconds: parsed.maximumAge, revision: revisionOfPolicy(parsed) };
  context.print({ ...facts, kinds }, describe({ ...facts, kinds: kinds.join(", ") }));
}

/** Returns undefined for a file that does not start like JSON with comments, in any encoding. */
async function policyIn(path: string | undefined): Promise<AttestationPolicy | undefined> {
  if (path === undefined) return undefined;
  const content = await readInput(path).catch((error: unknown) => {
    // The path may be a folder of vendor files. Any other error is reported when the path is read as evidence.
    if (error instanceof SwarmkeepError) return new Uint8Array();
    throw error;
  });
  const isText = /^(?:\xef\xbb\xbf|\xff\xfe|\xfe\xff|[\s{/])/.test(Buffer.from(content).toString("latin1", 0, 3));
  return isText ? parsePolicyFile(content, path) : undefined;
}

function objectionsTo(machine: Machine, policy: AttestationPolicy): string[] {
  return findingsOn(machine, policy).map(({ value, ...finding }) => {
    const words = verdictInWords({ ...finding, kind: machine.kind.number });
    return value === undefined ? words : `${words}\n  ${JSON.stringify(value)}`;
  });
}

async function diff(
  context: CommandContext,
  { from, check: isChecked }: { readonly from?: readonly string[]; readonly check?: boolean },
  first = "",
  second?: string,
): Promise<void> {
  const others = second === undefined ? from : [second];
  if (others === undefined || (second !== undefined && from !== undefined)) {
    throw new SwarmkeepError(`${first} has to be compared with exactly one other policy or machine`, {
      kind: "usage",
      code: "option-missing",
      advice: "Give a second file, or the files of a vendor's tools with --from.",
    });
  }
  const [a, b] = await Promise.all([policyIn(first), policyIn(second)]);
  let differences: string[];
  if (a !== undefined) differences = b ? policyDifferences(a, b) : objectionsTo(await readMachine(others, a), a);
  else if (b !== undefined) differences = objectionsTo(await readMachine([first], b), b);
  else differences = machineDifferences((await readMachine([first])).claims, (await readMachine(others)).claims);
  const isOneKind = (a === undefined) === (b === undefined);
  const none = isOneKind ? "no differences" : "the policy admits what these files show";
  context.print({ differences }, differences.join("\n") || none);
  if (!isChecked || differences.length === 0) return;
  if (isOneKind)
    throw refused("files-differ", `${first} differs from ${others.join(" ")}`, "Review the differences above.");
  throw refused(
    "machine-refused",
    `the policy ${a === undefined ? second : first} refuses this machine`,
    "Restore the approved software, or add this software with `swarmkeep attest policy add`.",
  );
}
