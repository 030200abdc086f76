/**
 * Transparency log of this validator's signatures: for each period, the Merkle root over the digests of the
 * certificates that it helped to sign, in a statement signed with its registered TLS key. A certificate can be traced
 * to its signers, and one without signers is detected (docs/protocol/http.md, section 1).
 */
import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { MerkleStream } from "../../../base/crypto/merkle.js";
import { encodeCbor } from "../../../base/encoding/cbor.js";
import { bytesToSign, encodeSignedObject } from "../../../base/encoding/cose.js";
import { HttpError } from "../../../base/net/error-body.js";
import { overloaded } from "../../../base/net/server-errors.js";
import { type TlsIdentity, signWithTlsKey } from "../../../base/net/tls-identity.js";
import { Pace, ownTurn } from "../../../base/runtime/pace.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { FairQueue } from "../../../base/runtime/work-queue.js";
import { COSE_ALG, COSE_TYP } from "../../../base/statements/cose.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { bytesOf } from "../../record/entries.js";
import type { DigestPage, IssuedStore } from "./issued-store.js";

const KIND = { typ: COSE_TYP.healthStatement, algorithm: COSE_ALG.es256 } as const;

/** Least number of seconds for which a statement is reused, since any client may request it. */
const KEPT_SECONDS = 30;
/**
 * A statement is cached for (number of signatures / this value) seconds, which keeps hashing at about 3 % of a
 * processor.
 */
const SIGNATURES_PER_SECOND = 5_000;
/** A period with up to this many signatures is hashed while the client waits. */
const AWAITED = 200_000;
/** Signatures that are hashed in a second of background work. */
const HASHED_PER_SECOND = 50_000;
/** Maximum number of stored statements. */
const KEPT_STATEMENTS = 64;
/** Maximum number of digests in one answer. */
export const MAXIMUM_DIGESTS = 32_768;
/** Limit for the database pages, of up to 32,768 rows each, that one request may skip to reach its offset. */
const PAGES_SKIPPED = 64;
/** Limit for the requests for digests that wait while another is being served. */
const WAITING = 8;

type Signatures = Pick<IssuedStore, "countOf" | "digests">;

interface Tree {
  readonly count: number;
  readonly root: Uint8Array;
  /** Seconds since 1970 at which there were `count` signatures. */
  readonly time: number;
}

/** A position at which reading can resume: `passed` digests belong to the devices before the index `device`. */
interface Mark {
  readonly passed: number;
  readonly device: number;
}

/**
 * Cached positions in a period's list of digests. `regular` has about one for each full response, ascending, and `last`
 * is where a reader last stopped.
 */
interface Marks {
  readonly regular: Mark[];
  last: Mark;
}

const FIRST_MARK: Mark = { passed: 0, device: 0 };
const noMarks = (): Marks => ({ regular: [FIRST_MARK], last: FIRST_MARK });

/** Health statements: COSE_Sign1 over CBOR [period, count, root, time]; root is zero if nothing was signed. */
export class HealthStatements {
  readonly #issued: Signatures;
  readonly #identity: TlsIdentity;
  readonly #externalAad: Uint8Array;
  readonly #kept = new BoundedMap<number, Tree & { readonly statement: Uint8Array }>(KEPT_STATEMENTS);
  /** The statements that are being computed, by period. Only stored periods have signatures, which bounds this map. */
  readonly #hashing = new Map<number, Promise<Uint8Array>>();

  /**
   * Reading positions, by period and count. Those of published statements are kept apart, so that requests with
   * arbitrary counts cannot evict them.
   */
  readonly #marks = {
    stated: new BoundedMap<string, Marks>(KEPT_STATEMENTS),
    others: new BoundedMap<string, Marks>(KEPT_STATEMENTS),
  };
  /** Anyone may request digests, so requests are served one at a time, at the pace of background work. */
  readonly #readers = new FairQueue(
    1,
    () => overloaded(5),
    () => WAITING,
  );
  readonly #pace = new Pace("background");

  /** @param externalAad separator of the TrustAnchor. */
  constructor(issued: Signatures, identity: TlsIdentity, externalAad: Uint8Array) {
    this.#issued = issued;
    this.#identity = identity;
    this.#externalAad = externalAad;
  }

  /**
   * Returns a recent statement of a period. A large period is hashed in the background, and its previous statement is
   * returned meanwhile. @throws HttpError `statement-pending` (503) if there is none
   */
  async statement(period: number, now: number): Promise<Uint8Array> {
    const known = this.#kept.get(period);
    const seconds = Math.max(KEPT_SECONDS, (known?.count ?? 0) / SIGNATURES_PER_SECOND);
    if (known !== undefined && Math.abs(now - known.time) < seconds) return known.statement;
    const count = this.#issued.countOf(period);
    // Statements of empty periods are not cached, since they would evict the statements that were costly to compute.
    if (count === 0) return this.#sign(period, { count, root: new Uint8Array(32), time: now });
    if (count === known?.count) return this.#keep(period, { ...known, time: now });
    let hashing = this.#hashing.get(period);
    if (hashing === undefined) {
      hashing = this.#hash(period, count, now).finally(() => this.#hashing.delete(period));
      this.#hashing.set(period, hashing);
    }
    if (count <= AWAITED) return hashing;
    hashing.catch(() => undefined);
    if (known !== undefined) return known.statement;
    throw statementPending(period, count);
  }

  /**
   * Returns the digests of a period in the order of the tree: CBOR array of 32-byte strings. Pages are selected by
   * position, since anyone may ask, and a range of devices would show when each device of any fleet gets a certificate.
   * @param count the number of signatures in a published statement; later signatures are left out
   * @param offset number of digests before the page; undefined for all
   * @param client `addressKey` of the client. Clients take turns, so that one cannot keep the others out
   * @throws SwarmkeepError `too-many-digests`; HttpError `overloaded`, also if the page was not reached yet
   */
  async digests(
    period: number,
    { count = Infinity, offset }: { readonly count?: number | undefined; readonly offset?: number | undefined } = {},
    client = "",
  ): Promise<Uint8Array> {
    const all = Math.min(count, this.#issued.countOf(period));
    if (offset === undefined && all > MAXIMUM_DIGESTS) throw tooManyDigests(period);
    const first = offset ?? 0;
    const end = Math.min(all, first + MAXIMUM_DIGESTS);
    if (first >= end) return encodeCbor([]);
    return this.#readers.run(client, async () => {
      await this.#pace.step();
      const found: Uint8Array[] = [];
      let skipped = 0;
      for await (const { digests, passed } of this.#read(period, all, first)) {
        const own = bytesOf(digests.slice(Math.max(0, first - passed), end - passed).join(""));
        for (let at = 0; at < own.length; at += 32) found.push(own.subarray(at, at + 32));
        if (passed + digests.length >= end) break;
        if (found.length === 0 && ++skipped === PAGES_SKIPPED) throw overloaded(1);
      }
      return encodeCbor(found);
    });
  }

  /** Yields pages from the last known mark before the digest `first`, each with the number of digests before it. */
  async *#read(period: number, count: number, first: number): AsyncGenerator<DigestPage & Pick<Mark, "passed">> {
    const name = `${period} ${count}`;
    const marks = this.#marks.stated.get(name) ?? this.#marks.others.remember(name, noMarks);
    const regular = marks.regular.findLast((mark) => mark.passed <= first) as Mark;
    let { passed, device } = marks.last.passed <= first && marks.last.device > regular.device ? marks.last : regular;
    for await (const page of this.#issued.digests(period, count, device)) {
      const before = passed;
      [passed, device] = [passed + page.digests.length, page.end];
      if (passed <= first) marks.last = { passed, device };
      if (passed >= (marks.regular.at(-1) as Mark).passed + MAXIMUM_DIGESTS) marks.regular.push({ passed, device });
      yield { ...page, passed: before };
    }
  }

  async #hash(period: number, count: number, time: number): Promise<Uint8Array> {
    const tree = new MerkleStream(nativeSha256);
    this.#marks.stated.set(`${period} ${count}`, noMarks());
    for await (const { digests } of this.#read(period, count, 0)) {
      await ownTurn();
      const all = bytesOf(digests.join(""));
      for (let at = 0; at < all.length; at += 32) tree.add(all.subarray(at, at + 32));
    }
    // The period was deleted meanwhile.
    if (tree.count !== count) throw statementPending(period, count);
    return this.#keep(period, { count, root: Uint8Array.from(tree.root()), time });
  }

  #keep(period: number, tree: Tree): Uint8Array {
    const statement = this.#sign(period, tree);
    this.#kept.set(period, { ...tree, statement });
    return statement;
  }

  #sign(period: number, { count, root, time }: Tree): Uint8Array {
    const payload = encodeCbor([period, count, root, time]);
    const signature = signWithTlsKey(this.#identity, bytesToSign(KIND, this.#externalAad, payload));
    return encodeSignedObject({ ...KIND, payload, signature });
  }
}

function statementPending(period: number, count: number): HttpError {
  return new HttpError(`this validator is hashing its ${count} signatures of period ${period}`, {
    status: 503,
    kind: "network",
    code: "statement-pending",
    advice: "Request the statement again after the time in Retry-After.",
    retryAfter: Math.ceil(count / HASHED_PER_SECOND),
  });
}

function tooManyDigests(period: number): SwarmkeepError {
  return new SwarmkeepError(`period ${period} has more than ${MAXIMUM_DIGESTS} digests`, {
    kind: "usage",
    code: "too-many-digests",
    advice: "Request them in pages, with the parameters `count` and `offset`.",
  });
}
