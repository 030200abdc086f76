/**
 * Files that a custodian needs for the automatic repair of keys, under `custody` in its data folder. None is secret:
 *
 * ```
 * standby/<key>.cbor  the newest record of a key for which this custodian is on standby
 * lies/<key>.cbor     proofs that custodians of the key are dishonest
 * steps/<key>.cbor    intermediate records, with which outdated clients verify the newest one
 * ```
 *
 * A repair is a resharing in which custodians replace a failed peer with one on standby.
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list } from "../../base/encoding/reader.js";
import { PROOF_BYTES, type PartProof, decodePartProof, encodePartProof } from "../core/signed-part.js";
import { type CompleteRecord, RECORD_REQUEST_BYTES, decodeComplete, encodeComplete } from "../core/succession.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { CUSTODY_FOLDER } from "./settings.js";

/** At most one proof is stored per custodian. */
const MAXIMUM_PROOFS = MAXIMUM_COMMITTEE;
/** Limit on stored intermediate records. Each repair adds one and uses up a standby custodian. */
const MAXIMUM_STEPS = 32;
const PROOFS_LIMITS = { maximumLength: MAXIMUM_PROOFS * (PROOF_BYTES + 16), maximumDepth: 1 };
const STEPS_LIMITS = { maximumLength: MAXIMUM_STEPS * (RECORD_REQUEST_BYTES + 16), maximumDepth: 1 };
const readProofs = list(bytes(1, PROOF_BYTES), 0, MAXIMUM_PROOFS);
const readSteps = list(bytes(1, RECORD_REQUEST_BYTES), 0, MAXIMUM_STEPS);

const FOLDERS = ["standby", "lies", "steps"] as const;
type Folder = (typeof FOLDERS)[number];

export class RepairFiles {
  readonly #parent: string;

  /** @param parent the folder that contains `FOLDERS` */
  private constructor(parent: string) {
    this.#parent = parent;
  }

  static async open(folder: DataFolder): Promise<RepairFiles> {
    for (const name of FOLDERS) await folder.folder(CUSTODY_FOLDER, name);
    return new RepairFiles(folder.file(CUSTODY_FOLDER));
  }

  /**
   * Returns the stored record of a key for which this custodian is on standby.
   * @param id the key's id, in hexadecimal
   */
  async standby(id: string): Promise<CompleteRecord | undefined> {
    const content = await this.#read("standby", id, RECORD_REQUEST_BYTES);
    return content && decodeComplete(content);
  }

  async keepStandby(id: string, complete: CompleteRecord): Promise<void> {
    await writeAtomically(this.#file("standby", id), encodeComplete(complete));
  }

  async eraseStandby(id: string): Promise<void> {
    await this.#remove("standby", id);
  }

  async proofs(id: string): Promise<PartProof[]> {
    const content = await this.#read("lies", id, PROOFS_LIMITS.maximumLength);
    return content ? readProofs(decodeCbor(content, "proofs", PROOFS_LIMITS), "proofs").map(decodePartProof) : [];
  }

  async keepProofs(id: string, proofs: readonly PartProof[]): Promise<void> {
    const rows = proofs.slice(0, MAXIMUM_PROOFS).map(encodePartProof);
    await writeAtomically(this.#file("lies", id), encodeCbor(rows));
  }

  async eraseProofs(id: string): Promise<void> {
    await this.#remove("lies", id);
  }

  /** Returns a key's intermediate records, oldest first. */
  async steps(id: string): Promise<CompleteRecord[]> {
    const content = await this.#read("steps", id, STEPS_LIMITS.maximumLength);
    const rows = content ? readSteps(decodeCbor(content, "steps", STEPS_LIMITS), "steps") : [];
    return rows.map((row) => decodeComplete(row) as CompleteRecord);
  }

  async keepSteps(id: string, steps: readonly CompleteRecord[]): Promise<void> {
    const rows = steps.slice(-MAXIMUM_STEPS).map(encodeComplete);
    await writeAtomically(this.#file("steps", id), encodeCbor(rows));
  }

  async eraseSteps(id: string): Promise<void> {
    await this.#remove("steps", id);
  }

  /** Ids of the keys that have any file here. */
  async keys(): Promise<ReadonlySet<string>> {
    const names = await Promise.all(FOLDERS.map((folder) => readdir(join(this.#parent, folder))));
    return new Set(names.flat().flatMap((name) => /^([0-9a-f]{32})\.cbor$/.exec(name)?.[1] ?? []));
  }

  #file(folder: Folder, id: string): string {
    return join(this.#parent, folder, `${id}.cbor`);
  }

  async #read(folder: Folder, id: string, maximumBytes: number): Promise<Uint8Array | undefined> {
    const content = await readIfPresent(this.#file(folder, id), maximumBytes);
    return content && Uint8Array.from(content);
  }

  /** Unlinks the file without overwriting it first, since a crash between the two would leave an unreadable file. */
  async #remove(folder: Folder, id: string): Promise<void> {
    await rm(this.#file(folder, id), { force: true });
  }
}
