/** The public data that a device hands over to its neighbours: its bundle, and verified data about revocations. */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import { drlPosition } from "../../ca/core/drl.js";
import { HttpError } from "../../base/net/error-body.js";
import { indexParameter } from "../../base/net/parameters.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { seconds } from "../../base/runtime/clock.js";
import { COSE_ALG, type GroupAlgorithm } from "../../base/statements/cose.js";
import type { IssuanceContext } from "../certificates/issuance.js";
import { CRL_LIMITS, type RevocationReaders, proofPath } from "../revocation/revocation-data.js";
import { datesOf } from "./dates.js";
import type { FetchLimits } from "./nearby.js";
import { noUplink } from "./relay.js";
import { fromMembers } from "../mesh/public-data.js";
import { listQuestion } from "../../ca/client/list-question.js";

const MAXIMUM_ITEMS = 1_024;
/** Seconds for which an item is handed over without asking validators for a newer one. */
const FRESH_SECONDS = 5;
/** Requests to validators for all neighbours together. */
const FETCH_RATE = { perSecond: 1, burst: 30 } as const;
/** Milliseconds for which a neighbour waits for validators: if there is a valid copy, and otherwise. */
const WAIT = { withCopy: 1_000, without: 6_000 } as const;

/** A request for public data from validators. */
interface ItemRequest {
  /** The cache key, which requests with the same answer share. */
  readonly key: string;
  readonly path: string;
  /**
   * Verifies the response.
   * @throws Refusal
   */
  readonly verify: (body: Uint8Array) => unknown;
  /** Whether a stored copy has become misleading before its expiry. */
  readonly isOutdated?: (body: Uint8Array) => boolean;
  readonly limits?: FetchLimits;
}

interface Item {
  readonly body: Uint8Array;
  /** Seconds since 1970. */
  readonly fetched: number;
  readonly expires: number;
}

export class Handover {
  readonly #context: IssuanceContext;
  readonly #readers: RevocationReaders;
  readonly #stop: AbortSignal;
  readonly #fetches = new TokenBuckets(FETCH_RATE);
  /** The least recently fetched first. */
  readonly #items = new BoundedMap<string, Item>(MAXIMUM_ITEMS);
  readonly #pending = new Map<string, Promise<void>>();

  constructor(context: IssuanceContext, readers: RevocationReaders, stop: AbortSignal) {
    this.#context = context;
    this.#readers = readers;
    this.#stop = stop;
  }

  /** Answers a GET like a validator. @throws HttpError `not-found`, `bad-request`, `no-uplink` */
  async answer(url: string): Promise<Uint8Array> {
    const [path = "", query] = url.split("?", 2);
    const bundle = path === CA_PATH.bundle ? await this.#context.store.bundle() : undefined;
    if (bundle !== undefined) return bundle;
    if (path === CA_PATH.drlHead) return this.#get({ key: path, path, verify: this.#readers.head });
    if (path === CA_PATH.crl) return this.#get({ key: path, path, verify: this.#readers.crl, limits: CRL_LIMITS });
    if (!path.startsWith(`${CA_PATH.drlProof}/`)) {
      throw new HttpError(`a neighbour has no ${path.slice(0, 100)}`, {
        status: 404,
        kind: "usage",
        code: "not-found",
        advice: "Check the path and the method in docs/protocol/http.md, section 1.",
      });
    }
    const algorithm = new URLSearchParams(query).get("alg") === "ed25519" ? COSE_ALG.eddsa : COSE_ALG.bls;
    return this.proof(indexParameter(path.slice(CA_PATH.drlProof.length + 1)), algorithm);
  }

  /**
   * Returns a device's revocation proof, from the cache or from validators.
   * @throws HttpError `no-uplink`
   */
  proof(index: number, algorithm: GroupAlgorithm): Promise<Uint8Array> {
    return this.#get(this.#proofRequest(index, algorithm));
  }

  /** Keeps a proof that the device has stored, if it is valid. */
  remember(proof: Uint8Array, index: number, algorithm: GroupAlgorithm): void {
    const request = this.#proofRequest(index, algorithm);
    try {
      request.verify(proof);
    } catch {
      return;
    }
    this.#keep(request, proof, 0);
  }

  /** Resolves when no request to validators is left, which may write to the device's folder. */
  async idle(): Promise<void> {
    await Promise.all(this.#pending.values());
  }

  /** Proofs are cached by word of the revocation bitmap, since one proof covers all devices in a word. */
  #proofRequest(index: number, algorithm: GroupAlgorithm): ItemRequest {
    const verify = (body: Uint8Array): unknown => this.#readers.proof(body, index, algorithm);
    const isOutdated = (body: Uint8Array): boolean => this.#readers.hidesListing(body, index);
    return {
      key: `${algorithm} ${drlPosition(index).position}`,
      path: proofPath(index, algorithm),
      verify,
      isOutdated,
    };
  }

  async #get(request: ItemRequest): Promise<Uint8Array> {
    const valid = (): Item | undefined => {
      const item = this.#items.get(request.key);
      if (item === undefined || request.isOutdated?.(item.body) === true) return undefined;
      return seconds(this.#context.clock) < item.expires ? item : undefined;
    };
    const copy = valid();
    if (copy !== undefined && Math.abs(seconds(this.#context.clock) - copy.fetched) < FRESH_SECONDS) return copy.body;
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise((resolve) => (timer = setTimeout(resolve, copy ? WAIT.withCopy : WAIT.without)));
    await Promise.race([this.#pending.get(request.key) ?? this.#fetch(request), late]);
    clearTimeout(timer);
    const item = valid();
    if (item === undefined) throw noUplink(`a validator with ${request.path}`, undefined);
    return item.body;
  }

  /** Asks members only: neighbours that asked each other on demand would never stop. */
  #fetch(request: ItemRequest): Promise<void> | undefined {
    if (this.#pending.size >= FETCH_RATE.burst || this.#fetches.take("") > 0) return undefined;
    const { mesh, clock } = this.#context;
    const known = request.path === CA_PATH.crl ? this.#items.get(request.key)?.body : undefined;
    const fetching = fromMembers(
      mesh,
      listQuestion(request.path, known, request.verify),
      request.limits ?? {},
      this.#stop,
    )
      .then((body) => this.#keep(request, body, seconds(clock)))
      .catch(() => undefined)
      .finally(() => this.#pending.delete(request.key));
    this.#pending.set(request.key, fetching);
    return fetching;
  }

  #keep({ key, path }: ItemRequest, body: Uint8Array, fetched: number): void {
    this.#items.set(key, { body, fetched, expires: datesOf(path, body).expires });
  }
}
