/** Options for commands that collect attestation evidence on this machine. */
import { resolve } from "node:path";

import type { Command } from "commander";

import { REGISTERS } from "../../attestation/evidence/tpm/banks.js";
import { type FileObject, certificatesOfFile } from "../../base/encoding/files/certificate-file.js";
import { leafAmong } from "../../base/encoding/files/outline.js";
import { isServiceAddress } from "../../attestation/client/collectors/collateral.js";
import { COLLECTORS } from "../../attestation/client/collectors/missing-options.js";
import type { EvidenceSettings } from "../../attestation/client/collectors/settings.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseCount, unusedOption } from "../../base/runtime/option-values.js";
import { readInput } from "../../terminal/command.js";
import { choose } from "../shared/options.js";

export interface EvidenceOptions {
  readonly evidence?: string;
  readonly pcr?: readonly string[];
  readonly endorsementAuthority?: readonly string[];
  readonly endorsementCertificate?: string;
  readonly eventLog?: string;
  readonly file?: readonly string[];
  readonly collect?: string;
  readonly collateral?: readonly string[];
}

export function withEvidenceOptions(command: Command): Command {
  return command
    .option(
      "--evidence <kind>",
      "kind of evidence to collect: tpm2, sev-snp, tdx, nitro or software; by default the kind used last, or else tpm2",
    )
    .option(
      "--pcr <number...>",
      "registers of the TPM to quote besides those that the policy needs; for `attest evidence`, instead of those of the boot",
    )
    .option("--event-log <file>", "the firmware's log of measurements, instead of the kernel's copy")
    .option("--file <file...>", "files to measure, for software evidence")
    .option(
      "--collect <command>",
      "shell command that writes evidence for SWARMKEEP_NONCE to its working folder, instead of --evidence",
    )
    .option(
      "--collateral <url...>",
      "addresses from which to fetch the certificates and collateral of AMD or Intel; by default none",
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

/** @throws SwarmkeepError of files; Refusal `malformed` */
export async function readCertificates(file: string): Promise<readonly FileObject[]> {
  return certificatesOfFile(await readInput(file, 1 << 20), file);
}

function expectCollateral(addresses: readonly string[], kind: EvidenceSettings["kind"]): void {
  if (kind !== "tsm" && kind !== "command") {
    throw new SwarmkeepError("--collateral is only for evidence of AMD and Intel", {
      kind: "usage",
      code: "option-missing",
      advice: "Add --evidence sev-snp, --evidence tdx or --collect.",
    });
  }
  const wrong = addresses.find((one) => !isServiceAddress(one));
  if (wrong === undefined) return;
  throw new SwarmkeepError(`--collateral: ${JSON.stringify(wrong)} is not an HTTP or HTTPS URL without a query`, {
    kind: "usage",
    code: "bad-collateral-address",
    advice: "Give the service's address without its paths, such as https://pccs.example:8081.",
  });
}

/**
 * Returns undefined without options: the settings then remain as they are.
 * @throws SwarmkeepError `bad-choice`, `bad-collateral-address`, `option-missing`, and those of numbers and files
 */
export async function evidenceSettings(options: EvidenceOptions): Promise<EvidenceSettings | undefined> {
  const { evidence, pcr, endorsementAuthority, endorsementCertificate, eventLog, file, collect, collateral } = options;
  const given = [evidence, pcr, endorsementAuthority, endorsementCertificate, eventLog, file, collect, collateral];
  if (given.every((one) => one === undefined)) return undefined;
  const wanted = evidence ?? (file === undefined ? "tpm2" : "software");
  const kind = collect === undefined ? choose(COLLECTORS, wanted, "--evidence") : "command";
  if (collateral !== undefined) expectCollateral(collateral, kind);
  const ofOtherKinds = {
    "--evidence": kind === "command" && evidence,
    "--file": kind !== "software" && file,
    "--pcr": kind !== "tpm2" && pcr,
    "--event-log": kind !== "tpm2" && eventLog,
    "--endorsement-authority": kind !== "tpm2" && endorsementAuthority,
    "--endorsement-certificate": kind !== "tpm2" && endorsementCertificate,
  };
  const [unused] = Object.entries(ofOtherKinds).find(([, value]) => value) ?? [];
  if (unused !== undefined)
    throw unusedOption(unused, kind === "command" ? "beside --collect" : `for ${kind} evidence`);
  if (kind !== "tpm2" && kind !== "software") {
    return { kind, ...(collect !== undefined && { command: collect }), ...(collateral && { collateral }) };
  }
  if (kind === "software") {
    if (file !== undefined) return { kind: "software", files: file, folder: process.cwd() };
    throw new SwarmkeepError("--file is missing: software evidence consists of measured files", {
      kind: "usage",
      code: "option-missing",
      advice: "Name the files that identify the system, such as --file /boot/vmlinuz.",
    });
  }
  const registers = pcr && [...new Set(pcr.map((text) => parseCount(text, "--pcr", REGISTERS - 1)))];
  if (endorsementCertificate !== undefined && endorsementAuthority === undefined) {
    throw new SwarmkeepError(
      "--endorsement-authority is missing: the TPM's certificate cannot be verified without its issuers",
      {
        kind: "usage",
        code: "option-missing",
        advice: "Name the manufacturer's certificates, up to the one in the policy.",
      },
    );
  }
  // The file of the TPM's certificate may also have its chain.
  const chain = endorsementCertificate === undefined ? [] : await readCertificates(endorsementCertificate);
  const own = leafAmong(chain);
  const named = await Promise.all((endorsementAuthority ?? []).map(readCertificates));
  const authorities = [...named.flat(), ...chain.filter(({ der }) => der !== own?.der)].map(inBase64);
  return {
    kind: "tpm2",
    ...(registers && { registers: registers.toSorted((a, b) => a - b) }),
    ...(endorsementAuthority && { authorities }),
    ...(own && { certificate: inBase64(own) }),
    ...(eventLog !== undefined && { eventLog: resolve(eventLog) }),
  };
}

const inBase64 = ({ der }: FileObject): string => Buffer.from(der).toString("base64");
