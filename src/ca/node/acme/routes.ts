/** ACME directory of a validator (RFC 8555; docs/protocol.md, section 23), on the port of EST. */
import { type AcmeChallengeType, MAXIMUM_ACME_REQUEST } from "../../core/acme/acme.js";
import { pem } from "../../../base/encoding/pem.js";
import { addressKey } from "../../../base/net/addresses.js";
import { expectToken } from "../../../base/net/server-errors.js";
import type { Answer, Exchange, Route } from "../../../base/net/server.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import type { SwarmkeepError } from "../../../base/statements/errors.js";
import type { Bindings } from "./bindings.js";
import {
  type JsonObject,
  type Jws,
  accountIn,
  badRequest,
  canonicalKey,
  isSignedBy,
  parseJson,
  parseJws,
  unknownAccount,
} from "./jws.js";
import { authorizedIdentifier, challengeTypesOf, identifierOf, namesOf } from "./identifiers.js";
import { Nonces } from "./nonces.js";
import type { Ordering } from "./ordering.js";
import { type Authorization, type Order, Orders, statusOfOrder } from "./orders.js";
import { problemAnswer, problemOf } from "./problems.js";
import { Renewals, isCertificateIdentifier } from "./renewals.js";
import { type Subscriber, type SubscriberChecks, expectSubscriber } from "./subscriber.js";

/** Signed requests of one address: an order with 100 names takes up to 500. */
const ASKING = { perSecond: 5, burst: 1_000 } as const;
/** After which clients look for other renewal information. */
const RENEWAL_SECONDS = 3_600;
const JOSE = "application/jose+json";
const JSON_TYPE = "application/json";

/** The issuer whose certificates the clients of a directory get. */
export interface AcmeIssuer {
  /** Identifier of the key that signs now, 20 bytes. Certificates of other keys are due for renewal. */
  readonly keyId: () => Uint8Array;
  /** Throws while an order could not be completed. */
  readonly expectReady?: () => void;
  /** Returns the client's certificate for an Ed25519 one, and those between it and the root, DER. */
  readonly chainOf: (certificate: Uint8Array, signal: AbortSignal) => Promise<Uint8Array[]> | Uint8Array[];
}

export interface AcmeOptions {
  /** `https://host:port` of this validator, at which clients reach this port. */
  readonly base: () => string;
  /** The same of a validator in office. */
  readonly orderingAt: () => Promise<string>;
  readonly checks: () => SubscriberChecks;
  readonly bindings: Bindings;
  readonly ordering: Ordering;
  /** Revokes the certificate in a client's signed request. */
  readonly revoke: (request: Uint8Array, signal: AbortSignal) => Promise<void>;
  readonly issuer: AcmeIssuer;
  readonly explain: (error: unknown) => SwarmkeepError | undefined;
  /** Aborted when the validator stops. */
  readonly signal: AbortSignal;
}

/** A verified request of an account. */
interface Signed {
  readonly subscriber: Subscriber;
  /** Encoded. */
  readonly account: Uint8Array;
  /** Empty for a request that only reads (POST-as-GET). */
  readonly payload: JsonObject;
}

export function acmeRoutes(options: AcmeOptions): Route[] {
  const { base, checks, ordering, issuer } = options;
  const nonces = new Nonces();
  const orders = new Orders();
  const renewals = new Renewals();
  const asking = new TokenBuckets(ASKING);
  const url = (path: string): string => `${base()}/acme/${path}`;
  const accountUrl = (account: Uint8Array): string => url(`account?id=${Buffer.from(account).toString("base64url")}`);

  const headers = (): Record<string, string> => ({
    "replay-nonce": nonces.issue(),
    link: `<${url("directory")}>;rel="index"`,
    "cache-control": "no-store",
  });
  const json = (value: object, extra: Partial<Answer> = {}): Answer => ({
    ...extra,
    type: JSON_TYPE,
    body: Buffer.from(JSON.stringify(value)),
  });

  /** Answers errors as problems, and gives every answer a nonce. */
  const answering =
    (handle: Route["handle"]): Route["handle"] =>
    async (exchange) => {
      const answer = await Promise.resolve()
        .then(() => handle(exchange))
        .catch((error: unknown) => {
          exchange.log.debug({ error }, "ACME request refused");
          return problemAnswer(error, options.explain);
        });
      return { ...answer, headers: { ...headers(), ...answer.headers } };
    };
  const get = (path: string, handle: Route["handle"]): Route => ({
    method: "GET",
    path: `/acme/${path}`,
    handle: answering(handle),
  });
  const post = (path: string, handle: (exchange: Exchange) => Answer | Promise<Answer>): Route => ({
    method: "POST",
    path: `/acme/${path}`,
    consumes: JOSE,
    bodyBytes: MAXIMUM_ACME_REQUEST,
    handle: answering((exchange) => {
      expectToken(asking.take(addressKey(exchange.peer.address)), "of this kind from this address");
      return handle(exchange);
    }),
  });

  /** Checks address and nonce, which every request has. */
  function read({ body }: Exchange, path: string): Jws {
    const jws = parseJws(parseJson(Buffer.from(body).toString("utf8"), "body"));
    const { url: signed, nonce } = jws.header;
    if (signed !== url(path)) throw badRequest(`it is signed for another address than ${url(path)}`);
    nonces.use(nonce);
    return jws;
  }

  /** Verifies a request of an existing account. */
  function signed(exchange: Exchange, path: string): Signed {
    const jws = read(exchange, path);
    const account = accountIn(jws.header["kid"]);
    const subscriber = expectSubscriber(account, checks());
    if (!isSignedBy(subscriber.key, jws)) throw badRequest("it is not signed by the account's key");
    const payload = jws.payload.length === 0 ? {} : parseJson(jws.payload.toString("utf8"), "payload");
    return { subscriber, account, payload };
  }

  const orderAnswer = (order: Order, extra?: Partial<Answer>): Answer =>
    json(
      {
        status: statusOfOrder(order),
        expires: new Date(order.expires * 1000).toISOString(),
        identifiers: order.names.map(identifierOf),
        authorizations: order.authorizations.map(({ id }) => url(`authorization/${id}`)),
        finalize: url(`finalize/${order.id}`),
        ...(order.replaces === undefined ? {} : { replaces: order.replaces }),
        ...(order.certificate === undefined ? {} : { certificate: url(`certificate/${order.id}`) }),
        ...(order.error === undefined ? {} : { error: problemOf(order.error) }),
      },
      { ...extra, headers: { ...extra?.headers, ...(order.isWorking && { "retry-after": "2" }) } },
    );
  const challengeOf = (authorization: Authorization, type: AcmeChallengeType): object => {
    const { id, token, status, chosen, error, validated } = authorization;
    const own = chosen === type;
    return {
      type,
      url: url(`challenge/${id}/${type}`),
      token,
      status: own && status === "pending" ? "processing" : own ? status : "pending",
      ...(own && validated !== undefined ? { validated: new Date(validated * 1000).toISOString() } : {}),
      ...(own && error !== undefined ? { error: problemOf(error) } : {}),
    };
  };

  return [
    get("directory", async () => {
      const there = `${await options.orderingAt()}/acme`;
      return json({
        newNonce: `${there}/nonce`,
        newAccount: `${there}/new-account`,
        newOrder: `${there}/new-order`,
        revokeCert: `${there}/revoke-certificate`,
        renewalInfo: `${there}/renewal-info`,
        meta: { externalAccountRequired: true },
      });
    }),
    get("nonce", () => ({ body: new Uint8Array() })),
    post("new-account", async (exchange) => {
      const jws = read(exchange, "new-account");
      const key = canonicalKey(jws.header["jwk"]);
      if (!isSignedBy(key, jws)) throw badRequest("it is not signed by the key that it contains");
      const { externalAccountBinding, onlyReturnExisting } = parseJson(jws.payload.toString("utf8"), "payload");
      if (onlyReturnExisting === true) throw unknownAccount();
      const account = await options.bindings.accountOf(externalAccountBinding, key, url("new-account"));
      return json({ status: "valid" }, { status: 201, headers: { location: accountUrl(account) } });
    }),
    post("account", (exchange) => {
      const { account, payload } = signed(exchange, `account?id=${exchange.query.get("id") ?? ""}`);
      if (payload["status"] === undefined)
        return json({ status: "valid" }, { headers: { location: accountUrl(account) } });
      throw badRequest("accounts cannot be deactivated: they end with the registrar's credential");
    }),
    post("new-order", (exchange) => {
      const { subscriber, account, payload } = signed(exchange, "new-order");
      const names = namesOf(payload["identifiers"]);
      const replaces = replacedIn(payload);
      ordering.expectNames(subscriber, names);
      ordering.expectPermitted(subscriber);
      issuer.expectReady?.();
      const order = orders.create(subscriber, { account, names, replaces }, checks().now);
      return orderAnswer(order, { status: 201, headers: { location: url(`order/${order.id}`) } });
    }),
    post("order/:id", (exchange) => {
      const { id } = exchange.parameters;
      return orderAnswer(orders.find(id, signed(exchange, `order/${id}`).subscriber));
    }),
    post("authorization/:id", (exchange) => {
      const { id } = exchange.parameters;
      const { order, authorization } = orders.authorization(id, signed(exchange, `authorization/${id}`).subscriber);
      const { name, status, chosen } = authorization;
      return json({
        status,
        expires: new Date(order.expires * 1000).toISOString(),
        ...authorizedIdentifier(name),
        // Once one is chosen, the others no longer count (RFC 8555, section 7.1.4).
        challenges: challengeTypesOf(name)
          .filter((type) => (chosen ?? type) === type)
          .map((type) => challengeOf(authorization, type)),
      });
    }),
    post("challenge/:id/:type", (exchange) => {
      const { id } = exchange.parameters;
      const { subscriber } = signed(exchange, `challenge/${id}/${exchange.parameters["type"]}`);
      const { order, authorization } = orders.authorization(id, subscriber);
      const type = challengeTypesOf(authorization.name).find((one) => one === exchange.parameters["type"]);
      if (type === undefined) throw badRequest("the authorization has no such type of challenge");
      if (authorization.chosen === undefined) {
        authorization.chosen = type;
        void ordering.authorize(order, authorization, options.signal);
      }
      const up = `<${url("directory")}>;rel="index", <${url(`authorization/${id}`)}>;rel="up"`;
      return json(challengeOf(authorization, type), { headers: { link: up, "retry-after": "1" } });
    }),
    post("finalize/:id", async (exchange) => {
      const { id } = exchange.parameters;
      const { subscriber } = signed(exchange, `finalize/${id}`);
      const order = orders.find(id, subscriber);
      await ordering.finalize(order, subscriber, exchange.body, options.signal, (issued) => renewals.remember(issued));
      return orderAnswer(order, { headers: { location: url(`order/${order.id}`) } });
    }),
    post("certificate/:id", async (exchange) => {
      const { id } = exchange.parameters;
      const { certificate } = orders.find(id, signed(exchange, `certificate/${id}`).subscriber);
      if (certificate === undefined) throw badRequest("the order has no certificate yet");
      const chain = (await issuer.chainOf(certificate, exchange.signal)).map((one) => pem("CERTIFICATE", one));
      return { type: "application/pem-certificate-chain", body: Buffer.from(chain.join("")) };
    }),
    post("revoke-certificate", async (exchange) => {
      read(exchange, "revoke-certificate");
      await options.revoke(exchange.body, exchange.signal);
      return { body: new Uint8Array(), type: JSON_TYPE };
    }),
    get("renewal-info/:id", ({ parameters }) => {
      const { start, end } = renewals.find(parameters["id"] ?? "", issuer.keyId(), checks().now);
      const time = (seconds: number): string => new Date(seconds * 1000).toISOString();
      const suggestedWindow = { start: time(start), end: time(end) };
      return json({ suggestedWindow }, { headers: { "retry-after": String(RENEWAL_SECONDS) } });
    }),
  ];
}

/** Returns the identifier of the certificate that an order replaces. It has no effect, but clients expect it back. */
function replacedIn({ replaces }: JsonObject): string | undefined {
  if (replaces === undefined || (typeof replaces === "string" && isCertificateIdentifier(replaces))) return replaces;
  throw badRequest("the certificate to replace is not identified by authority and serial");
}
