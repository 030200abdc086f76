/**
 * One-time codes that version 0.3.0 or earlier stored. They are replicated only once a use is recorded: those versions
 * kept no proof of a code's use, so a new member would accept a used code again.
 */
import { filePerRecord } from "../../ca/node/replication/record-files.js";
import { RecordStore } from "../../ca/node/replication/record-store.js";
import type { RecordKind, ReplicatedStore } from "../../ca/node/replication/replicated-store.js";
import type { CodeList, ListedCode } from "./code-index.js";

export class UnreplicatedCodes {
  readonly store: RecordStore<CodeList>;
  readonly #byDevice = new Map<number, readonly ListedCode[]>();

  constructor(kind: RecordKind<CodeList>, folder: string) {
    this.store = new RecordStore(kind, filePerRecord(folder, ".codes.cbor"));
    this.store.onChange((added, removed) => {
      for (const { index } of removed?.codes ?? []) {
        this.#byDevice.set(
          index,
          this.codesOf(index).filter(({ list }) => list !== removed),
        );
      }
      if (added === undefined) return;
      for (const code of added.codes)
        this.#byDevice.set(code.index, [...this.codesOf(code.index), { code, list: added }]);
    });
  }

  codesOf(index: number): readonly ListedCode[] {
    return this.#byDevice.get(index) ?? [];
  }

  /** Loads the uploads, and deletes those that have ended by `time`. @throws SwarmkeepError `record-damaged` */
  async load(time: number): Promise<void> {
    await this.store.load();
    await this.store.sweep(time);
  }

  /** Copies the upload of a used code to the replicated store, unless it has further codes. */
  async replicate(key: string, replicated: ReplicatedStore<CodeList>, now: number): Promise<void> {
    const upload = this.store.find(key);
    if (upload?.record.codes.length === 1) await replicated.merge([upload.encoded], now);
  }
}
