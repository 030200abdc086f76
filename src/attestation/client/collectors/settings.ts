/**
 * Stores how this machine collects evidence, in `evidence.json` in the device's folder. The settings are kept because
 * any certificate renewal may require new evidence.
 */
import * as v from "../../../base/encoding/schema.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { DeviceIdentity } from "../../../ca/client/provisioning/identity.js";
import { isServiceAddress, withCollateral } from "./collateral.js";
import { commandSource } from "./command.js";
import { checkingOptions } from "./missing-options.js";
import { nitroSource } from "./nitro.js";
import { softwareSource } from "./software.js";
import { Tpm } from "./tpm.js";
import { type Activate, type Tpm2Options, tpm2Source } from "./tpm2.js";
import { tsmSource } from "./tsm.js";
import type { EvidenceSource } from "../evidence-source.js";

export interface EvidenceSettings {
  readonly kind: "tpm2" | "software" | "command" | "tsm" | "nitro";
  /** The PCRs to quote in addition to those in the policy. Defaults to the PCRs that measure the boot. */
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

/** Size limit in bytes. A collection of all manufacturers' CA certificates takes 400,000. */
const MAXIMUM_SETTINGS = 1 << 22;

export function storeEvidenceSettings(path: string, settings: EvidenceSettings): Promise<void> {
  return writeAtomically(path, `${JSON.stringify(settings, undefined, 2)}\n`);
}

/**
 * Returns the stored settings, if there are any.
 * @throws SwarmkeepError `bad-evidence-settings`
 */
export async function readEvidenceSettings(path: string): Promise<EvidenceSettings | undefined> {
  const content = await readIfPresent(path, MAXIMUM_SETTINGS);
  return content && decodeEvidenceSettings(content, path);
}

const SETTINGS = v.pipe(
  v.looseObject({
    kind: v.oneOf(["tpm2", "software", "command", "tsm", "nitro"]),
    registers: v.exactOptional(
      v.array(
        v.pipe(
          v.count,
          v.check((register) => register < 24, "at most 23"),
        ),
      ),
    ),
    ...v.each(["authorities", "files"], v.exactOptional(v.strings)),
    ...v.each(["folder", "tcti", "command", "certificate", "eventLog"], v.exactOptional(v.string())),
    collateral: v.exactOptional(v.array(v.text("the URL of a service", isServiceAddress))),
  }),
  v.forward(
    v.check(({ kind, files }) => kind !== "software" || files !== undefined, "a list"),
    ["files"],
  ),
  v.forward(
    v.check(({ kind, command }) => kind !== "command" || Boolean(command), "a shell command"),
    ["command"],
  ),
);

/**
 * Parses and validates the content of `evidence.json`.
 * @throws SwarmkeepError `bad-evidence-settings`
 */
export function decodeEvidenceSettings(content: Uint8Array, path: string): EvidenceSettings {
  const refuse = (problem: string): SwarmkeepError =>
    new SwarmkeepError(`${path}: ${problem}`, {
      kind: "environment",
      code: "bad-evidence-settings",
      advice:
        "Give the options for evidence to `swarmkeep device renew` or `swarmkeep device enroll`, which write the file.",
      details: { path },
    });
  return v.readEdited(SETTINGS, content, (problem, wrong) =>
    refuse(wrong ? `does not describe how to collect evidence: ${problem}` : problem),
  );
}

/** The machine's evidence collector and, optionally, its hardware key. */
export interface MachineEvidence {
  readonly source: EvidenceSource;
  /** The device's key inside the attested hardware. If it is set, the device's certificates have to be for this key. */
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
  // With an explicit TCTI the TPM may not be this machine's, so the local firmware log does not apply.
  return { tpm: Tpm.at(tcti), registers, hasEventLog: tcti === undefined, eventLog };
}

export type { Activate };

/**
 * Returns the evidence collector and hardware key that the settings describe.
 * @param signer signs software evidence
 * @param cache file for a vendor's collateral
 */
export async function machineEvidence(
  settings: EvidenceSettings,
  signer: DeviceIdentity,
  activate: Activate,
  cache: string,
): Promise<MachineEvidence> {
  const { kind, tcti, authorities, certificate } = settings;
  if (kind !== "tpm2" || authorities === undefined)
    return { source: checkingOptions(settings, sourceOf(settings, signer, cache)) };
  const endorsing = {
    authorities: authorities.map(fromBase64),
    certificate: certificate === undefined ? undefined : fromBase64(certificate),
    activate,
  };
  const source = checkingOptions(settings, tpm2Source({ ...tpmOptions(settings), endorsing }));
  return { source, identity: await Tpm.at(tcti).identity() };
}

const fromBase64 = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "base64"));
