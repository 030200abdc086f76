/** ACME directory of a validator (RFC 8555; docs/protocol/acme.md), on the port of EST. */
import { pem } from "../../base/encoding/pem.js";
import type { Answer, Route } from "../../base/net/server.js";
import type { AcmeChallengeType } from "../core/acme.js";
import { isRefusal } from "../../ca/node/issuing/collecting.js";
import { accountRoutes } from "./account-routes.js";
import { authorizedIdentifier, challengeTypesOf, identifierOf, namesOf } from "./identifiers.js";
import { badRequest } from "./jws.js";
import type { Ordering } from "./ordering.js";
import { type Authorization, type Order, Orders, statusOfOrder, unknown } from "./orders.js";
import { problemOf } from "./problems.js";
import type { Renewals } from "./renewals.js";
import { JSON_TYPE, type RequestOptions, Requests, type Signed, json, timeText } from "./requests.js";
import { validityIn } from "./validity.js";

/** Interval at which clients are told to poll for renewal information. */
const RENEWAL_SECONDS = 3_600;

/** The issuer whose certificates the clients of a directory get. */
export interface AcmeIssuer {
  /** Identifier of the key that signs now for a device, 20 bytes. Certificates of other keys are due for renewal. */
  readonly keyId: (index: number | undefined) => Uint8Array;
  /** Returns the first second after the validity of a device's issuer. */
  readonly expires: (index: number) => number;
  /** Throws while an order of a device could not be completed. */
  readonly expectReady?: (index: number) => void;
  /** Maps an Ed25519 certificate to the DER chain for the client: the leaf or its twin, then the intermediates. */
  readonly chainOf: (certificate: Uint8Array, signal: AbortSignal) => Promise<Uint8Array[]> | Uint8Array[];
}

export interface AcmeOptions extends RequestOptions {
  /** `https://host:port` of a validator in office. */
  readonly orderingAt: () => Promise<string>;
  readonly ordering: Ordering;
  readonly renewals: Renewals;
  /** Revokes the certificate in a client's signed request. */
  readonly revoke: (request: Uint8Array, signal: AbortSignal) => Promise<void>;
  readonly issuer: AcmeIssuer;
  /** Aborted when the validator stops. */
  readonly signal: AbortSignal;
}

export function acmeRoutes(options: AcmeOptions): Route[] {
  const { accounts, renewals, issuer } = options;
  const requests = new Requests(options);
  const orders = new Orders(options.nowSeconds);

  const directory = (): Promise<Answer> => options.orderingAt().then(directoryAt);
  const empty = (status: number): Answer => ({ status, body: new Uint8Array(), type: JSON_TYPE });

  return [
    // Mark these two routes as cheap, since every client needs them before it can authenticate.
    requests.get("directory", async () => ({ ...(await directory()), isCheap: true })),
    requests.get("nonce", ({ isHead }) => ({ ...empty(isHead === true ? 200 : 204), isCheap: true })),
    // Both resources must also answer POST-as-GET (RFC 8555, section 6.3).
    requests.signed("directory", directory),
    requests.signed("nonce", () => empty(204)),
    ...accountRoutes(requests, accounts, orders),
    ...orderRoutes(requests, orders, options),
    ...authorizationRoutes(requests, orders, options),
    requests.post("revoke-certificate", async ({ body, jws }, { signal }) => {
      if (jws.header["kid"] !== undefined) await accounts.signerOf(jws, true);
      await options.revoke(body, signal);
      return empty(200);
    }),
    requests.get("renewal-info/:id", async ({ parameters }) => {
      const { start, end } = await renewals.windowOf(parameters["id"] ?? "", issuer.keyId);
      const suggestedWindow = { start: timeText(start), end: timeText(end) };
      return json({ suggestedWindow }, { headers: { "retry-after": String(RENEWAL_SECONDS) } });
    }),
  ];
}

function directoryAt(base: string): Answer {
  return json({
    newNonce: `${base}/acme/nonce`,
    newAccount: `${base}/acme/new-account`,
    newOrder: `${base}/acme/new-order`,
    revokeCert: `${base}/acme/revoke-certificate`,
    keyChange: `${base}/acme/key-change`,
    renewalInfo: `${base}/acme/renewal-info`,
    meta: { externalAccountRequired: true },
  });
}

function orderRoutes(requests: Requests, orders: Orders, options: AcmeOptions): Route[] {
  const { accounts, ordering, renewals, issuer } = options;
  const orderAnswer = (order: Order, status = 200): Answer => {
    const { id, names, notBefore, notAfter, replaces, certificate, error, isWorking } = order;
    const fields = {
      status: statusOfOrder(order),
      expires: timeText(order.expires),
      identifiers: names.map(identifierOf),
      ...(notBefore !== undefined && { notBefore: timeText(notBefore) }),
      ...(notAfter !== undefined && { notAfter: timeText(notAfter) }),
      authorizations: order.authorizations.map((one) => requests.url(`authorization/${one.id}`)),
      finalize: requests.url(`finalize/${id}`),
      ...(replaces !== undefined && { replaces: replaces.identifier }),
      ...(certificate !== undefined && { certificate: requests.url(`certificate/${id}`) }),
      ...(error !== undefined && { error: problemOf(error) }),
    };
    return json(fields, {
      status,
      headers: { location: requests.url(`order/${id}`), ...(isWorking && { "retry-after": "2" }) },
    });
  };

  async function create(signed: Signed): Promise<Answer> {
    const { subscriber, payload = {}, body } = signed;
    const names = namesOf(payload["identifiers"]);
    ordering.expectNames(subscriber, names);
    const validity = validityIn(payload, options.nowSeconds(), () =>
      Math.min(ordering.latestEnd(subscriber, names), issuer.expires(subscriber.index) - 1),
    );
    // Some clients write an absent value as null or as an empty text.
    const identifier = payload["replaces"] || undefined;
    const isPlain = identifier === undefined && Object.keys(validity).length === 0;
    try {
      ordering.expectPermitted(subscriber);
    } catch (error) {
      // An exhausted quota is no obstacle if the order may be fulfilled with an existing certificate.
      if (!isRefusal(error, "quota-exceeded") || !isPlain || renewals.current(subscriber, names).length === 0)
        throw error;
    }
    issuer.expectReady?.(subscriber.index);
    await accounts.adopt(subscriber, signed);
    const replaces = identifier === undefined ? undefined : { identifier: String(identifier), request: body };
    if (replaces !== undefined) {
      const isOrdered = (): boolean =>
        orders
          .of(subscriber)
          .some((one) => one.replaces?.identifier === identifier && statusOfOrder(one) !== "invalid");
      await renewals.expectReplaceable(identifier, subscriber, names, isOrdered);
    }
    const existing = isPlain && { existing: (key: Uint8Array) => renewals.currentFor(subscriber, names, key) };
    return orderAnswer(orders.create(subscriber, { names, replaces, ...validity, ...existing }), 201);
  }

  const noted = <T>(subscriber: Signed["subscriber"], work: Promise<T>): Promise<T> =>
    work.catch((error: unknown) => {
      ordering.noteRefusal(subscriber, error);
      throw error;
    });

  return [
    requests.signed("new-order", (signed) => noted(signed.subscriber, create(signed)), { isDecisive: true }),
    requests.signed("order/:id", (signed, { parameters }) =>
      orderAnswer(orders.find(parameters["id"], reader(signed))),
    ),
    requests.signed("finalize/:id", async ({ subscriber, body }, { parameters, log }) => {
      const order = orders.find(parameters["id"], subscriber);
      const signing = ordering.finalize(
        order,
        subscriber,
        body,
        options.signal,
        (issued) => {
          order.recorded = renewals
            .announce(issued, order.replaces?.request ?? null)
            .catch((error: unknown) => log.warn({ error }, "a certificate was not recorded for renewals"));
        },
        issuer.expires(subscriber.index),
      );
      await noted(subscriber, signing);
      return orderAnswer(order);
    }),
    requests.signed("certificate/:id", async (signed, { parameters, signal }) => {
      const { certificate, recorded } = orders.find(parameters["id"], reader(signed));
      if (certificate === undefined) throw unknown("certificate");
      // Wait for replication, since the client may ask another validator about the certificate at once.
      await recorded;
      const chain = (await issuer.chainOf(certificate, signal)).map((one) => pem("CERTIFICATE", one));
      return { type: "application/pem-certificate-chain", body: Buffer.from(chain.join("")) };
    }),
  ];
}

function reader({ subscriber, payload }: Signed): Signed["subscriber"] {
  if (payload === undefined) return subscriber;
  throw badRequest("this address is only read, with an empty payload");
}

function authorizationRoutes(requests: Requests, orders: Orders, { ordering, signal }: AcmeOptions): Route[] {
  const challengeOf = (authorization: Authorization, type: AcmeChallengeType): object => {
    const { id, token, status, chosen, error, validated } = authorization;
    const own = chosen === type;
    return {
      type,
      url: requests.url(`challenge/${id}/${type}`),
      token,
      status: own && status === "pending" ? "processing" : own ? status : "pending",
      ...(own && validated !== undefined && { validated: timeText(validated) }),
      ...(own && error !== undefined && { error: problemOf(error) }),
    };
  };
  return [
    requests.signed("authorization/:id", ({ subscriber, payload }, { parameters }) => {
      const { order, authorization } = orders.authorization(parameters["id"], subscriber);
      const { name, status, chosen } = authorization;
      if (payload?.["status"] === "deactivated" && status !== "invalid") authorization.isDeactivated = true;
      else if (payload !== undefined)
        throw badRequest("the only allowed change is to deactivate a pending or valid authorization");
      // Once the client has chosen a challenge, list only that one (RFC 8555, section 7.1.4).
      const types = challengeTypesOf(name).filter((type) => (chosen ?? type) === type);
      return json(
        {
          status: authorization.isDeactivated === true ? "deactivated" : status,
          expires: timeText(order.expires),
          ...authorizedIdentifier(name),
          challenges: types.map((type) => challengeOf(authorization, type)),
        },
        chosen !== undefined && status === "pending" ? { headers: { "retry-after": "1" } } : {},
      );
    }),
    requests.signed("challenge/:id/:type", ({ subscriber, payload }, { parameters }) => {
      const { order, authorization } = orders.authorization(parameters["id"], subscriber);
      const type = challengeTypesOf(authorization.name).find((one) => one === parameters["type"]);
      if (type === undefined) throw unknown("challenge");
      if (payload !== undefined && authorization.isDeactivated === true)
        throw badRequest("the authorization is deactivated");
      if (payload !== undefined && authorization.chosen === undefined) {
        authorization.chosen = type;
        void ordering
          .authorize(order, authorization, signal)
          .then(() => ordering.noteRefusal(subscriber, authorization.error));
      }
      const link = `<${requests.url(`authorization/${authorization.id}`)}>;rel="up"`;
      return json(challengeOf(authorization, type), { headers: { link, "retry-after": "1" } });
    }),
  ];
}
