/**
 * One-time codes that version 0.3.0 or earlier stored. They are replicated only once a use is recorded: those versions
 * kept no proof of a code's use, so a new member would accept a used code again.
 */
import type { EnrolmentCodes } from "../../../ca/core/enrolment-codes.js";
import { filePerRecord } from "../../../ca/node/replication/record-files.js";
import { type RecordKind, RecordStore } from "../../../ca/node/replication/record-store.js";

export class OlderCodes<List extends EnrolmentCodes> {
  readonly store: RecordStore<List>;

  constructor(kind: RecordKind<List>, folder: string) {
    this.store = new RecordStore(kind, filePerRecord(folder, ".codes.cbor"));
  }

  /** Loads the uploads, and deletes those that have ended by `time`. @throws SwarmkeepError `record-damaged` */
  async load(time: number): Promise<void> {
    await this.store.load();
    await this.store.sweep(time);
  }

  /** Copies the upload of a used code to the replicated store, unless it has further codes. */
  async replicate(key: string, replicated: RecordStore<List>, now: number): Promise<void> {
    const upload = this.store.find(key);
    if (upload?.record.codes.length === 1) await replicated.merge([upload.encoded], now);
  }
}
