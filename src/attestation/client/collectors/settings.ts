/** How this machine collects evidence, in `evidence.json` of the device's folder: each renewal may need it. */
import { dirname, join } from "node:path";

import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { parseJsonObject } from "../../../base/statements/json.js";
import { decodeText } from "../../../base/statements/text.js";
import type { EvidenceSource } from "../attestation.js";
import type { DeviceIdentity } from "../../../ca/client/device/identity.js";
import { isServiceAddress, withCollateral } from "./collateral.js";
import { commandSource } from "./command.js";
import { nitroSource } from "./nitro.js";
import { softwareSource } from "./software.js";
import { Tpm } from "./tpm.js";
import { type Activate, type Tpm2Options, tpm2Source } from "./tpm2.js";
import { tsmSource } from "./tsm.js";

export interface EvidenceSettings {
  readonly kind: "tpm2" | "software" | "command" | "tsm" | "nitro";
  /** Registers of the TPM to quote besides those that the policy names; by default those of the boot. */
  readonly registers?: readonly number[];
  /** Address of the TPM as in `TPM2TOOLS_TCTI`; by default that of tpm2-tools. */
  readonly tcti?: string;
  /**
   * Certificates of the TPM's manufacturer up to the authority that the policy names, DER in Base64. The device's key is then created
   * in the TPM, and the policy need not list this machine.
   */
  readonly authorities?: readonly string[];
  /** Certificate of the TPM's endorsement key, DER in Base64; by default one of those in the TPM. */
  readonly certificate?: string;
  /** File with the firmware's log; by default the kernel's, unless `tcti` is given. */
  readonly eventLog?: string;
  /** Files that software evidence measures. */
  readonly files?: readonly string[];
  /** Where relative paths of `files` begin; by default the working directory. */
  readonly folder?: string;
  /** Shell command that writes evidence. */
  readonly command?: string;
  /** URLs of services with the certificates and collateral of AMD or Intel, for `tsm` and `command`. There is no default. */
  readonly collateral?: readonly string[];
}

/** Bytes; a collection of all manufacturers' authorities has 400,000. */
const MAXIMUM_SETTINGS = 1 << 22;

const isTexts = (value: unknown): boolean =>
  value === undefined || (Array.isArray(value) && value.every((one) => typeof one === "string"));
const isText = (value: unknown): boolean => value === undefined || typeof value === "string";

export function storeEvidenceSettings(path: string, settings: EvidenceSettings): Promise<void> {
  return writeAtomically(path, `${JSON.stringify(settings, undefined, 2)}\n`);
}

/** Returns the stored settings; those of the machine's TPM if there are none. @throws SwarmkeepError `bad-evidence-settings` */
async function readEvidenceSettings(path: string): Promise<EvidenceSettings> {
  const content = await readIfPresent(path, MAXIMUM_SETTINGS);
  return content === undefined ? { kind: "tpm2" } : decodeEvidenceSettings(content, path);
}

/** @throws SwarmkeepError `bad-evidence-settings` */
export function decodeEvidenceSettings(content: Uint8Array, path: string): EvidenceSettings {
  const refuse = (problem: string): SwarmkeepError =>
    new SwarmkeepError(`${path}: ${problem}`, {
      kind: "environment",
      code: "bad-evidence-settings",
      advice: "Give the options for evidence to `swarmkeep device enroll` again, which writes the file.",
      details: { path },
    });
  const { fields } = parseJsonObject(decodeText(content), refuse);
  const {
    kind,
    registers = [],
    authorities,
    files,
    folder,
    tcti,
    command,
    certificate,
    eventLog,
    collateral = [],
  } = fields;
  const isKnown =
    kind === "tpm2" ||
    kind === "tsm" ||
    kind === "nitro" ||
    (kind === "software" && files !== undefined) ||
    (kind === "command" && command);
  const areRegisters =
    Array.isArray(registers) && registers.every((one) => Number.isInteger(one) && one >= 0 && one < 24);
  const areTexts = [authorities, files].every(isTexts) && [folder, tcti, command, certificate, eventLog].every(isText);
  const areAddresses = isTexts(collateral) && (collateral as string[]).every(isServiceAddress);
  if (!isKnown || !areRegisters || !areTexts || !areAddresses)
    throw refuse("does not describe how to collect evidence");
  return fields as unknown as EvidenceSettings;
}

/** How a machine shows what it runs. */
export interface MachineEvidence {
  readonly source: EvidenceSource;
  /** The key in the hardware that makes the evidence, if certificates have to be for it. */
  readonly identity?: DeviceIdentity | undefined;
}

/**
 * Returns the source of evidence that is not bound to a key in the hardware.
 * @param cache file for a vendor's collateral
 */
export function sourceOf(settings: EvidenceSettings, signer: DeviceIdentity, cache?: string): EvidenceSource {
  const { kind, files = [], folder, command = "", collateral: addresses = [] } = settings;
  if (kind === "command") return commandSource(command, withCollateral({ addresses, cache }));
  if (kind === "tsm") return tsmSource(withCollateral({ addresses, cache }));
  if (kind === "nitro") return nitroSource();
  return kind === "software" ? softwareSource(files, signer, folder) : tpm2Source(tpmOptions(settings));
}

function tpmOptions({ tcti, registers, eventLog }: EvidenceSettings): Tpm2Options {
  // The log of this machine's firmware is not that of another TPM.
  return { tpm: Tpm.at(tcti), registers, hasEventLog: tcti === undefined, eventLog };
}

export type { Activate };

/** Returns the device's key in its TPM, if certificates are for that one. */
export async function hardwareKey(path: string): Promise<DeviceIdentity | undefined> {
  const { authorities, tcti } = await readEvidenceSettings(path);
  return authorities === undefined ? undefined : Tpm.at(tcti).identity();
}

/**
 * @param path of the settings, which are read each time: a command may have changed them
 * @param signer signs software evidence
 */
export async function machineEvidence(
  path: string,
  signer: DeviceIdentity,
  activate: Activate,
): Promise<MachineEvidence> {
  const settings = await readEvidenceSettings(path);
  const { kind, tcti, authorities, certificate } = settings;
  if (kind !== "tpm2" || authorities === undefined)
    return { source: sourceOf(settings, signer, join(dirname(path), "collateral.cbor")) };
  const endorsing = {
    authorities: authorities.map(fromBase64),
    certificate: certificate === undefined ? undefined : fromBase64(certificate),
    activate,
  };
  return { source: tpm2Source({ ...tpmOptions(settings), endorsing }), identity: await Tpm.at(tcti).identity() };
}

const fromBase64 = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "base64"));
