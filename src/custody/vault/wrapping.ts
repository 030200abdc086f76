/** Response wrapping: the agent keeps an answer in memory, and gives it once to the holder of a new token. */
import { createHash, randomBytes } from "node:crypto";

import * as v from "../../base/encoding/schema.js";
import type { Clock } from "../../base/runtime/clock.js";
import { secondsOf } from "./parameters.js";
import { type Answer, answerWith } from "./route.js";
import { type Fields, TransitError, quoted } from "./values.js";

/** The longest life of a token in Vault's default configuration: 32 days. */
export const MAXIMUM_TTL = 2_764_800;
/** Limits on stored responses in characters, per token and in total, so that one token cannot crowd out the others. */
const MAXIMUM_KEPT = { ofEach: 24 << 20, all: 96 << 20 } as const;

interface Wrapped {
  /** The response body as JSON. */
  readonly body: string;
  readonly path: string;
  /** Digest of the token of the request. */
  readonly owner: string;
  /** Milliseconds since 1970. */
  readonly created: number;
  readonly ttl: number;
}

/** Seconds for which a request wants its answer wrapped; 0 for not at all. @throws TransitError */
export function wrappingTtl({ "x-vault-wrap-ttl": header = "", "x-vault-wrap-format": format }: Fields): number {
  const refuse = (problem: string): TransitError =>
    new TransitError(`error parsing X-Vault-Wrap-TTL header: ${problem}`);
  const ttl = secondsOf(String(header));
  if (ttl === undefined) throw refuse(`time: invalid duration ${quoted(String(header))}`);
  if (ttl < 0) throw refuse("requested wrap ttl cannot be negative");
  if (ttl > MAXIMUM_TTL) throw refuse(`the limit is ${MAXIMUM_TTL} s`);
  if (format) throw new TransitError("unsupported header X-Vault-Wrap-Format: wrapping tokens are opaque");
  return ttl;
}

export class WrappedAnswers {
  readonly #clock: Clock;
  /** Wrapped responses, keyed by token digest so that lookup timing reveals nothing about the tokens. */
  readonly #kept = new Map<string, Wrapped>();
  #size = 0;
  readonly #sizes = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Stores a response and returns its wrapping token. @throws TransitError if full, since stored responses are never
   * evicted
   */
  wrap({ status, body }: Answer, path: string, ttl: number, asker: string): Answer {
    const owner = idOf(asker);
    const wrapped = { body: JSON.stringify(body), path, owner, created: this.#clock.now(), ttl };
    const { length } = wrapped.body;
    const isFull = (): boolean =>
      this.#size + length > MAXIMUM_KEPT.all || (this.#sizes.get(owner) ?? 0) + length > MAXIMUM_KEPT.ofEach;
    if (isFull()) this.sweep();
    if (isFull()) {
      throw new TransitError("too many wrapped responses are waiting: unwrap some, or let them expire", 503);
    }
    const token = `hvs.${randomBytes(32).toString("base64url")}`;
    this.#kept.set(idOf(token), wrapped);
    this.#count(owner, length);
    const info = { token, accessor: idOf(token).slice(0, 24), ttl, ...originOf(wrapped) };
    return { status, body: { ...answerWith(null, { type: "" }).body, request_id: "", wrap_info: info } };
  }

  has(token: string): boolean {
    const wrapped = this.#kept.get(idOf(token));
    return wrapped !== undefined && !this.#isExpired(wrapped);
  }

  /**
   * Describes a wrapped response without consuming its token.
   * @throws TransitError
   */
  lookup(token: string): Answer {
    const wrapped = this.#read(token);
    return answerWith({ ...originOf(wrapped), creation_ttl: wrapped.ttl }, { type: "" });
  }

  /**
   * Returns a wrapped response, and invalidates its token.
   * @throws TransitError
   */
  unwrap(token: string): Answer {
    const wrapped = this.#read(token);
    this.#drop(idOf(token), wrapped);
    return { status: 200, body: v.readJson(v.anyObject, wrapped.body, v.unexpected("the wrapped answer")) };
  }

  /** Forgets expired answers. */
  sweep(): void {
    for (const [id, wrapped] of this.#kept) if (this.#isExpired(wrapped)) this.#drop(id, wrapped);
  }

  #read(token: string): Wrapped {
    if (this.has(token)) return this.#kept.get(idOf(token)) as Wrapped;
    throw new TransitError("wrapping token is not valid or does not exist");
  }

  #isExpired({ created, ttl }: Wrapped): boolean {
    return this.#clock.now() >= created + 1_000 * ttl;
  }

  #drop(id: string, { body, owner }: Wrapped): void {
    this.#kept.delete(id);
    this.#count(owner, -body.length);
  }

  #count(owner: string, change: number): void {
    this.#size += change;
    const own = (this.#sizes.get(owner) ?? 0) + change;
    if (own === 0) this.#sizes.delete(owner);
    else this.#sizes.set(owner, own);
  }
}

function originOf({ path, created }: Wrapped): Fields {
  return { creation_path: path, creation_time: new Date(created).toISOString() };
}

function idOf(token: string): string {
  return createHash("sha256").update(token).digest("base64url");
}
