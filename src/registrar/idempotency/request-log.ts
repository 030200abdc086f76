/**
 * Runs a request once for each caller and key. Its file has the request's hash, then the operation's note of what it is
 * about to do, and at last the answer. The file is sealed, since answers contain one-time codes.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { basename, dirname } from "node:path";
import { deserialize, serialize } from "node:v8";

import { makeFolder, readLimited } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError, isUnwritable } from "../../base/runtime/errors.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { type Lock, waitForLock } from "../../base/runtime/lock.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import { isJsonObject } from "../../base/statements/json.js";
import { quotedText } from "../../base/statements/text.js";
import type { IdempotencyKey } from "./once-types.js";
import { IDEMPOTENCY_LIMITS, RequestFiles, type RequestFilesOptions } from "./request-files.js";

/** One run of an operation for a request that has no answer yet. */
export interface Attempt<Note> {
  /** The last note of an earlier run, which failed or was killed at some later point. */
  readonly earlier: Note | undefined;
  /** Stores what the operation is about to do. The operation must await this before it changes anything. */
  note(value: Note): Promise<void>;
}

interface Entry {
  readonly fingerprint: string;
  readonly note?: unknown;
  readonly answer?: unknown;
}

export interface RequestLogOptions extends RequestFilesOptions {
  readonly sealer: Sealer;
}

const MAXIMUM_ENTRY_BYTES = 1 << 29;
const LOCK_MILLISECONDS = 60_000;

export class RequestLog {
  readonly #sealer: Sealer;
  readonly #files: RequestFiles;
  readonly #running = new Map<string, { readonly fingerprint: string; readonly answer: Promise<unknown> }>();
  readonly #locks = new Map<string, { readonly lock: Promise<Lock>; users: number }>();

  constructor(options: RequestLogOptions) {
    this.#sealer = options.sealer;
    this.#files = new RequestFiles(options);
  }

  /**
   * Returns the answer that this key has or is about to get, or else runs `act`. Errors are not stored: the next
   * repetition runs `act` again, with its note.
   * @param request plain data
   * @param isUrgent whether the request may use the keys that are reserved for revocations
   * @param unstored lets the request act although the disk cannot be written, and adapts its answer then
   * @throws SwarmkeepError `bad-idempotency-key`, `idempotency-key-reused`, `too-many-idempotency-keys`,
   *   `folder-locked` if another process works for this caller for a minute, and the errors of `act`
   */
  async once<Note, Answer>(
    id: IdempotencyKey,
    request: unknown,
    act: (attempt: Attempt<Note>) => Promise<Answer>,
    isUrgent = false,
    unstored?: (answer: Answer) => Answer,
  ): Promise<Answer> {
    expectKey(id);
    const [name, fingerprint] = [`${id.key}\n${id.caller}`, fingerprintOf(request)];
    const running = this.#running.get(name);
    if (running !== undefined && running.fingerprint !== fingerprint) throw keyReused(id.key);
    if (running !== undefined) return running.answer as Promise<Answer>;
    const answer = this.#withLock(id.caller, unstored !== undefined, (folder) =>
      this.#run(folder, id, fingerprint, act, isUrgent, unstored),
    );
    this.#running.set(name, { fingerprint, answer });
    return answer.finally(() => this.#running.delete(name));
  }

  async #run<Note, Answer>(
    folder: string,
    id: IdempotencyKey,
    fingerprint: string,
    act: (attempt: Attempt<Note>) => Promise<Answer>,
    isUrgent: boolean,
    unstored: ((answer: Answer) => Answer) | undefined,
  ): Promise<Answer> {
    const found = await this.#files.find(folder, id.key);
    const stored = found === undefined ? undefined : await this.#read(found);
    if (stored !== undefined && stored.fingerprint !== fingerprint) throw keyReused(id.key);
    if (stored !== undefined && "answer" in stored) return stored.answer as Answer;
    const onFailed = ignoringUnwritable(unstored !== undefined);
    const path = found ?? (await this.#files.admit(folder, id.key, isUrgent).catch(onFailed));
    const write = async (entry: Entry): Promise<true | undefined> =>
      path === undefined ? undefined : this.#write(path, entry).then(() => true, onFailed);
    const note = async (value: Note): Promise<void> => {
      failpoint("idempotency.before-note");
      await write({ fingerprint, note: value });
      failpoint("idempotency.after-note");
    };
    const answer = await act({ earlier: stored?.note as Note | undefined, note });
    failpoint("idempotency.before-answer");
    const isStored = await write({ fingerprint, answer });
    failpoint("idempotency.after-answer");
    return isStored || unstored === undefined ? answer : unstored(answer);
  }

  /** The seal authenticates the content, so it needs no schema. */
  async #read(path: string): Promise<Entry> {
    return deserialize(this.#sealer.unseal(purposeOf(path), await readLimited(path, MAXIMUM_ENTRY_BYTES), path));
  }

  async #write(path: string, entry: Entry): Promise<void> {
    // The hour of a request that is continued late may have expired meanwhile.
    if (!existsSync(dirname(path))) await makeFolder(dirname(path));
    await this.#sealer.write(path, purposeOf(path), serialize(entry));
  }

  /** Keeps other processes from running the same request. This process's requests of one caller share the lock. */
  async #withLock<T>(caller: string, needsNoDisk: boolean, work: (folder: string) => Promise<T>): Promise<T> {
    const folder = this.#files.folderOf(caller);
    const take = (): Promise<Lock> => makeFolder(folder).then(() => waitForLock(folder, LOCK_MILLISECONDS));
    const held = this.#locks.get(folder) ?? { lock: take(), users: 0 };
    this.#locks.set(folder, held);
    held.users++;
    let lock: Lock | undefined;
    try {
      lock = await held.lock.catch(ignoringUnwritable(needsNoDisk));
      return await work(folder);
    } finally {
      if (--held.users === 0) {
        this.#locks.delete(folder);
        await lock?.release().catch(ignoringUnwritable(true));
      }
    }
  }
}

function ignoringUnwritable(isIgnored: boolean): (error: unknown) => undefined {
  return (error) => {
    if (!isIgnored || !isUnwritable(error)) throw error;
    return undefined;
  };
}

/** Names caller and key, so that one request's file cannot stand in for another's. */
const purposeOf = (path: string): string => `request ${basename(dirname(dirname(path)))} ${basename(path)}`;

/** Hashes plain data. The order of fields, and fields without a value, make no difference. */
export function fingerprintOf(request: unknown): string {
  const text = JSON.stringify(request, function (this: Record<string, unknown>, name: string): unknown {
    const value = this[name];
    if (value instanceof Uint8Array) return { bytes: createHash("sha256").update(value).digest("base64") };
    if (typeof value === "bigint") return String(value);
    if (!isJsonObject(value)) return value;
    return Object.fromEntries(Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1)));
  });
  return createHash("sha256").update(text).digest("base64");
}

function expectKey({ caller, key }: IdempotencyKey): void {
  const { length } = IDEMPOTENCY_LIMITS;
  const isText = (value: unknown): boolean => typeof value === "string" && value !== "" && value.length <= length;
  if (isText(caller) && isText(key) && /^[\x20-\x7e]+$/.test(key)) return;
  const wrong = isText(caller) ? `key ${quotedText(String(key))}` : `key's caller ${quotedText(String(caller))}`;
  throw new SwarmkeepError(`the idempotency ${wrong} is not valid`, {
    kind: "usage",
    code: "bad-idempotency-key",
    advice: `Use 1 to ${length} printable ASCII characters, such as a UUID.`,
  });
}

export function keyReused(key: string): SwarmkeepError {
  return new SwarmkeepError(`the idempotency key ${quotedText(key)} belongs to another request`, {
    kind: "usage",
    code: "idempotency-key-reused",
    advice: "Use a new key for each request, and the same key only to repeat a request unchanged.",
    details: { key },
  });
}
