/**
 * Stores labels (a key's name and record, encrypted by its customer) as `custody/labels/<key>.<customer>`. During a
 * key handover, both customers can have one.
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { readLimited, writeAtomically } from "../../base/runtime/atomic-file.js";
import { LABEL_BYTES, type LabelMessage, decodeLabelMessage, encodeLabelMessage } from "../core/holdings.js";

/** Ids and pins are in hexadecimal. */
export class LabelFiles {
  readonly #folder: string;
  /** The version of the key record in each label, by file name. */
  readonly #versions = new Map<string, number>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  async load(): Promise<void> {
    for (const name of await readdir(this.#folder)) {
      const [id = "", customer = ""] = name.split(".");
      this.#versions.set(name, (await this.read(id, customer))?.labelled ?? 0);
    }
  }

  versionOf(id: string, customer: string): number {
    return this.#versions.get(`${id}.${customer}`) ?? 0;
  }

  /** A damaged label counts as missing, so that its customer stores it again. */
  read(id: string, customer: string): Promise<LabelMessage | undefined> {
    return readLimited(join(this.#folder, `${id}.${customer}`), LABEL_BYTES)
      .then((content) => decodeLabelMessage(Uint8Array.from(content)))
      .catch(() => undefined);
  }

  async keep(customer: string, label: LabelMessage): Promise<void> {
    const name = `${bytesToHex(label.keyId)}.${customer}`;
    await writeAtomically(join(this.#folder, name), encodeLabelMessage(label));
    this.#versions.set(name, label.labelled);
  }

  /** Removes the labels of a key, except those of some customers. */
  async erase(id: string, except: readonly string[] = []): Promise<void> {
    for (const name of this.#versions.keys()) {
      if (!name.startsWith(id) || except.some((customer) => name.endsWith(customer))) continue;
      await rm(join(this.#folder, name), { force: true });
      this.#versions.delete(name);
    }
  }
}
