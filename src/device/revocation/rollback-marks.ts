/**
 * The newest head and CRL that an agent has seen, by which it refuses older ones. What cannot be stored is kept in
 * memory and reported, so that a full disk cannot keep a revocation from taking effect.
 */
import { rm } from "node:fs/promises";

import { syncFolder } from "../../base/runtime/atomic-file.js";
import { CachedRead } from "../../base/runtime/file-stamp.js";
import type { HighMark } from "../../base/runtime/high-mark.js";
import type { HeadMemory } from "../../ca/core/head-memory.js";
import { splitList } from "../../ca/core/x509/list-changes.js";
import type { DeviceStore } from "../store.js";
import { forgetHeads, joinHeadMemories, verifierHeadFile } from "./head-file.js";
import { CRL_FILES, keepCrl, storedCrl } from "./stored-crl.js";

export class RollbackMarks {
  readonly newestCrl: HighMark;
  readonly #store: DeviceStore;
  readonly #formerHeads: string;
  readonly #onUnstored: (error: unknown) => void;
  readonly #storedCrl: CachedRead<Uint8Array | undefined>;
  #heads: HeadMemory;
  #unstoredCrl: Uint8Array | undefined;

  constructor(store: DeviceStore, newestCrl: HighMark, onUnstored: (error: unknown) => void) {
    this.#onUnstored = onUnstored;
    this.newestCrl = newestCrl;
    this.#store = store;
    this.#formerHeads = store.folder.file(verifierHeadFile(store.provisioning.meshId));
    this.#heads = this.#open();
    this.#storedCrl = new CachedRead(
      CRL_FILES.map((name) => store.folder.file(name)),
      () => storedCrl(store),
    );
  }

  /** Another object after each call of `forget`. */
  get heads(): HeadMemory {
    return this.#heads;
  }

  /** The date of the newest head or CRL, in seconds since 1970. */
  get newest(): number {
    return Math.max(this.#heads.mark?.issued ?? 0, this.newestCrl.value);
  }

  /** Returns the last CRL, also if it has expired, unless it is dated before `newestSeen`. */
  async crl(newestSeen = 0): Promise<Uint8Array | undefined> {
    if (this.#unstoredCrl !== undefined) return this.#unstoredCrl;
    const list = await this.#storedCrl.get();
    return list && splitList(list).issued >= newestSeen ? list : undefined;
  }

  /**
   * Keeps a verified CRL of the time `issued`. Calls must not overlap.
   * @returns false if `forget` has dropped it meanwhile
   */
  async keepCrl(list: Uint8Array, issued: number): Promise<boolean> {
    const heads = this.#heads;
    // Store the CRL before raising the mark. Otherwise a crash in between would make the stored CRL unusable.
    const isGuest = this.#store.isShared === true;
    const unstored = isGuest
      ? list
      : await this.#storeCrl(list).catch((error: unknown) => (this.#onUnstored(error), list));
    if (heads !== this.#heads) return false;
    this.#unstoredCrl = unstored ?? undefined;
    if (isGuest) this.newestCrl.raiseInMemory(issued);
    else await this.newestCrl.raise(issued).catch(this.#onUnstored);
    return true;
  }

  /** Drops the marks, and the stored CRL and proof, since a thief of the group keys can have given them any date. */
  async forget(): Promise<void> {
    const { folder, headPath, isShared } = this.#store;
    if (isShared === true) return;
    for (const path of [this.#formerHeads, headPath]) forgetHeads(path);
    [this.#heads, this.#unstoredCrl] = [this.#open(), undefined];
    await this.newestCrl.reset();
    for (const name of [...CRL_FILES, "proof.cbor"]) await rm(folder.file(name), { force: true });
    await syncFolder(folder.path);
  }

  async #storeCrl(list: Uint8Array): Promise<void> {
    if (list === (await this.#storedCrl.get().catch(() => undefined))) return;
    await keepCrl(this.#store, list).finally(() => this.#storedCrl.forget());
  }

  #open(): HeadMemory {
    return joinHeadMemories([this.#store.headPath], [this.#formerHeads], this.#store.isShared, this.#onUnstored);
  }
}
