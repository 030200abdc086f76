/** Options of commands that show what this machine runs. */
import { resolve } from "node:path";

import type { Command } from "commander";

import { REGISTERS } from "../evidence/tpm/banks.js";
import { SOFTWARE } from "../evidence/kinds/software.js";
import { TPM2 } from "../evidence/kinds/tpm2.js";
import { certificatesIn } from "../evidence/vendor-certificate.js";
import { isPem, parsePem } from "../../base/encoding/pem.js";
import { malformed } from "../../base/encoding/refusal.js";
import type { EvidenceSettings } from "../client/collectors/settings.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { decodeText } from "../../base/statements/text.js";
import { readInput } from "../../cli/shared/command.js";
import { choose } from "../../cli/shared/options.js";

export interface EvidenceOptions {
  readonly evidence?: string;
  readonly pcr?: readonly string[];
  readonly endorsementAuthority?: readonly string[];
  readonly endorsementCertificate?: string;
  readonly eventLog?: string;
  readonly file?: readonly string[];
  readonly collect?: string;
}

export function withEvidenceOptions(command: Command): Command {
  return command
    .option(
      "--evidence <kind>",
      "kind of evidence to collect: tpm2 or software; by default as before, and at first tpm2",
    )
    .option(
      "--pcr <number...>",
      "registers of the TPM to quote besides those that the policy needs; for `attest evidence`, instead of those of the boot",
    )
    .option("--event-log <file>", "the firmware's log of measurements, instead of the kernel's copy")
    .option("--file <path...>", "files to measure, for software evidence")
    .option(
      "--collect <command>",
      "shell command that writes evidence for SWARMKEEP_NONCE to its working folder, instead of --evidence",
    );
}

/** Adds the options for devices whose certified key is in their TPM. */
export function withEndorsementOption(command: Command): Command {
  return command
    .option(
      "--endorsement-authority <file...>",
      "certificates of the TPM's manufacturer, up to the one that the policy names: the device's key is then created in the TPM",
    )
    .option(
      "--endorsement-certificate <file>",
      "certificate of the TPM's endorsement key, if the TPM does not contain it",
    );
}

/** Returns the certificates in files of PEM or DER. @throws SwarmkeepError of files and of PEM */
export async function readCertificates(files: readonly string[]): Promise<readonly Uint8Array[]> {
  const contents = await Promise.all(files.map((file) => readInput(file, 1 << 20)));
  return contents.flatMap((content, at) => {
    const text = decodeText(content);
    const found = isPem(text) ? parsePem(text).flatMap(({ der }) => certificatesIn(der)) : certificatesIn(content);
    if (found.length > 0) return found;
    throw malformed(files[at] as string, "is not a certificate in PEM or DER");
  });
}

/**
 * Returns undefined without options: the settings then remain as they are.
 * @throws SwarmkeepError `bad-choice`, `option-missing`, and those of numbers and files
 */
export async function evidenceSettings(options: EvidenceOptions): Promise<EvidenceSettings | undefined> {
  const { evidence, pcr, endorsementAuthority, endorsementCertificate, eventLog, file, collect } = options;
  if (collect !== undefined) return { kind: "command", command: collect };
  if ([evidence, pcr, endorsementAuthority, endorsementCertificate, eventLog, file].every((one) => one === undefined))
    return undefined;
  const wanted = evidence ?? (file === undefined ? TPM2.name : SOFTWARE.name);
  const kind = choose({ [TPM2.name]: TPM2, [SOFTWARE.name]: SOFTWARE }, wanted, "--evidence");
  if (kind === SOFTWARE) {
    if (file !== undefined) return { kind: "software", files: file, folder: process.cwd() };
    throw new SwarmkeepError("--file is missing: software evidence consists of measured files", {
      kind: "usage",
      code: "option-missing",
      advice: "Name the files that identify the system, such as --file /boot/vmlinuz.",
    });
  }
  const registers = pcr && [...new Set(pcr.map((text) => parseCount(text, "--pcr", REGISTERS - 1)))];
  if (endorsementCertificate !== undefined && endorsementAuthority === undefined) {
    throw new SwarmkeepError("--endorsement-authority is missing: the TPM's certificate counts only with its issuers", {
      kind: "usage",
      code: "option-missing",
      advice: "Name the manufacturer's certificates, up to the one in the policy.",
    });
  }
  // The file of the TPM's certificate may continue with its chain.
  const [certificate, ...issuers] =
    endorsementCertificate === undefined ? [] : await inBase64([endorsementCertificate]);
  return {
    kind: "tpm2",
    ...(registers && { registers: registers.toSorted((a, b) => a - b) }),
    ...(endorsementAuthority && { authorities: [...(await inBase64(endorsementAuthority)), ...issuers] }),
    ...(certificate !== undefined && { certificate }),
    ...(eventLog !== undefined && { eventLog: resolve(eventLog) }),
  };
}

async function inBase64(files: readonly string[]): Promise<readonly string[]> {
  return (await readCertificates(files)).map((one) => Buffer.from(one).toString("base64"));
}
