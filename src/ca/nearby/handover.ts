/** The public data that a device hands over to its neighbours: its bundle, and verified data about revocations. */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import { drlPosition } from "../core/drl.js";
import { HttpError } from "../../base/net/error-body.js";
import { indexParameter } from "../../base/net/parameters.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import { CA_PATH } from "../core/paths.js";
import { seconds } from "../../base/runtime/clock.js";
import { COSE_ALG, type GroupAlgorithm } from "../../base/statements/cose.js";
import type { IssuanceContext } from "../client/device/issuance.js";
import { CRL_LIMITS, type RevocationReaders, proofPath } from "../client/device/revocation-data.js";
import { datesOf } from "./dates.js";
import type { FetchLimits } from "./nearby.js";
import { noUplink } from "./relay.js";

const MAXIMUM_ITEMS = 1_024;
/** Seconds for which an item is handed over without asking validators for a newer one. */
const FRESH_SECONDS = 5;
/** Requests to validators for all neighbours together. */
const FETCH_RATE = { perSecond: 1, burst: 30 } as const;
/** Milliseconds for which a neighbour waits for validators: if there is a valid copy, and otherwise. */
const WAIT = { withCopy: 1_000, without: 6_000 } as const;

/** Something to fetch. */
interface Order {
  /** The same for orders with the same answer. */
  readonly key: string;
  readonly path: string;
  /** @throws Refusal */
  readonly verify: (body: Uint8Array) => unknown;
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
        advice: "Check the path and the method in docs/protocol.md, section 9.",
      });
    }
    const algorithm = new URLSearchParams(query).get("alg") === "ed25519" ? COSE_ALG.eddsa : COSE_ALG.bls;
    return this.proof(indexParameter(path.slice(CA_PATH.drlProof.length + 1)), algorithm);
  }

  /** @throws HttpError `no-uplink` */
  proof(index: number, algorithm: GroupAlgorithm): Promise<Uint8Array> {
    return this.#get(this.#proofOrder(index, algorithm));
  }

  /** Keeps a proof that the device has stored, if it is valid. */
  remember(proof: Uint8Array, index: number, algorithm: GroupAlgorithm): void {
    const order = this.#proofOrder(index, algorithm);
    try {
      order.verify(proof);
    } catch {
      return;
    }
    this.#keep(order, proof, 0);
  }

  /** Resolves when no request to validators is left, which may write to the device's folder. */
  async idle(): Promise<void> {
    await Promise.all(this.#pending.values());
  }

  /** One proof serves all devices of a word. */
  #proofOrder(index: number, algorithm: GroupAlgorithm): Order {
    const verify = (body: Uint8Array): unknown => this.#readers.proof(body, index, algorithm);
    return { key: `${algorithm} ${drlPosition(index).position}`, path: proofPath(index, algorithm), verify };
  }

  async #get(order: Order): Promise<Uint8Array> {
    const valid = (): Item | undefined => {
      const item = this.#items.get(order.key);
      return item !== undefined && seconds(this.#context.clock) < item.expires ? item : undefined;
    };
    const copy = valid();
    if (copy !== undefined && Math.abs(seconds(this.#context.clock) - copy.fetched) < FRESH_SECONDS) return copy.body;
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise((resolve) => (timer = setTimeout(resolve, copy ? WAIT.withCopy : WAIT.without)));
    await Promise.race([this.#pending.get(order.key) ?? this.#fetch(order), late]);
    clearTimeout(timer);
    const item = valid();
    if (item === undefined) throw noUplink(`a validator with ${order.path}`, undefined);
    return item.body;
  }

  /** Asks members only: neighbours that asked each other on demand would never stop. */
  #fetch(order: Order): Promise<void> | undefined {
    if (this.#pending.size >= FETCH_RATE.burst || this.#fetches.take("") > 0) return undefined;
    const { mesh, clock } = this.#context;
    const read = (body: Uint8Array): Uint8Array => (order.verify(body), body);
    const fetching = mesh
      .fetchFromMembers(order.path, read, this.#stop, order.limits)
      .then((body) => this.#keep(order, body, seconds(clock)))
      .catch(() => undefined)
      .finally(() => this.#pending.delete(order.key));
    this.#pending.set(order.key, fetching);
    return fetching;
  }

  #keep({ key, path }: Order, body: Uint8Array, fetched: number): void {
    this.#items.set(key, { body, fetched, expires: datesOf(path, body).expires });
  }
}
