/** The parts that all ACME requests and answers share (RFC 8555, section 6): signatures, addresses, nonces and problems. */
import { addressKey } from "../../../base/net/addresses.js";
import { expectToken } from "../../../base/net/server-errors.js";
import type { Answer, Exchange, Route } from "../../../base/net/server.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { refused } from "../../../base/statements/errors.js";
import { MAXIMUM_ACME_REQUEST } from "../../core/acme/acme.js";
import type { Accounts, Sent } from "./accounts.js";
import { type JsonObject, badRequest, expectAlgorithm, jwsIn, payloadOf } from "./jws.js";
import { Nonces } from "./nonces.js";
import { problemAnswer } from "./problems.js";
import type { Subscriber } from "./subscriber.js";

/** Signed requests of one address: an order with 100 names takes up to 500. */
const ASKING = { perSecond: 5, burst: 1_000 } as const;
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
  readonly #asking = new TokenBuckets(ASKING);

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

  /** @param handle gets a request whose address and nonce are checked, but not its signature */
  post(path: string, handle: (sent: Sent, exchange: Exchange) => Answer | Promise<Answer>): Route {
    const route = this.#route("POST", path, (exchange) => {
      expectToken(this.#asking.take(addressKey(exchange.peer.address)), "of this kind from this address");
      return handle(this.#read(path, exchange), exchange);
    });
    return { ...route, consumes: "application/jose+json", bodyBytes: MAXIMUM_ACME_REQUEST };
  }

  /** @param isDecisive see `Accounts.signerOf` */
  signed(
    path: string,
    handle: (signed: Signed, exchange: Exchange) => Answer | Promise<Answer>,
    { isDecisive = false } = {},
  ): Route {
    return this.post(path, async (sent, exchange) => {
      const { jws } = sent;
      if (jws.header["kid"] === undefined) throw badRequest("it has no kid, the URL of the account");
      const subscriber = await this.#options.accounts.signerOf(jws, isDecisive);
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

  /** Gives an answer a nonce. */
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
    // Before the address: behind a proxy, the answer to a foreign nonce has to be one that clients recover from.
    this.nonces.use(nonce);
    const id = query.get("id");
    const path = pattern.replace(/:(\w+)/g, (_, name: string) => parameters[name] ?? "");
    const own = this.url(id === undefined ? path : `${path}?id=${id}`);
    if (url === own) return { body, jws, client: addressKey(peer.address) };
    throw refused(
      "wrong-url",
      `the request is signed for another address than ${own.slice(0, 200)}`,
      "Use the URLs of the directory as they are.",
    );
  }
}
