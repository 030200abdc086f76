/**
 * A device's choices about its machine: how it collects evidence, and whether its key is in the TPM. Those of a command
 * apply at once, but are stored only when they have led to a certificate. Only an unfinished enrolment leaves its
 * choices behind, for the command that continues it.
 */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";

import type * as Settings from "../../attestation/client/collectors/settings.js";
import { writeAtomically } from "../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";

export interface GivenChoices {
  /** Replaces all stored settings, except for the TPM's address, which no option sets. */
  readonly evidence?: Settings.EvidenceSettings | undefined;
  readonly tpm?: boolean | undefined;
}

/** The files `tpm` are empty. */
const STORED = { evidence: "evidence.json", tpm: "key-in-tpm" } as const;
const UNFINISHED = { evidence: "unfinished-evidence.json", tpm: "unfinished-key-in-tpm" } as const;

/** Loaded when needed: most devices never show evidence. */
export const loadSettings = (): Promise<typeof Settings> => import("../../attestation/client/collectors/settings.js");

/** Returns whether the same request can still succeed later. */
function isInterruption(error: unknown): boolean {
  return error instanceof SwarmkeepError && (error.kind === "network" || ["on-hold", "stopped"].includes(error.code));
}

/** Files are read at each call, since another process may have changed them. */
export class MachineChoices {
  readonly #folder: Pick<DataFolder, "file">;
  readonly #given: GivenChoices;

  constructor(folder: Pick<DataFolder, "file">, given: GivenChoices = {}) {
    this.#folder = folder;
    this.#given = given;
  }

  #has(name: string): boolean {
    return existsSync(this.#folder.file(name));
  }

  async #read(name: string): Promise<Settings.EvidenceSettings | undefined> {
    return this.#has(name) ? (await loadSettings()).readEvidenceSettings(this.#folder.file(name)) : undefined;
  }

  /** Without settings, the device uses its TPM. @throws SwarmkeepError `bad-evidence-settings` */
  async evidence(): Promise<Settings.EvidenceSettings> {
    const next = this.#given.evidence ?? (await this.#read(UNFINISHED.evidence));
    if (next === undefined) return (await this.#read(STORED.evidence)) ?? { kind: "tpm2" };
    const tcti = (await this.#replaced())?.tcti;
    return { ...(tcti !== undefined && { tcti }), ...next };
  }

  /** Returns the stored settings, unless they are damaged: new ones then repair the file. */
  #replaced(): Promise<Settings.EvidenceSettings | undefined> {
    return this.#read(STORED.evidence).catch(() => undefined);
  }

  /** Returns whether every certificate has to be for the key in the TPM. */
  isTpmChosen(): boolean {
    return this.#given.tpm === true || this.#has(STORED.tpm) || this.#has(UNFINISHED.tpm);
  }

  /** Returns whether a certificate can be for the key in the TPM, which a policy with a manufacturer's CA also causes. */
  async mayUseTpm(): Promise<boolean> {
    return (
      this.isTpmChosen() || ((await this.evidence()).authorities ?? (await this.#replaced())?.authorities) !== undefined
    );
  }

  /** Returns whether settings for evidence apply that are not stored yet. */
  hasNewEvidence(): boolean {
    return this.#given.evidence !== undefined || this.#has(UNFINISHED.evidence);
  }

  /**
   * Stores the settings for evidence.
   * @param isKeyInTpm returns whether the certified key is in the TPM
   */
  async keepEvidence(isKeyInTpm: () => Promise<boolean>): Promise<void> {
    if (!this.hasNewEvidence()) return;
    const settings = await this.evidence();
    // Without the authorities, nothing else would say where the key is.
    if (settings.authorities === undefined && (await isKeyInTpm())) await this.#keepTpm();
    await (await loadSettings()).storeEvidenceSettings(this.#folder.file(STORED.evidence), settings);
    await this.#remove(UNFINISHED.evidence);
  }

  /** Stores all choices. @param isKeyInTpm see `keepEvidence` */
  async keep(isKeyInTpm: () => Promise<boolean>): Promise<void> {
    if (this.isTpmChosen()) await this.#keepTpm();
    await this.keepEvidence(isKeyInTpm);
  }

  async #keepTpm(): Promise<void> {
    if (!this.#has(STORED.tpm)) await writeAtomically(this.#folder.file(STORED.tpm), "");
    await this.#remove(UNFINISHED.tpm);
  }

  #remove(name: string): Promise<void> {
    return rm(this.#folder.file(name), { force: true });
  }

  /** Leaves the given choices to whichever command finishes a join, in place of those of an earlier one. */
  async beginJoin(): Promise<void> {
    if (this.#given.tpm === true) await writeAtomically(this.#folder.file(UNFINISHED.tpm), "");
    else await this.#remove(UNFINISHED.tpm);
    if (this.#given.evidence === undefined) await this.#remove(UNFINISHED.evidence);
    await this.beginEnrolment();
  }

  /** Leaves the given settings for evidence to whichever command finishes an enrolment. */
  async beginEnrolment(): Promise<void> {
    const { evidence } = this.#given;
    if (evidence !== undefined)
      await (await loadSettings()).storeEvidenceSettings(this.#folder.file(UNFINISHED.evidence), evidence);
  }

  /**
   * Drops the choices of an enrolment that has failed, unless it was only interrupted.
   * @param dropsTpm true for the join of a device that has a certificate. Any other device keeps the choice of its TPM,
   *   since `device run` could still enrol it, and would then put the key into a file
   */
  async failEnrolment(error: unknown, dropsTpm = false): Promise<void> {
    if (isInterruption(error)) return;
    await this.#remove(UNFINISHED.evidence);
    if (dropsTpm) await this.#remove(UNFINISHED.tpm);
  }
}
