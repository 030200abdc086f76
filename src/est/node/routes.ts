/** EST routes of a validator (RFC 7030), with their rate limits (docs/protocol/est.md, section 1). */
import { WANTED_ATTRIBUTES, encodeCsrAttributes } from "../../ca/core/x509/csr-attributes.js";
import { indexInCode } from "../../ca/core/first-boot.js";
import { decodeCertificateRequest } from "../../ca/core/x509/pkcs10.js";
import { enrolmentOf } from "../../ca/core/x509/csr-proofs.js";
import { encodeCertsOnly } from "../../ca/core/x509/cms.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { meshLabel } from "../../base/encoding/x509/x509-names.js";
import { addressKey } from "../../base/net/addresses.js";
import { HttpError, statusOf } from "../../base/net/error-body.js";
import {
  EST_TYPE,
  certificateOfHeader,
  estAnswer,
  parseBase64Body,
  parseBasicCredentials,
} from "../../base/net/est-body.js";
import { RetrySpread } from "../../base/net/retry-spread.js";
import { tooManyRequests } from "../../base/net/server-errors.js";
import type { Answer, Exchange, Peer, Route } from "../../base/net/server.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import { presentedCertificate } from "../core/est-proofs.js";
import type { EstProof } from "../core/est-request.js";
import { judgedCertificate } from "../../ca/core/x509/twin-original.js";
import { SwarmkeepError } from "../../base/statements/errors.js";

/** Rate limits for all enrolment requests and for failed ones: per credential if it is valid, otherwise per address. */
const ASKING = { perSecond: 2, burst: 30 } as const;
const FAILING = { perSecond: 0.2, burst: 10, maximumKeys: 100_000 } as const;

/** Maximum Retry-After, in seconds. */
const LONGEST_RETRY = 300;

/** Errors for clients that have not proven their identity. */
const UNAUTHORISED: ReadonlySet<string> = new Set(["no-proof", "wrong-code", "code-used", "factory-key-ambiguous"]);
/**
 * Errors between members that a client cannot cause: they concern values that the EST server chose, or are temporary.
 */
const TRANSIENT_ERRORS: ReadonlySet<string> = new Set([
  "not-in-office",
  "clock-skew",
  "wrong-period",
  "serial-taken",
  "session-unknown",
  "statement-unknown",
  "host-names-changed",
  "generation-unknown",
]);
/** Seconds after which a recent registration should be final. */
const REGISTRATION_RETRY = 60;
/** Matches Swarmkeep's own CSR attributes, whose errors need more specific advice than a pointer to the RFC. */
const ATTRIBUTE_FIELD = /^csr\.(enrolment|renewal)\b/;
const PREFIX = "/.well-known/est";

/** Identifies clients. By default no client is known. */
export interface EstClients {
  /** Returns an identifier for a client that has proven its identity; undefined for others. */
  readonly nameOf?: (proofs: EstProof) => string | undefined;
  /** Returns the index of the device that has signed a request. */
  readonly signerOf?: (csr: Uint8Array, proofs: EstProof) => number | undefined;
  /** Finds the device that a factory certificate belongs to; see `FactoryKeyStore.proofOf`. */
  readonly factoryOf?: (certificate: Uint8Array, fleetId?: number) => EstProof["factory"];
}

export interface EstOptions extends EstClients {
  readonly meshId: Uint8Array;
  /** Returns the certificate authorities, DER, issuer first. @throws SwarmkeepError `no-bundle`, `no-company-chain` */
  readonly authorities: (issuer: IssuerLabel | undefined, isToCompany: boolean) => readonly Uint8Array[];
  /** Has a request checked with each of its proofs and signed by the committee. Returns the certificate, DER. */
  readonly enrol: (
    csr: Uint8Array,
    proofs: EstProof,
    signal: AbortSignal,
    issuer: IssuerLabel | undefined,
    way?: "est" | "coap",
  ) => Promise<Uint8Array>;
}

/**
 * The EST path labels that select an issuer. `fleet` selects the default issuer of the device's fleet. Without such a
 * label, the port determines the issuer.
 */
const ISSUER_LABELS = ["ed25519", "p256", "fleet"] as const;
export type IssuerLabel = (typeof ISSUER_LABELS)[number];

interface Label {
  /** The fleet in which a factory certificate is looked up. */
  readonly fleetId: number | undefined;
  readonly issuer: IssuerLabel | undefined;
  readonly isToCompany: boolean;
  readonly inLines: boolean;
}

/** Label for clients that accept only base64 with line breaks. */
const LINES = "lines";
/**
 * Label for the CAs up to the company's root. Plain `cacerts` lacks them, since many clients trust all that it
 * contains.
 */
const COMPANY = "company";

export function estRoutes(options: EstOptions): Route[] {
  const asking = new TokenBuckets(ASKING);
  const returns = new RetrySpread({ longestSeconds: LONGEST_RETRY });
  const failing = new TokenBuckets(FAILING);
  const label = meshLabel(options.meshId);
  const attributes = encodeCsrAttributes(WANTED_ATTRIBUTES);

  /** Applies the rate limits. @param cost tokens per request @returns an error if the client is over a limit */
  function overLimit(who: readonly [string, ...string[]], isProven: boolean, cost: number): HttpError | undefined {
    const [whose, limit] = isProven ? ["of this device"] : ["from this address that prove no device", "costlyFactor"];
    const wait = asking.take(who[0], cost);
    if (wait > 0) return tooManyRequests(returns.next(who[0], (1000 * cost) / ASKING.perSecond, wait), whose, limit);
    const [own = 0, named = 0] = who.map((one) => failing.wait(one, cost));
    if (own > 0) return tooManyRequests(own, `${whose} have failed`, limit);
    return named > 0 ? tooManyRequests(named, "with a wrong code for this device", limit) : undefined;
  }

  async function enrol(exchange: Exchange, { issuer, inLines, fleetId }: Label, renews: boolean): Promise<Answer> {
    const { peer, authorization, clientCert, via, body, signal } = exchange;
    const address = addressKey(peer.address);
    const { code, problem } = codeOf(authorization);
    const presented = peer.certificate && judgedCertificate(peer.certificate);
    const [factory, ambiguity] = outcomeOf(() => presented && options.factoryOf?.(presented, fleetId));
    const current = () => (clientCert === undefined ? presented : judgedCertificate(certificateOfHeader(clientCert)));
    const [shown, unable] = outcomeOf(() => options.nameOf?.({ certificate: presented, code, factory }));
    if (unable !== undefined) throw toHttpError(unable);
    const [hasOwnProof] = outcomeOf(
      () =>
        shown === undefined &&
        (clientCert !== undefined || enrolmentOf(decodeCertificateRequest(parseBase64Body(body))) !== undefined),
    );
    const [signer] = outcomeOf(() =>
      hasOwnProof ? options.signerOf?.(parseBase64Body(body), { certificate: current() }) : undefined,
    );
    // Anybody can repeat a signed request, so it counts against its device only at the sender's address.
    const name = shown ?? (signer === undefined ? undefined : `request ${signer} ${address}`);
    const who: [string, ...string[]] =
      name !== undefined ? [name] : code === undefined ? [address] : [address, `device ${code.index}`];
    const cost = name === undefined ? 1 / (exchange.costlyFactor ?? 1) : 1;
    const refusal = overLimit(who, name !== undefined, cost);
    // Many clients send their code only after a 401, so that first request is neither rate-limited here nor a failure.
    const mayHaveCode = name === undefined && authorization === undefined && hasOwnProof === false;
    if (refusal !== undefined) {
      if (!mayHaveCode) throw refusal;
      return challenge(exchange, unauthenticated("the request proves no device", "no-proof"));
    }
    if (name !== undefined) exchange.countFor?.(name);
    try {
      // A device can forward the enrolment of another one. If that code fails, the key must not become its own.
      const [holder] = outcomeOf(() => code && presented && presentedCertificate(presented).index);
      const isForOther = !renews && factory === undefined && code !== undefined && code.index !== holder;
      const handshake =
        presented !== undefined && clientCert === undefined && !isForOther ? peer.handshake?.() : undefined;
      const proofs = { certificate: current(), code, ...(factory && { factory }), ...(handshake && { handshake }) };
      const way = via?.startsWith("CoAP/") === true ? "coap" : "est";
      const certificate = await options.enrol(parseBase64Body(body), proofs, signal, issuer, way);
      return estAnswer(encodeCertsOnly([certificate]), EST_TYPE.certsOnly, inLines);
    } catch (error) {
      const isUnproven = error instanceof SwarmkeepError && error.code === "no-proof";
      const answer = isUnproven
        ? (problem ?? (renews ? withoutCertificate() : toHttpError(ambiguity ?? error)))
        : toHttpError(error);
      if (authorization === undefined && answer instanceof HttpError && answer.status === 401)
        return challenge(exchange, answer);
      // Errors that the client did not cause must not count against it.
      if (!(answer instanceof SwarmkeepError) || statusOf(answer) < 500) for (const one of who) failing.take(one, cost);
      throw answer;
    }
  }

  const paths = (operation: string): string[] => [`${PREFIX}/${operation}`, `${PREFIX}/:label/${operation}`];
  type Handle = (exchange: Exchange, label: Label) => Promise<Answer> | Answer;
  const route = (method: Route["method"], operation: string, handle: Handle): Route[] =>
    paths(operation).map((path) => ({
      method,
      path,
      ...(method === "POST" ? { consumes: EST_TYPE.request } : {}),
      handle: (exchange) => handle(exchange, readLabel(exchange.parameters["label"], label)),
    }));
  const file = (operation: string, type: string, maximumAge: number, der: (named: Label) => Uint8Array): Route[] =>
    route("GET", operation, (_exchange, named) => {
      try {
        return { ...estAnswer(der(named), type, named.inLines), maximumAge };
      } catch (error) {
        throw toHttpError(error);
      }
    });

  return [
    ...file("cacerts", EST_TYPE.certificates, 60, ({ issuer, isToCompany }) =>
      encodeCertsOnly(options.authorities(issuer, isToCompany)),
    ),
    ...file("csrattrs", EST_TYPE.attributes, 3_600, () => attributes),
    ...route("POST", "simpleenroll", (exchange, named) => enrol(exchange, named, false)),
    ...route("POST", "simplereenroll", (exchange, named) => enrol(exchange, named, true)),
  ];
}

/**
 * Returns the name of the device that a client has proven to be by its handshake or its code, for the server's limits.
 */
export function estDeviceOf(clients: EstClients, peer: Peer, authorization: string | undefined): string | undefined {
  if (peer.certificate === undefined && authorization === undefined) return undefined;
  const certificate = peer.certificate && judgedCertificate(peer.certificate);
  const [factory] = outcomeOf(() => certificate && clients.factoryOf?.(certificate));
  return outcomeOf(() => clients.nameOf?.({ certificate, code: codeOf(authorization).code, factory }))[0];
}

function outcomeOf<T>(work: () => T): [result: T | undefined, refusal?: SwarmkeepError] {
  try {
    return [work()];
  } catch (error) {
    if (error instanceof SwarmkeepError) return [undefined, error];
    throw error;
  }
}

/**
 * Asks a client for its code. Bouncy Castle fails if this answer has a body, so only a gateway and a client that says
 * which types it accepts get the text.
 */
function challenge({ accept, via }: Exchange, error: HttpError): Answer {
  if (accept !== undefined || via !== undefined) throw error;
  const headers = { "www-authenticate": error.challenge ?? "", "x-error-code": error.code };
  return { status: error.status, type: "text/plain", body: new Uint8Array(), headers };
}

/**
 * Reads the label (RFC 7030, section 3.2.2): the mesh's, by which a client makes sure that it contacts the intended
 * one, a fleet, an issuer, `company` and `lines`; each optional, in this order and joined by `-`.
 */
function readLabel(found: string | undefined, mesh: string): Label {
  const parts = found?.split("-") ?? [];
  const take = <Part extends string>(...known: readonly Part[]): Part | undefined =>
    known.some((one) => one === parts[0]) ? (parts.shift() as Part) : undefined;
  take(mesh);
  const fleetId = /^fleet[1-9][0-9]{0,9}$/.test(parts[0] ?? "")
    ? Number(parts.shift()?.slice("fleet".length))
    : undefined;
  const label = {
    fleetId,
    issuer: take(...ISSUER_LABELS),
    isToCompany: take(COMPANY) !== undefined,
    inLines: take(LINES) !== undefined,
  };
  if (parts.length === 0) return label;
  throw new HttpError(`unknown label ${JSON.stringify(found?.slice(0, 40))}`, {
    status: 404,
    kind: "usage",
    code: "unknown-label",
    advice: `Omit the label, or use that of this mesh: ${mesh}, an issuer (${ISSUER_LABELS.join(", ")}), ${COMPANY}, or ${LINES} for base64 with line breaks.`,
  });
}

/** Returns the one-time code in a header, or an error if the header is invalid. */
function codeOf(authorization: string | undefined): {
  readonly code?: NonNullable<EstProof["code"]>;
  readonly problem?: HttpError;
} {
  if (authorization === undefined) return {};
  const credentials = parseBasicCredentials(authorization);
  if (credentials === undefined) {
    return { problem: unauthenticated("the authorization is not a user name and a password (Basic)", "wrong-code") };
  }
  const { user, password } = credentials;
  // A first-boot code contains the index. Ignore the user name, since such a device knows only its serial number.
  const index = indexInCode(password);
  if (index !== undefined) return { code: { index, characters: password } };
  if (/^(0|[1-9][0-9]{0,14})$/.test(user) && password.length >= 1 && password.length <= 128) {
    return { code: { index: Number(user), characters: password } };
  }
  const problem = "the user name must be the device's index, and the password its one-time code";
  return { problem: unauthenticated(problem, "wrong-code") };
}

function withoutCertificate(): HttpError {
  return unauthenticated("a renewal requires the current certificate in the TLS handshake", "no-certificate");
}

function unauthenticated(message: string, code: string): HttpError {
  return new HttpError(message, {
    status: 401,
    kind: "refused",
    code,
    advice:
      "Present the current certificate, send index and one-time code, or create the request with `swarmkeep device csr`.",
    challenge: 'Basic realm="swarmkeep", charset="UTF-8"',
  });
}

/**
 * Converts an error to a response: 401 for a client that has not proven its identity, as clients expect before they
 * send a password; 400 without a certificate request; 503 for temporary errors; otherwise the error's own status.
 */
function toHttpError(error: unknown): unknown {
  if (!(error instanceof SwarmkeepError)) return error;
  const { message, code, advice, details } = error;
  // An unknown index, according to the final blocks: its batch may have been registered minutes ago.
  const isUnregistered = code === "unknown-device" && details["index"] !== undefined;
  if (TRANSIENT_ERRORS.has(code) || isUnregistered) {
    return new HttpError(message, {
      status: 503,
      kind: "network",
      code,
      advice: isUnregistered
        ? advice
        : "Send the same request again after the time in Retry-After, or ask another validator.",
      ...(isUnregistered ? { retryAfter: REGISTRATION_RETRY } : {}),
      cause: error,
    });
  }
  if (UNAUTHORISED.has(code)) {
    return new HttpError(message, {
      status: 401,
      kind: "refused",
      code,
      advice,
      challenge: 'Basic realm="swarmkeep", charset="UTF-8"',
    });
  }
  // Answer a CSR with an unsupported key or algorithm with 400, like ACME's badCSR. `wrong-kind` cannot refer to the
  // client's certificate here, since an unsupported one is ignored.
  if (code === "wrong-kind") return new HttpError(message, { status: 400, kind: "usage", code, advice, cause: error });
  // Convert `malformed` only if it concerns the CSR; it may also concern the client's certificate.
  if (!(error instanceof Refusal) || code !== "malformed" || !/^csr\b/.test(error.field ?? "")) return error;
  return new HttpError(message, {
    status: 400,
    kind: "usage",
    code,
    advice: ATTRIBUTE_FIELD.test(error.field ?? "")
      ? "Create the request with `swarmkeep device csr`, or encode its attributes as described in docs/protocol/est.md, section 2."
      : "Send a PKCS#10 request (RFC 2986), DER in base64.",
    cause: error,
  });
}
