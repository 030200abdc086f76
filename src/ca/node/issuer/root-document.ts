/**
 * The newest version of a document that a root signs, in a validator (docs/protocol.md, section 27.4). The ledger does
 * not have it, so each validator that has one exchanges it with every committee. Without one it sends nothing.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { HttpError } from "../../../base/net/error-body.js";
import type { Route } from "../../../base/net/server.js";
import { PUBLIC_FILE, readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { DocumentKind, Signed } from "../../core/issuer/document-kinds.js";
import type { Peers } from "../../../committee/node/published.js";

/** Seconds between exchanges with a member: after one that succeeded, and the least and most after failures. */
const PAUSE = { settled: 3_600, shortest: 2, longest: 300 } as const;
/** Seconds between two calls of `learn` that ask members. */
const LEARN_SECONDS = 5;

export class RootDocument<T extends Signed> {
  readonly #kind: DocumentKind<T>;
  readonly #file: string;
  readonly #listeners = new Set<(document: T) => void>();
  readonly #writes = new WorkQueue();
  #current: T | undefined;
  /** The next exchange with each seat of `#peers`, and the pause before it. */
  #due = new Map<number, { readonly at: number; readonly pause: number }>();
  #peers: Peers | undefined;
  #learned = -Infinity;

  private constructor(kind: DocumentKind<T>, file: string) {
    this.#kind = kind;
    this.#file = file;
  }

  /** @throws SwarmkeepError `root-document-damaged` */
  static async open<T extends Signed>(kind: DocumentKind<T>, file: string): Promise<RootDocument<T>> {
    const document = new RootDocument(kind, file);
    const stored = await readIfPresent(file, kind.maximumLength);
    try {
      document.#current = stored && kind.verify(stored);
    } catch (cause) {
      throw new SwarmkeepError(`${file} is not a valid ${kind.name} of this mesh`, {
        kind: "environment",
        code: "root-document-damaged",
        advice: "Replace it with the same file of another validator, or remove it: the others send it within an hour.",
        details: { path: file },
        cause,
      });
    }
    return document;
  }

  /** Returns the newest version, verified and on disk; undefined if this validator has none. */
  current(): T | undefined {
    return this.#current;
  }

  /** Calls `listener` with each later version, once that is on disk. @returns a function that ends this */
  onChange(listener: (document: T) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Verifies and stores a version from any source, unless it is not newer. @returns the newest @throws Refusal */
  async take(encoded: Uint8Array): Promise<T> {
    if (this.#current !== undefined && equalBytes(encoded, this.#current.encoded)) return this.#current;
    const document = this.#kind.verify(encoded);
    return this.#writes.run(async () => {
      const known = this.#current;
      if (known !== undefined && this.#kind.numberOf(document) <= this.#kind.numberOf(known)) return known;
      await writeAtomically(this.#file, document.encoded, PUBLIC_FILE);
      this.#current = document;
      this.#due = new Map();
      for (const listener of this.#listeners) listener(document);
      return document;
    });
  }

  /**
   * Asks members for a newer version, when a message refers to one; at most once in five seconds. Never rejects.
   * @param now seconds since 1970
   */
  async learn(peers: Peers, now: number, signal?: AbortSignal): Promise<T | undefined> {
    if (now < this.#learned + LEARN_SECONDS) return this.#current;
    this.#learned = now;
    const options = { maximumAnswerBytes: this.#kind.maximumLength, ...(signal && { signal }) };
    // Members without one, unavailable or dishonest ones change nothing.
    await Promise.allSettled(
      peers.seats.map(async (seat) => this.take(await peers.get(seat, this.#kind.path, options))),
    );
    return this.#current;
  }

  /**
   * Sends this validator's version to the members with which an exchange is due, and takes theirs. Never rejects.
   * @param peers of the committee in office: another object for each committee
   */
  async exchange(peers: Peers, now: number, signal: AbortSignal): Promise<void> {
    const own = this.#current;
    if (own === undefined) return;
    if (peers !== this.#peers) [this.#peers, this.#due] = [peers, new Map()];
    const due = this.#due;
    const { path, maximumLength: maximumAnswerBytes } = this.#kind;
    const exchanges = peers.seats.map(async (seat) => {
      const { at = now, pause = PAUSE.shortest } = due.get(seat) ?? {};
      if (now < at) return;
      due.set(seat, { at: Infinity, pause });
      try {
        await this.take(await peers.post(seat, path, own.encoded, signal, { maximumAnswerBytes }));
        due.set(seat, { at: now + PAUSE.settled, pause: PAUSE.shortest });
      } catch {
        due.set(seat, { at: now + pause, pause: Math.min(2 * pause, PAUSE.longest) });
      }
    });
    await Promise.all(exchanges);
  }

  /** Returns the newest version for a route. @throws HttpError 404 `no-root-document` */
  expect(): T {
    if (this.#current !== undefined) return this.#current;
    throw new HttpError(`this validator has no ${this.#kind.name}`, {
      status: 404,
      kind: "usage",
      code: "no-root-document",
      advice: `The founder creates it with \`${this.#kind.command}\`.`,
    });
  }

  /** Anyone may send a version: an invalid one costs one verification. */
  get routes(): Route[] {
    const { path, maximumLength } = this.#kind;
    return [
      { method: "GET", path, handle: () => ({ body: this.expect().encoded, maximumAge: 1 }) },
      {
        method: "POST",
        path,
        bodyBytes: maximumLength,
        handle: async ({ body }) => ({ body: (await this.take(body)).encoded }),
      },
    ];
  }
}
