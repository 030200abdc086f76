/** A machine whose boot can be changed: with a software TPM if one is installed, otherwise with files that a program measures. */
import { createHash } from "node:crypto";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { ENDORSEMENT_AUTHORITY } from "../attestation/evidence/evidence.js";
import { SOFTWARE } from "../attestation/evidence/kinds/software.js";
import { TPM2 } from "../attestation/evidence/kinds/tpm2.js";
import { RECORD_AGE, encodePolicy } from "../attestation/evidence/policy.js";
import type { EvidenceSettings } from "../attestation/client/collectors/settings.js";
import { Tpm } from "../attestation/client/collectors/tpm.js";
import { SoftwareTpm, missingForTpm } from "./software-tpm.js";

/** The events that a good boot measures into PCR 4 (boot loader) and PCR 7 (Secure Boot). */
const STAGES = { 4: "boot loader 7", 7: "Secure Boot on" } as const;
const CHANGED = { ...STAGES, 4: "boot loader of an attacker" } as const;

const sha256 = (...parts: readonly (Uint8Array | string)[]): Uint8Array => {
  const hash = createHash("sha256");
  for (const part of parts) hash.update(part);
  return new Uint8Array(hash.digest());
};

export interface DemoMachine {
  /** A description of the machine's evidence, for the demo's output. */
  readonly evidence: string;
  /** Lines that explain what is missing without a TPM. */
  readonly caveat?: readonly string[];
  readonly settings: EvidenceSettings;
  /** The encoded appraisal policy that a good boot satisfies. */
  readonly policy: Uint8Array;
  boot(state: "good" | "changed"): Promise<void>;
  off(): Promise<void>;
}

function policyOf(kind: number, measured: Readonly<Record<string, Uint8Array>>): Uint8Array {
  const measurements = Object.entries(measured).map(([name, value]) => ({ name, values: [value] }));
  const own = { kind, measurements, versions: [], statuses: [], acceptsDebug: false };
  return encodePolicy({ maximumAge: RECORD_AGE.minimum, kinds: [own] });
}

async function withTpm(folder: string): Promise<DemoMachine> {
  const tpm = await SoftwareTpm.create(folder);
  const measured = (stages: Readonly<Record<number, string>>): Record<number, Uint8Array> =>
    Object.fromEntries(Object.entries(stages).map(([register, stage]) => [register, sha256(stage)]));
  const registers = Object.entries(measured(STAGES)).map(
    ([register, digest]) => [`pcr${register}`, sha256(new Uint8Array(32), digest)] as const,
  );
  // Create the TPM's keys now, in parallel with earlier demo steps.
  await tpm.boot({});
  const tools = Tpm.at(tpm.tcti);
  await Promise.all([tools.attestationKey(), tools.identity()]);
  return {
    evidence: "a quote of its TPM (swtpm) that the policy approves",
    settings: {
      kind: "tpm2",
      tcti: tpm.tcti,
      registers: Object.keys(STAGES).map(Number),
      authorities: [Buffer.from(tpm.authority).toString("base64")],
    },
    policy: policyOf(TPM2.number, {
      [ENDORSEMENT_AUTHORITY]: sha256(tpm.authority),
      ...Object.fromEntries(registers),
    }),
    boot: (state) => tpm.boot(measured(state === "good" ? STAGES : CHANGED)),
    off: () => tpm.off(),
  };
}

function withFile(folder: string, missing: string): DemoMachine {
  const file = join(folder, "boot-loader");
  return {
    evidence: "a hash of its boot loader that the policy approves",
    caveat: [
      `The kiosk has no TPM here, because ${missing} is not installed. It reports the hash of a file itself, so it`,
      "could lie. With swtpm, swtpm-tools and tpm2-tools installed, a software TPM signs what was booted.",
    ],
    settings: { kind: "software", files: [file] },
    policy: policyOf(SOFTWARE.number, { [file]: sha256(STAGES[4]) }),
    boot: (state) => writeFile(file, (state === "good" ? STAGES : CHANGED)[4]),
    off: async () => undefined,
  };
}

/**
 * Creates the machine, with a software TPM if its programs are installed.
 * @param folder that it may create and fill
 */
export async function createDemoMachine(folder: string): Promise<DemoMachine> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const missing = await missingForTpm();
  return missing === undefined ? withTpm(folder) : withFile(folder, missing);
}
