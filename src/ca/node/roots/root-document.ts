/**
 * A validator's copy of a document that a root CA signs: the issuer chain, the first root's CRL or the company chain
 * (docs/protocol/issuer.md, section 4). Only the newest version is kept.
 */
import { parse } from "node:path";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { HttpError } from "../../../base/net/error-body.js";
import type { Route } from "../../../base/net/server.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type DocumentKind, type Signed, orderOf, signerOf } from "../../core/roots/document-kinds.js";
import { type Precedence, takesPrecedence } from "../../core/replication.js";
import { singleFile } from "../replication/record-files.js";
import { RecordStore } from "../replication/record-store.js";
import { type RecordKind, isDamaged } from "../replication/replicated-store.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { ifValid } from "../../client/roots/ledger-roots.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { SINCE, contentTag } from "../../core/x509/list-changes.js";

const ONLY_KEY = "newest";

/** Returns the number of the root key in force, and whether the previous key's overlap lasts. */
export type RootInForce = () => { readonly number: number; readonly isOverlap: boolean };

/**
 * Checks a verified version that a client offers. Versions from other members skip this check, so that a
 * validator that was away gets the newest one.
 * @throws Refusal
 */
export type OfferCheck<T> = (offered: T, stored: T | undefined) => void;

/**
 * Checks a verified version from a client or another validator, before it is stored.
 * @param stored also if a replaced root key has signed it
 * @throws SwarmkeepError
 */
export type Admission<T> = (offered: T, stored: T | undefined) => Promise<void>;

const FIRST_ROOT: RootInForce = () => ({ number: 0, isOverlap: false });

export class RootDocument<T extends Signed> {
  readonly store: RecordStore<T>;
  readonly #kind: DocumentKind<T>;
  readonly #checkOffer: OfferCheck<T> | undefined;

  private constructor(
    kind: DocumentKind<T>,
    file: string,
    inForce: RootInForce,
    checkOffer?: OfferCheck<T>,
    admit?: Admission<T>,
  ) {
    this.#kind = kind;
    this.#checkOffer = checkOffer;
    const precedenceOf = (document: T): Precedence => [orderOf(kind, document), kind.timeOf(document)];
    const expectContinues = (document: T, known: T): void => {
      if (signerOf(known) === signerOf(document)) kind.expectContinues?.(document, known);
    };
    const records: RecordKind<T> = {
      beginsAt: kind.beginsAt ?? kind.timeOf,
      name: parse(kind.file).name,
      // Decoding includes verification, which needs only the stored root certificates.
      decode: (encoded) => kind.verify(encoded),
      ...(admit && { admit: (document: T) => admit(document, this.store.all()[0]?.record) }),
      check: (document) => {
        if (signerOf(document) < inForce().number)
          throw new Refusal("root-old", `the ${kind.name} is signed by a replaced root key`);
        // Checked for replicated versions too, since the other validator may be dishonest.
        const known = this.current();
        if (known !== undefined && takesPrecedence(precedenceOf(document), precedenceOf(known)))
          expectContinues(document, known);
      },
      mayReplace: (document, known) => ifValid(() => (expectContinues(document, known), true)) === true,
      // A document signed by the previous root key stays valid during the overlap. A stolen key has no overlap.
      isInForce: (document) => signerOf(document) >= inForce().number - Number(inForce().isOverlap),
      keyOf: () => ONLY_KEY,
      precedenceOf,
    };
    this.store = new RecordStore(records, singleFile(file));
  }

  /**
   * Loads and verifies the version stored in `file`, if there is one.
   * @throws SwarmkeepError `root-document-damaged`
   */
  static async open<T extends Signed>(
    kind: DocumentKind<T>,
    file: string,
    inForce = FIRST_ROOT,
    checkOffer?: OfferCheck<T>,
    admit?: Admission<T>,
  ): Promise<RootDocument<T>> {
    const document = new RootDocument(kind, file, inForce, checkOffer, admit);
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

  /** Calls `listener` with each newer version once it is on disk. @returns a function that removes the listener */
  onChange(listener: (document: T) => void): () => void {
    return this.store.onChange((added) => added && listener(added));
  }

  /** Verifies and stores a version from any source, unless it is not newer. @returns the newest @throws Refusal */
  async take(encoded: Uint8Array): Promise<T> {
    const known = this.current();
    if (known !== undefined && equalBytes(encoded, known.encoded)) return known;
    this.#checkOffer?.(this.#kind.verify(encoded), known);
    await this.store.put([encoded]);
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

  /**
   * Routes to fetch and submit the document. They are public, since an invalid document costs only its verification.
   */
  get routes(): Route[] {
    const { path, maximumLength } = this.#kind;
    return [
      // A document signed by a replaced key is served too: clients verify it, and the new root continues its numbering.
      {
        method: "GET",
        path,
        handle: ({ query }) => {
          const document = this.store.all()[0]?.record ?? this.expect();
          const inner = query.has("overlap") ? undefined : this.#kind.withoutOverlap?.(document);
          const body = inner ?? document.encoded;
          return { body: query.get(SINCE) === contentTag(body, nativeSha256) ? new Uint8Array() : body, maximumAge: 1 };
        },
      },
      {
        method: "POST",
        path,
        bodyBytes: maximumLength,
        handle: async ({ body }) => ({ body: (await this.take(body)).encoded }),
      },
    ];
  }
}

/** Refuses a request for a part of the company chain. @throws HttpError 404 `no-company-chain` */
export function noCompanyChain(): never {
  throw new HttpError("this validator has no valid chain to a company's root", {
    status: 404,
    kind: "usage",
    code: "no-company-chain",
    advice: "The founder provides one with `swarmkeep mesh company accept`.",
  });
}
