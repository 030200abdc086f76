/** EST routes of a validator (RFC 7030), with their rate limits (docs/protocol.md, section 14.1). */
import { WANTED_ATTRIBUTES, encodeCsrAttributes } from "../../core/x509/csr-attributes.js";
import { encodeCertsOnly } from "../../core/x509/cms.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { meshLabel } from "../../../base/encoding/x509/x509-names.js";
import { addressKey } from "../../../base/net/addresses.js";
import { HttpError, statusOf } from "../../../base/net/error-body.js";
import {
  EST_TYPE,
  certificateOfHeader,
  estAnswer,
  parseBase64Body,
  parseBasicCredentials,
} from "../../../base/net/est-body.js";
import { RetrySpread } from "../../../base/net/retry-spread.js";
import { expectToken } from "../../../base/net/server-errors.js";
import type { Answer, Exchange, Route } from "../../../base/net/server.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import type { EstProof } from "../../core/est/est-request.js";
import { judgedCertificate } from "../../core/issuer/twin.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";

/** Rate limit of enrolment requests for an address, and of failed ones for a device. */
const ASKING = { perSecond: 2, burst: 30 } as const;
const FAILING = { perSecond: 0.2, burst: 10, maximumKeys: 100_000 } as const;

/** Seconds. */
const LONGEST_RETRY = 300;

const TOO_MANY = "of this kind from this address, or for this device";

/** Errors for clients that have not proven their identity. */
const UNAUTHORISED: ReadonlySet<string> = new Set(["no-proof", "wrong-code", "code-used"]);
/**
 * Errors between members that a client cannot cause: they concern values that the EST server chose, or are temporary.
 */
const PASSING: ReadonlySet<string> = new Set([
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
/** Swarmkeep's own attributes, whose errors need more advice than the RFC. */
const ATTRIBUTE_FIELD = /^csr\.(enrolment|renewal)\b/;
const PREFIX = "/.well-known/est";

export interface EstOptions {
  readonly meshId: Uint8Array;
  /** Returns the certificate authorities, DER, issuer first. @throws SwarmkeepError `no-bundle` */
  readonly authorities: (issuer: IssuerLabel | undefined) => readonly Uint8Array[];
  /** Has a request checked with each of its proofs and signed by the swarm. Returns the certificate, DER. */
  readonly enrol: (
    csr: Uint8Array,
    proofs: EstProof,
    signal: AbortSignal,
    issuer: IssuerLabel | undefined,
    way?: "est" | "coap",
  ) => Promise<Uint8Array>;
  /**
   * Returns an identifier for a client that has proven its identity; undefined for others. By default no client is
   * known.
   */
  readonly nameOf?: (proofs: EstProof) => string | undefined;
}

/** `fleet` stands for the default of the device's fleet. Without such a label, the port decides. */
const ISSUER_LABELS = ["ed25519", "p256", "fleet"] as const;
export type IssuerLabel = (typeof ISSUER_LABELS)[number];

interface Label {
  readonly issuer: IssuerLabel | undefined;
  readonly inLines: boolean;
}

/** Label for clients that accept only base64 with line breaks. */
const LINES = "lines";

export function estRoutes(options: EstOptions): Route[] {
  const asking = new TokenBuckets(ASKING);
  const returns = new RetrySpread({ longestSeconds: LONGEST_RETRY });
  const failing = new TokenBuckets(FAILING);
  const label = meshLabel(options.meshId);
  const attributes = encodeCsrAttributes(WANTED_ATTRIBUTES);

  async function enrol(exchange: Exchange, { issuer, inLines }: Label, renews: boolean): Promise<Answer> {
    const { peer, authorization, clientCert, via, body, signal } = exchange;
    const address = addressKey(peer.address);
    const wait = asking.take(address);
    // Many devices can be behind one address, such as those of a gateway.
    expectToken(wait && returns.next(address, 1000 / ASKING.perSecond, wait), TOO_MANY);
    const { code, problem } = codeOf(authorization);
    const presented = peer.certificate && judgedCertificate(peer.certificate);
    // A forwarded certificate does not identify its sender, whose failures must not count against the device.
    const name = nameOrRefuse({ certificate: presented, code });
    const who = name !== undefined ? [name] : code === undefined ? [address] : [address, `device ${code.index}`];
    // Clients over their limit of failures are refused before their request is read.
    for (const one of who) expectToken(failing.wait(one), TOO_MANY);
    try {
      const current = clientCert === undefined ? presented : judgedCertificate(certificateOfHeader(clientCert));
      const handshake = renews && clientCert === undefined && name !== undefined ? peer.handshake?.() : undefined;
      const proofs = { certificate: current, code, ...(handshake && { handshake }) };
      const way = via?.startsWith("CoAP/") === true ? "coap" : "est";
      const certificate = await options.enrol(parseBase64Body(body), proofs, signal, issuer, way);
      return estAnswer(encodeCertsOnly([certificate]), EST_TYPE.certsOnly, inLines);
    } catch (error) {
      const isUnproven = error instanceof SwarmkeepError && error.code === "no-proof";
      const answer = isUnproven ? (problem ?? (renews ? withoutCertificate() : answered(error))) : answered(error);
      // Errors that the client did not cause must not count against it.
      if (!(answer instanceof SwarmkeepError) || statusOf(answer) < 500) for (const one of who) failing.take(one);
      throw answer;
    }
  }

  function nameOrRefuse(proofs: EstProof): string | undefined {
    try {
      return options.nameOf?.(proofs);
    } catch (error) {
      throw answered(error);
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
  const file = (
    operation: string,
    type: string,
    maximumAge: number,
    der: (issuer: Label["issuer"]) => Uint8Array,
  ): Route[] =>
    route("GET", operation, (_exchange, { issuer, inLines }) => {
      try {
        return { ...estAnswer(der(issuer), type, inLines), maximumAge };
      } catch (error) {
        throw answered(error);
      }
    });

  return [
    ...file("cacerts", EST_TYPE.certificates, 60, (issuer) => encodeCertsOnly(options.authorities(issuer))),
    ...file("csrattrs", EST_TYPE.attributes, 3_600, () => attributes),
    ...route("POST", "simpleenroll", (exchange, named) => enrol(exchange, named, false)),
    ...route("POST", "simplereenroll", (exchange, named) => enrol(exchange, named, true)),
  ];
}

/**
 * Reads the label (RFC 7030, section 3.2.2): the mesh's, by which a client makes sure that it contacts the intended
 * one, an issuer, and `lines`; each optional, in this order and joined by `-`.
 */
function readLabel(found: string | undefined, mesh: string): Label {
  const parts = found?.split("-") ?? [];
  const take = <Part extends string>(...known: readonly Part[]): Part | undefined =>
    known.some((one) => one === parts[0]) ? (parts.shift() as Part) : undefined;
  take(mesh);
  const label = { issuer: take(...ISSUER_LABELS), inLines: take(LINES) !== undefined };
  if (parts.length === 0) return label;
  throw new HttpError(`unknown label ${JSON.stringify(found?.slice(0, 40))}`, {
    status: 404,
    kind: "usage",
    code: "unknown-label",
    advice: `Omit the label, or use that of this mesh: ${mesh}, an issuer (${ISSUER_LABELS.join(", ")}), or ${LINES} for base64 with line breaks.`,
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
function answered(error: unknown): unknown {
  if (!(error instanceof SwarmkeepError)) return error;
  const { message, code, advice, details } = error;
  // An unknown index, according to the final blocks: its batch may have been registered minutes ago.
  const isUnregistered = code === "unknown-device" && details["index"] !== undefined;
  if (PASSING.has(code) || isUnregistered) {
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
  // The equivalent of ACME's badCSR. Client certificates of another kind are no proof, and cause no error.
  if (code === "wrong-kind") return new HttpError(message, { status: 400, kind: "usage", code, advice, cause: error });
  // `malformed` may also refer to a client's certificate, which is a different error.
  if (!(error instanceof Refusal) || code !== "malformed" || !/^csr\b/.test(error.field ?? "")) return error;
  return new HttpError(message, {
    status: 400,
    kind: "usage",
    code,
    advice: ATTRIBUTE_FIELD.test(error.field ?? "")
      ? "Create the request with `swarmkeep device csr`, or encode its attributes as described in docs/protocol.md, section 14.2."
      : "Send a PKCS#10 request (RFC 2986), DER in base64.",
    cause: error,
  });
}
