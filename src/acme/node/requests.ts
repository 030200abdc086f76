/**
 * The parts that all ACME requests and answers share (RFC 8555, section 6): signatures, addresses, nonces and problems.
 */
import { addressKey } from "../../base/net/addresses.js";
import { BoundedMap } from "../../base/collections/bounded-map.js";
import { countForAddress } from "../../base/net/request-rate.js";
import { expectToken } from "../../base/net/server-errors.js";
import type { Answer, Exchange, Route } from "../../base/net/server.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import { refused } from "../../base/statements/errors.js";
import type { Accounts, Sent } from "./accounts.js";
import { type JsonObject, badRequest, expectAlgorithm, jwsIn, payloadOf } from "./jws.js";
import { Nonces } from "./nonces.js";
import { problemAnswer } from "./problems.js";
import { digestOf } from "./records/record-store.js";
import type { Subscriber } from "./subscriber.js";
import { MAXIMUM_ACME_REQUEST } from "../../ca/core/revoked-certificates.js";

/**
 * Rate limit per device, and per address for unauthenticated requests. An order with 100 names takes up to 500
 * requests.
 */
const ASKING = { perSecond: 5, burst: 1_000 } as const;
/** Accounts that are remembered to have signed a valid request. */
const KNOWN_ACCOUNTS = 32_768;
export const JSON_TYPE = "application/json";

export interface RequestOptions {
  /** `https://host:port` of this validator, at which clients reach this port. */
  readonly base: () => string;
  readonly accounts: Accounts;
  readonly nowSeconds: () => number;
}

/** A verified request of an account. */
export interface Signed extends Sent {
  readonly subscriber: Subscriber;
  /** Undefined for a request that only reads (POST-as-GET). */
  readonly payload: JsonObject | undefined;
}

export const json = (value: object, extra: Partial<Answer> = {}): Answer => ({
  ...extra,
  type: JSON_TYPE,
  body: Buffer.from(JSON.stringify(value)),
});

/** RFC 3339. */
export const timeText = (seconds: number): string => new Date(seconds * 1000).toISOString().replace(".000Z", "Z");

export class Requests {
  readonly nonces: Nonces;
  readonly #options: RequestOptions;
  readonly #ofAddresses = new TokenBuckets(ASKING);
  readonly #ofDevices = new TokenBuckets(ASKING);
  /**
   * Recently authenticated accounts, by digest. Their requests cost only one signature check, so they bypass the
   * per-address limit.
   */
  readonly #known = new BoundedMap<string, true>(KNOWN_ACCOUNTS);

  constructor(options: RequestOptions) {
    this.#options = options;
    this.nonces = new Nonces(options.nowSeconds);
  }

  url(path: string): string {
    return `${this.#options.base()}/acme/${path}`;
  }

  get(path: string, handle: Route["handle"]): Route {
    return this.#route("GET", path, handle);
  }

  /**
   * Creates a POST route whose handler authenticates the request itself.
   * @param handle gets a request whose address and nonce are checked, but not its signature. It calls `proven` with the
   *   index of the signer's device, which throws if that device is over its limit
   */
  post(
    path: string,
    handle: (sent: Sent, exchange: Exchange, proven: (index: number) => void) => Answer | Promise<Answer>,
  ): Route {
    const route = this.#route("POST", path, (exchange) => {
      const sent = this.#read(path, exchange);
      const { kid } = sent.jws.header;
      const account = typeof kid === "string" ? digestOf(kid) : undefined;
      // Take the account out of `#known` until this request is verified, so that a forger who names it bypasses the
      // address limit only once for each valid request.
      const isKnown = account !== undefined && this.#known.delete(account);
      const takeBack = isKnown ? undefined : countForAddress(this.#ofAddresses, exchange, "that prove no account");
      return handle(sent, exchange, (index) => {
        expectToken(this.#ofDevices.take(String(index)), `for device ${index}`);
        if (account !== undefined) this.#known.set(account, true);
        takeBack?.();
        exchange.countFor?.(`account ${index}`);
      });
    });
    return { ...route, consumes: "application/jose+json", bodyBytes: MAXIMUM_ACME_REQUEST };
  }

  /**
   * Creates a POST route for requests that an account has signed.
   * @param isDecisive whether to ask the members for missed changes of the account before accepting a request
   */
  signed(
    path: string,
    handle: (signed: Signed, exchange: Exchange) => Answer | Promise<Answer>,
    { isDecisive = false } = {},
  ): Route {
    return this.post(path, async (sent, exchange, proven) => {
      const { jws } = sent;
      if (jws.header["kid"] === undefined) throw badRequest("it has no kid, the URL of the account");
      const subscriber = await this.#options.accounts.signerOf(jws, isDecisive);
      proven(subscriber.index);
      return handle({ ...sent, subscriber, payload: jws.payload.length === 0 ? undefined : payloadOf(jws) }, exchange);
    });
  }

  #route(method: Route["method"], path: string, handle: Route["handle"]): Route {
    return {
      method,
      path: `/acme/${path}`,
      handle: async (exchange) => {
        const [answer, client] = [await handle(exchange), addressKey(exchange.peer.address)];
        return this.#completed(
          answer,
          path === "nonce" ? this.nonces.issueRequested(client) : this.nonces.issue(client),
        );
      },
      answerError: (error, address) =>
        this.#completed(problemAnswer(error), this.nonces.issue(addressKey(address), error)),
    };
  }

  /** Adds the nonce and the other standard headers to a response. */
  #completed(answer: Answer, nonce: string): Answer {
    const link = [`<${this.url("directory")}>;rel="index"`, answer.headers?.["link"] ?? []].flat().join(", ");
    const headers = {
      "replay-nonce": nonce,
      "cache-control": "no-store",
      ...answer.headers,
      link,
    };
    return { ...answer, headers };
  }

  #read(pattern: string, { body, parameters, query, peer }: Exchange): Sent {
    const jws = jwsIn(body);
    const { url, nonce, kid, jwk } = jws.header;
    expectAlgorithm(jws);
    if ((kid === undefined) === (jwk === undefined)) throw badRequest("it needs either kid or jwk");
    if (typeof url !== "string") throw badRequest("it has no url");
    if (nonce !== undefined && !(typeof nonce === "string" && /^[\w-]*$/.test(nonce)))
      throw badRequest("its nonce is not base64url");
    // Check the nonce before the URL. Behind a proxy, another validator's nonce must give badNonce, which clients
    // retry.
    this.nonces.use(nonce);
    const id = query.get("id");
    const path = pattern.replace(/:(\w+)/g, (_, name: string) => parameters[name] ?? "");
    const own = this.url(id === undefined ? path : `${path}?id=${id}`);
    if (url === own) return { body, jws, client: addressKey(peer.address) };
    throw refused(
      "wrong-url",
      `the request is signed for a URL other than ${own.slice(0, 200)}`,
      "Use the URLs of the directory as they are.",
    );
  }
}
