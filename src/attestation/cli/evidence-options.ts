/** Options of commands that show what this machine runs. */
import type { Command } from "commander";

import { REGISTERS } from "../evidence/tpm/banks.js";
import { SOFTWARE } from "../evidence/kinds/software.js";
import { TPM2 } from "../evidence/kinds/tpm2.js";
import { isPem, parsePem } from "../../base/encoding/pem.js";
import type { EvidenceSettings } from "../client/collectors/settings.js";
import { DEFAULT_REGISTERS } from "../client/collectors/tpm2.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { decodeText } from "../../base/statements/text.js";
import { readInput } from "../../cli/shared/command.js";
import { choose } from "../../cli/shared/options.js";

export interface EvidenceOptions {
  readonly evidence?: string;
  readonly pcr?: readonly string[];
  readonly endorsementAuthority?: readonly string[];
  readonly file?: readonly string[];
  readonly collect?: string;
}

export function withEvidenceOptions(command: Command): Command {
  return command
    .option(
      "--evidence <kind>",
      "kind of evidence to collect: tpm2 or software; by default as before, and at first tpm2",
    )
    .option("--pcr <number...>", `registers of the TPM to quote; by default ${DEFAULT_REGISTERS.join(" ")}`)
    .option("--file <path...>", "files to measure, for software evidence")
    .option(
      "--collect <command>",
      "shell command that writes evidence for SWARMKEEP_NONCE to its working folder, instead of --evidence",
    );
}

/** Adds the option for devices whose certified key is in their TPM. */
export function withEndorsementOption(command: Command): Command {
  return command.option(
    "--endorsement-authority <file...>",
    "certificates of the TPM's manufacturer, up to the one that the policy names: the device's key is then created in the TPM",
  );
}

/** Returns the certificates in files of PEM or DER. @throws SwarmkeepError of files and of PEM */
export async function readCertificates(files: readonly string[]): Promise<readonly Uint8Array[]> {
  const contents = await Promise.all(files.map((file) => readInput(file, 65_536)));
  return contents.flatMap((content) => {
    const text = decodeText(content);
    return isPem(text) ? parsePem(text).map(({ der }) => der) : [content];
  });
}

/**
 * Returns undefined without options: the settings then remain as they are.
 * @throws SwarmkeepError `bad-choice`, `option-missing`, and those of numbers and files
 */
export async function evidenceSettings(options: EvidenceOptions): Promise<EvidenceSettings | undefined> {
  const { evidence, pcr, endorsementAuthority, file, collect } = options;
  if (collect !== undefined) return { kind: "command", command: collect };
  if ([evidence, pcr, endorsementAuthority, file].every((one) => one === undefined)) return undefined;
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
  const authorities = endorsementAuthority && (await readCertificates(endorsementAuthority));
  return {
    kind: "tpm2",
    ...(registers && { registers: registers.toSorted((a, b) => a - b) }),
    ...(authorities && { authorities: authorities.map((one) => Buffer.from(one).toString("base64")) }),
  };
}
