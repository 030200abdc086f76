/** The newest head and CRL that an agent has seen, by which it refuses older ones. */
import { rm } from "node:fs/promises";

import { syncFolder } from "../../base/runtime/atomic-file.js";
import type { HighMark } from "../../base/runtime/high-mark.js";
import type { HeadMemory } from "../../ca/core/head-memory.js";
import type { DeviceStore } from "../store.js";
import { forgetHeads, joinHeadMemories, verifierHeadFile } from "./head-file.js";
import { CRL_FILE } from "./stored-crl.js";

export class RollbackMarks {
  readonly newestCrl: HighMark;
  readonly #store: DeviceStore;
  readonly #formerHeads: string;
  #heads: HeadMemory;

  constructor(store: DeviceStore, newestCrl: HighMark) {
    this.newestCrl = newestCrl;
    this.#store = store;
    this.#formerHeads = store.folder.file(verifierHeadFile(store.provisioning.meshId));
    this.#heads = this.#open();
  }

  /** Another object after each call of `forget`. */
  get heads(): HeadMemory {
    return this.#heads;
  }

  /** The date of the newest head or CRL, in seconds since 1970. */
  get newest(): number {
    return Math.max(this.#heads.mark?.issued ?? 0, this.newestCrl.value);
  }

  /** Drops the marks, and the stored CRL and proof, since a thief of the group keys can have given them any date. */
  async forget(): Promise<void> {
    const { folder, headPath, isShared } = this.#store;
    if (isShared === true) return;
    for (const path of [this.#formerHeads, headPath]) forgetHeads(path);
    this.#heads = this.#open();
    await this.newestCrl.reset();
    for (const name of [CRL_FILE, "proof.cbor"]) await rm(folder.file(name), { force: true });
    await syncFolder(folder.path);
  }

  #open(): HeadMemory {
    return joinHeadMemories([this.#store.headPath], [this.#formerHeads], this.#store.isShared);
  }
}
