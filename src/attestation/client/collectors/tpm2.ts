/** Quotes of this machine's TPM. */
import { join } from "node:path";

import { readLimited } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError, hasCode, systemCode } from "../../../base/runtime/errors.js";
import { PCR } from "../../evidence/boot/events.js";
import { type ImageSignature, imageSignatureFor } from "../../evidence/boot/image-signature.js";
import { eventLogToSend } from "../../evidence/boot/later-events.js";
import { quoteNeeds } from "../../evidence/boot/needs.js";
import { registersRead } from "../../evidence/boot/rule-checks.js";
import { MAXIMUM_EVENT_LOG } from "../../evidence/event-log.js";
import { ENDORSEMENT_AUTHORITY } from "../../evidence/evidence.js";
import { TPM2, encodeTpm2 } from "../../evidence/kinds/tpm2.js";
import type { Bank } from "../../evidence/tpm/banks.js";
import { unlessRefused } from "../../evidence/vendor-certificate.js";
import { optionMissing } from "./missing-options.js";
import { type AttestationKey, Tpm } from "./tpm.js";
import type { EvidenceSource } from "../evidence-source.js";

const EVENT_LOG = "/sys/kernel/security/tpm0/binary_bios_measurements";
/** Files of systemd, below /run. */
const SYSTEMD = {
  log: "log/systemd/tpm2-measure.log",
  signatures: "systemd/tpm2-pcr-signature.json",
  key: "systemd/tpm2-pcr-public-key.pem",
} as const;

/** Certificates that the device was given, DER. */
export interface Endorsing {
  /** The manufacturer's CA certificates, in any order. */
  readonly authorities: readonly Uint8Array[];
  /** The endorsement key certificate. Overrides the certificates stored in the TPM. */
  readonly certificate?: Uint8Array | undefined;
}

export interface WantedActivation extends Endorsing {
  readonly tpm: Tpm;
  readonly attestationKey: AttestationKey;
  /** SHA-256 of the authorities that the policy names. */
  readonly named: readonly Uint8Array[];
}

/**
 * Obtains the committee's signed statement that a TPM's attestation key is in the same TPM as a certified endorsement
 * key (`activation.ts`).
 */
export type Activate = (wanted: WantedActivation, signal?: AbortSignal) => Promise<Uint8Array>;

export interface Tpm2Options {
  readonly tpm?: Tpm;
  /** The PCRs to quote in addition to those that the policy needs. Without a policy, they replace the default PCRs. */
  readonly registers?: readonly number[] | undefined;
  /**
   * Whether this machine's firmware and systemd logs describe `tpm`, which they do not for a remote TPM. Defaults to
   * true.
   */
  readonly hasEventLog?: boolean;
  /** File with the firmware's log, instead of the kernel's. */
  readonly eventLog?: string | undefined;
  /** Folder with the files of systemd, instead of /run. */
  readonly runFolder?: string;
  /** If set, the evidence proves that the device's key is in this TPM, so no policy has to list the machine. */
  readonly endorsing?: (Endorsing & { readonly activate: Activate }) | undefined;
}

/**
 * Reads the firmware's event log, or returns null if there is none. Evidence without a needed log gets a negative
 * verdict, which may put the device on hold. So if the policy needs the log and it exists but cannot be sent, this
 * throws instead.
 */
async function readEventLog(path: string, isNeeded: boolean): Promise<Uint8Array | null> {
  const unusable = (problem: string, cause?: unknown): null => {
    if (!isNeeded) return null;
    throw new SwarmkeepError(`the policy needs the firmware's log, but ${path} ${problem}`, {
      kind: "environment",
      code: "event-log-unusable",
      advice: "Add this user to the file's group, usually tss, or give --event-log a copy that is made at each boot.",
      details: { path },
      cause,
    });
  };
  let log: Uint8Array;
  try {
    log = await readLimited(path, MAXIMUM_EVENT_LOG);
  } catch (error) {
    if (hasCode(error, "file-too-large")) return unusable(`is above the limit of ${MAXIMUM_EVENT_LOG} bytes`);
    const cause = error instanceof SwarmkeepError ? error.cause : error;
    const isAbsent = systemCode(cause) === "ENOENT" && path === EVENT_LOG;
    return isAbsent ? null : unusable(`cannot be read (${systemCode(cause)})`, cause);
  }
  return log.length === 0 ? null : log;
}

/** Returns undefined for a file that is missing, or that only root may read. */
async function readOfSystemd(folder: string | undefined, name: string): Promise<Uint8Array | undefined> {
  return folder === undefined ? undefined : readLimited(join(folder, name)).catch(() => undefined);
}

/**
 * Returns the kernel image's signature over `value`, the quoted value of PCR 11. Returns undefined if systemd's files
 * have none; the verdict then names the missing signer.
 */
async function readImageSignature(
  folder: string | undefined,
  bank: Bank,
  value: Uint8Array | undefined,
): Promise<ImageSignature | undefined> {
  const [signatures, key] = [await readOfSystemd(folder, SYSTEMD.signatures), await readOfSystemd(folder, SYSTEMD.key)];
  return signatures && key && value && unlessRefused(() => imageSignatureFor(signatures, key, bank, value));
}

/**
 * Returns an evidence source that obtains quotes from a TPM 2.0.
 * @throws SwarmkeepError `event-log-unusable`, `evidence-option-missing`, those of `Tpm`, and those of the activation
 */
export function tpm2Source(options: Tpm2Options = {}): EvidenceSource {
  const { tpm = Tpm.at(), hasEventLog = true, endorsing } = options;
  const { eventLog: path = hasEventLog ? EVENT_LOG : undefined, runFolder = hasEventLog ? "/run" : undefined } =
    options;
  return async (nonce, signal, policy) => {
    const { measurements = [], rules = {} } = policy?.kinds.find(({ kind }) => kind === TPM2.number) ?? {};
    const listed = (wanted: string): readonly Uint8Array[] =>
      measurements.find(({ name }) => name === wanted)?.values ?? [];
    const { banks, needsImageSignature, registers: needed } = quoteNeeds(policy);
    const wanted = policy === undefined ? (options.registers ?? needed) : [...(options.registers ?? []), ...needed];
    const numbers = [...new Set(wanted)].toSorted((a, b) => a - b);

    const attestationKey = await tpm.attestationKey(
      policy === undefined || listed("attestationKey").length > 0,
      signal,
    );
    const named = listed(ENDORSEMENT_AUTHORITY);
    const endorsement = endorsing && {
      activation: await endorsing.activate({ ...endorsing, tpm, attestationKey, named }, signal),
      ...(await tpm.certify(attestationKey, signal)),
    };
    const bank = await tpm.bankWith(numbers, banks, signal);
    const quoted = await tpm.quote(attestationKey, { bank, registers: numbers }, nonce, signal);

    // Read the logs after the quote, so that they contain every quoted measurement.
    const registers = new Map(numbers.map((number, at) => [number, quoted.registers[at] as Uint8Array]));
    const isDecisive = listed("secureBoot").length > 0 || registersRead(rules).length > 0;
    const log = path === undefined ? null : await readEventLog(path, isDecisive);
    if (log === null && isDecisive)
      throw optionMissing("the policy needs the firmware's log, which it has not found", "--event-log <file>");
    const systemdLog = await readOfSystemd(runFolder, SYSTEMD.log);
    const eventLog = log && eventLogToSend({ log, bank, registers, systemdLog });
    const imageSignature = needsImageSignature
      ? await readImageSignature(runFolder, bank, registers.get(PCR.image))
      : undefined;
    return { kind: TPM2.number, evidence: encodeTpm2({ ...quoted, eventLog, endorsement, imageSignature }) };
  };
}
