/**
 * An append-only log: once `append` has resolved, the record survives `kill -9` and a power failure. Appends that
 * arrive while the disk is busy are written and synchronised together, so thousands of records a second need only a few
 * hundred synchronisations.
 *
 * A journal is a folder of segments, `<first sequence number>.journal`; records are numbered from 1 without gaps. The
 * format is in `journal-format.ts`. The lock of the data folder ensures that only one process uses a journal.
 */
import { type FileHandle, readFile, readdir, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { PRIVATE_FILE, makeFolder, syncFolder } from "./atomic-file.js";
import { SwarmkeepError, fileError } from "./errors.js";
import { failpoint } from "./failpoint.js";
import { MAXIMUM_RECORD, SEGMENT_HEADER, encodeRecord, scanRecord } from "./journal-format.js";
import { openLasting } from "./lasting-file.js";
import { WorkQueue } from "./work-queue.js";

export interface JournalRecord {
  readonly sequence: number;
  readonly payload: Uint8Array;
}

export interface JournalOptions {
  /** Size at which a new segment is started. 16 MiB if not given. */
  readonly segmentBytes?: number;
}

interface Append {
  readonly sequence: number;
  readonly payload: Uint8Array;
  readonly resolve: (sequence: number) => void;
  readonly reject: (error: SwarmkeepError) => void;
}

/** Maximum bytes of records that are written and synchronised together, so that later records do not wait long. */
const BATCH_BYTES = 4 << 20;
export const SEGMENT_NAME = /^[0-9]{16}\.journal$/;

/**
 * Opens a journal; creates it if it does not exist. Removes a torn record at the end.
 * @throws SwarmkeepError `journal-damaged` for any other inconsistency, and file errors
 */
export async function openJournal(folder: string, options: JournalOptions = {}): Promise<Journal> {
  try {
    await makeFolder(folder);
    const segments = await listSegments(folder);
    const last = segments.at(-1);
    if (last === undefined) {
      return new Journal(folder, options, [1], await createSegment(folder, 1), SEGMENT_HEADER.length, 1);
    }
    const { next, end } = await scanSegments(folder, segments);
    const handle = end === 0 ? await createSegment(folder, last) : await reopenSegment(segmentPath(folder, last), end);
    return new Journal(folder, options, segments, handle, Math.max(end, SEGMENT_HEADER.length), next);
  } catch (error) {
    throw fileError(folder, error);
  }
}

/** Reads a journal without changing it, also while a process appends. @throws as `openJournal` */
export async function checkJournal(folder: string): Promise<void> {
  try {
    await scanSegments(folder, await listSegments(folder));
  } catch (error) {
    throw fileError(folder, error);
  }
}

/**
 * Checks the content of a segment's file.
 * @param following the path of the next segment; undefined for the last one
 * @throws SwarmkeepError `journal-damaged`
 */
export function checkSegment(path: string, content: Buffer, following: string | undefined): void {
  const first = Number.parseInt(basename(path), 10);
  const next = first + scanSegment(path, content, first, following === undefined).records.length;
  const stated = following === undefined ? next : Number.parseInt(basename(following), 10);
  if (stated !== next) throw damaged(dirname(path), `records ${next} to ${stated - 1} are missing`);
}

/** Returns the number of the next record, and its offset in the last segment. */
async function scanSegments(folder: string, segments: readonly number[]): Promise<{ next: number; end: number }> {
  let next = segments[0] as number;
  let end = 0;
  for (const first of segments) {
    if (first !== next) throw damaged(folder, `records ${next} to ${first - 1} are missing`);
    const segment = await loadSegment(folder, first, first === segments.at(-1));
    for (const { sequence } of segment.records) next = sequence + 1;
    end = segment.end;
  }
  return { next, end };
}

export class Journal {
  readonly #folder: string;
  readonly #segmentBytes: number;
  /** First sequence number of each segment, ascending; never empty. */
  readonly #segments: number[];
  /** Pruning is sequential: two calls would otherwise remove one file, but two entries of `#segments`. */
  readonly #prunings = new WorkQueue();
  #handle: FileHandle;
  /** Size of the synchronised part of the current segment. */
  #end: number;
  #next: number;
  #queue: Append[] = [];
  #writing: Promise<void> | undefined;
  #failure: SwarmkeepError | undefined;

  /** Use `openJournal`. */
  constructor(
    folder: string,
    { segmentBytes = 16 << 20 }: JournalOptions,
    segments: readonly number[],
    handle: FileHandle,
    end: number,
    next: number,
  ) {
    this.#folder = folder;
    this.#segmentBytes = segmentBytes;
    this.#segments = [...segments];
    this.#handle = handle;
    this.#end = end;
    this.#next = next;
  }

  /** Number of the next record. */
  get nextSequence(): number {
    return this.#next;
  }

  /**
   * Stores a record and resolves to its number once it is on disk. Records are stored in the order of the calls.
   * @param payload up to 1 MiB; must not be changed until the promise is settled
   * @throws SwarmkeepError `record-too-large`, `disk-full` and other file errors; the record is then not stored
   */
  append(payload: Uint8Array): Promise<number> {
    if (payload.length > MAXIMUM_RECORD) {
      return Promise.reject(
        new SwarmkeepError(`a journal record of ${payload.length} bytes exceeds the limit of ${MAXIMUM_RECORD}`, {
          kind: "internal",
          code: "record-too-large",
          advice: "Store the data in a separate file and its hash in the journal.",
          details: { length: payload.length },
        }),
      );
    }
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#queue.push({ sequence: this.#next++, payload, resolve, reject });
      this.#writing ??= this.#writeAll();
    });
  }

  /** Returns all records that are on disk when the iteration starts, oldest first. */
  async *replay(): AsyncGenerator<JournalRecord> {
    await this.#writing;
    const until = this.#next;
    for (const first of this.#segments.slice()) {
      const isLast = first === this.#segments.at(-1);
      for (const record of (await loadSegment(this.#folder, first, isLast)).records) {
        if (record.sequence >= until) return;
        yield record;
      }
    }
  }

  /** Removes segments whose records all have numbers below `sequence`. */
  prune(sequence: number): Promise<void> {
    return this.#prunings.run(() => this.#prune(sequence));
  }

  async #prune(sequence: number): Promise<void> {
    try {
      while ((this.#segments[1] ?? Infinity) <= sequence) {
        failpoint("journal.before-prune");
        await rm(segmentPath(this.#folder, this.#segments[0] as number), { force: true });
        this.#segments.shift();
        await syncFolder(this.#folder);
      }
    } catch (error) {
      throw fileError(this.#folder, error);
    }
  }

  /** The error after which nothing more can be written. */
  get failure(): SwarmkeepError | undefined {
    return this.#failure;
  }

  /** Waits for pending appends, and refuses further ones. */
  async close(): Promise<void> {
    this.#failure ??= new SwarmkeepError(`the journal ${this.#folder} is closed`, {
      kind: "internal",
      code: "journal-closed",
      advice: "Report this error: a record was appended during shutdown.",
    });
    await this.#writing;
    await this.#handle.close();
  }

  async #writeAll(): Promise<void> {
    // Appends in the same turn of the event loop form one batch.
    await Promise.resolve();
    while (this.#queue.length > 0) {
      const batch = this.#takeBatch();
      try {
        if (this.#end >= this.#segmentBytes) await this.#startSegment((batch[0] as Append).sequence);
        await this.#write(Buffer.concat(batch.map(({ sequence, payload }) => encodeRecord(sequence, payload))));
        for (const { resolve, sequence } of batch) resolve(sequence);
      } catch (error) {
        this.#abandon(batch, fileError(this.#folder, error));
      }
    }
    this.#writing = undefined;
  }

  #takeBatch(): Append[] {
    let bytes = 0;
    let count = 0;
    for (const { payload } of this.#queue) {
      bytes += payload.length;
      if (count > 0 && bytes > BATCH_BYTES) break;
      count++;
    }
    return this.#queue.splice(0, count);
  }

  async #write(bytes: Buffer): Promise<void> {
    failpoint("journal.before-write");
    try {
      for (let written = 0; written < bytes.length;) {
        written += (await this.#handle.write(bytes, written, bytes.length - written, this.#end + written)).bytesWritten;
      }
    } catch (error) {
      // A full disk is a temporary error: the partially written batch is removed.
      await this.#handle.truncate(this.#end).catch((cause: unknown) => this.#fail(cause));
      throw error;
    }
    failpoint("journal.before-sync");
    try {
      await this.#handle.datasync();
    } catch (error) {
      // After a failed synchronisation the state of the disk is unknown, and a second one would not report it
      // (fsync(2)).
      this.#fail(error);
      throw error;
    }
    failpoint("journal.after-sync");
    this.#end += bytes.length;
  }

  async #startSegment(first: number): Promise<void> {
    const handle = await createSegment(this.#folder, first);
    await this.#handle.close();
    this.#handle = handle;
    this.#end = SEGMENT_HEADER.length;
    // The segment may exist already if an earlier batch with the same first number failed.
    if (this.#segments.at(-1) !== first) this.#segments.push(first);
  }

  #fail(cause: unknown): void {
    this.#failure ??= new SwarmkeepError(`the journal ${this.#folder} can no longer be written`, {
      kind: "environment",
      code: "journal-failed",
      advice: "Check the disk, then restart this process: it reads back what was stored.",
      details: { folder: this.#folder },
      cause,
    });
  }

  /**
   * Rejects a failed batch and all queued records, and reuses their sequence numbers, because the journal allows no
   * gaps.
   */
  #abandon(batch: readonly Append[], error: SwarmkeepError): void {
    const all = [...batch, ...this.#queue];
    this.#queue = [];
    this.#next = (batch[0] as Append).sequence;
    for (const { reject } of all) reject(error);
  }
}

function segmentPath(folder: string, first: number): string {
  return join(folder, `${String(first).padStart(16, "0")}.journal`);
}

async function listSegments(folder: string): Promise<number[]> {
  const names = (await readdir(folder)).filter((name) => SEGMENT_NAME.test(name));
  return names.map((name) => Number.parseInt(name, 10)).sort((a, b) => a - b);
}

async function createSegment(folder: string, first: number): Promise<FileHandle> {
  failpoint("journal.before-segment");
  const handle = await openLasting(segmentPath(folder, first), "w", PRIVATE_FILE);
  try {
    await handle.writeFile(SEGMENT_HEADER);
    await handle.sync();
    await syncFolder(folder);
  } catch (error) {
    await handle.close();
    throw error;
  }
  failpoint("journal.after-segment");
  return handle;
}

async function reopenSegment(path: string, end: number): Promise<FileHandle> {
  const handle = await openLasting(path, "r+");
  try {
    if ((await handle.stat()).size > end) {
      failpoint("journal.before-truncate");
      await handle.truncate(end);
    }
    // Complete records may not be on disk yet if the process died between write and synchronisation.
    await handle.sync();
    return handle;
  } catch (error) {
    await handle.close();
    throw error;
  }
}

interface Segment {
  readonly records: readonly JournalRecord[];
  /** Offset of the next record; 0 if even the header is incomplete. */
  readonly end: number;
}

async function loadSegment(folder: string, first: number, isLast: boolean): Promise<Segment> {
  const path = segmentPath(folder, first);
  return scanSegment(path, await readFile(path), first, isLast);
}

function scanSegment(path: string, content: Buffer, first: number, isLast: boolean): Segment {
  if (isLast && isTornHeader(content)) return { records: [], end: 0 };
  if (!content.subarray(0, SEGMENT_HEADER.length).equals(SEGMENT_HEADER)) {
    throw damaged(path, "its header is not that of a journal");
  }
  const records: JournalRecord[] = [];
  let offset = SEGMENT_HEADER.length;
  for (;;) {
    const sequence = first + records.length;
    const scan = scanRecord(content, offset, sequence);
    if (scan.kind === "damaged" || (scan.kind === "torn" && !isLast)) {
      throw damaged(
        path,
        `record ${sequence} at byte ${offset}: ${"problem" in scan ? scan.problem : "it is cut off"}`,
      );
    }
    if (scan.kind !== "record") return { records, end: offset };
    records.push({ sequence, payload: scan.payload });
    offset = scan.next;
  }
}

function isTornHeader(content: Buffer): boolean {
  if (content.length < SEGMENT_HEADER.length) return SEGMENT_HEADER.subarray(0, content.length).equals(content);
  return content.every((byte) => byte === 0);
}

function damaged(path: string, problem: string): SwarmkeepError {
  return new SwarmkeepError(`${path} is damaged: ${problem}`, {
    kind: "environment",
    code: "journal-damaged",
    advice:
      "Restore the data folder from a backup, or move it away and start with a new one. The records may contain commitments to other parties.",
    details: { path },
  });
}
