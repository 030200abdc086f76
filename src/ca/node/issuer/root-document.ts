/** The newest version of a document that a root signs, in a validator (docs/protocol.md, section 27.4). */
import { parse } from "node:path";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { HttpError } from "../../../base/net/error-body.js";
import type { Route } from "../../../base/net/server.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { DocumentKind, Signed } from "../../core/issuer/document-kinds.js";
import { singleFile } from "../replication/record-files.js";
import { type RecordKind, RecordStore, isDamaged } from "../replication/record-store.js";

const ONLY_KEY = "newest";

export class RootDocument<T extends Signed> {
  readonly store: RecordStore<T>;
  readonly #kind: DocumentKind<T>;

  private constructor(kind: DocumentKind<T>, file: string) {
    this.#kind = kind;
    const records: RecordKind<T> = {
      name: parse(kind.file).name,
      // The pinned root is all that the verification needs, so decoding includes it.
      decode: (encoded) => kind.verify(encoded),
      check: () => undefined,
      keyOf: () => ONLY_KEY,
      rankOf: (document) => [kind.numberOf(document), kind.timeOf(document)],
    };
    this.store = new RecordStore(records, singleFile(file));
  }

  /** @throws SwarmkeepError `root-document-damaged` */
  static async open<T extends Signed>(kind: DocumentKind<T>, file: string): Promise<RootDocument<T>> {
    const document = new RootDocument(kind, file);
    try {
      await document.store.load();
    } catch (cause) {
      if (!isDamaged(cause)) throw cause;
      throw new SwarmkeepError(`${file} is not a valid ${kind.name} of this mesh`, {
        kind: "environment",
        code: "root-document-damaged",
        advice: "Delete the file and start again: the validator fetches the document from the members.",
        details: { path: file },
        cause,
      });
    }
    return document;
  }

  /** Returns the newest version, verified and on disk; undefined if this validator has none. */
  current(): T | undefined {
    return this.store.find(ONLY_KEY)?.record;
  }

  /** Calls `listener` with each later version, once that is on disk. @returns a function that ends this */
  onChange(listener: (document: T) => void): () => void {
    return this.store.onChange((added) => added && listener(added));
  }

  /** Verifies and stores a version from any source, unless it is not newer. @returns the newest @throws Refusal */
  async take(encoded: Uint8Array): Promise<T> {
    const known = this.current();
    if (known === undefined || !equalBytes(encoded, known.encoded)) await this.store.put([encoded]);
    return this.expect();
  }

  /** Returns the newest version for a route. @throws HttpError 404 `no-root-document` */
  expect(): T {
    const current = this.current();
    if (current !== undefined) return current;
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
