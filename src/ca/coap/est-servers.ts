/** The gateway's client of validators' EST ports (docs/protocol.md, section 14.1). It has no identity of its own. */
import { X509Certificate } from "node:crypto";
import { setMaxListeners } from "node:events";
import { Agent } from "node:https";
import type { PeerCertificate } from "node:tls";

import { type HttpAnswer, httpRequest } from "../../base/net/http-request.js";
import { decodeCertsOnly } from "../core/x509/cms.js";
import { pem } from "../../base/encoding/pem.js";
import { decodeCertificateRequest } from "../core/x509/pkcs10.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import { decodeDeviceCertificate, decodeMemberCertificate } from "../core/x509/x509-leaf.js";
import { meshLabel } from "../../base/encoding/x509/x509-names.js";
import { type Endpoint, formatEndpoint } from "../../base/net/endpoint.js";
import { RemoteError, printable } from "../../base/net/error-body.js";
import { EST_TYPE, clientCertHeader, parseBase64Body } from "../../base/net/est-body.js";
import { TLS_PROFILE } from "../../base/net/tls-profile.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { Logger } from "../../base/runtime/log.js";
import type { GatewayFacts } from "./folder.js";

const EST_PREFIX = "/.well-known/est";
const TIMEOUT_MILLISECONDS = 20_000;
/** No further validator is asked after this time: clients wait about 90 s for a response. */
const PATIENCE_MILLISECONDS = 60_000;
const AUTHORITIES_MILLISECONDS = 60_000;
const MAXIMUM_ANSWER_BYTES = 32_768;
/** Connections to one validator, which limits them for each address. */
const MAXIMUM_SOCKETS = 8;
/** Overloaded validators after which no more are asked: all of them need the same signers. */
const MAXIMUM_OVERLOADED = 2;
const MAXIMUM_RETRY_SECONDS = 366 * 86_400;

export interface EstServersOptions extends Pick<GatewayFacts, "meshId" | "rootCertificate"> {
  readonly endpoints: readonly Endpoint[];
  readonly log: Logger;
}

/** All methods throw RemoteError with a validator's refusal, or SwarmkeepError `no-validator`. */
export interface EstUpstream {
  /** Returns the certificate authorities, DER, the issuer first and the root last. */
  authorities(): Promise<readonly Uint8Array[]>;
  /** Returns the certificate for a request, DER. @param current the certificate to renew */
  enrol(csr: Uint8Array, current?: Uint8Array): Promise<Uint8Array>;
}

export class EstServers implements EstUpstream {
  readonly #options: EstServersOptions;
  readonly #agent: Agent;
  readonly #stop = new AbortController();
  /** Stays until it fails or refuses, so that a repeated request gets the same certificate. */
  #preferred = 0;
  #authorities: { readonly until: number; readonly chain: Promise<readonly Uint8Array[]> } | undefined;

  constructor(options: EstServersOptions) {
    this.#options = options;
    setMaxListeners(0, this.#stop.signal);
    this.#agent = new Agent({
      ...TLS_PROFILE,
      ca: pem("CERTIFICATE", options.rootCertificate),
      checkServerIdentity: (_, certificate) => memberProblem(certificate, options.meshId),
      maxSockets: MAXIMUM_SOCKETS,
      maxCachedSessions: 0,
    });
  }

  authorities(): Promise<readonly Uint8Array[]> {
    if (this.#authorities !== undefined && performance.now() < this.#authorities.until) return this.#authorities.chain;
    const chain = this.askAny({ path: `${EST_PREFIX}/cacerts` }, (body) =>
      this.#checkedAuthorities(certificatesOf(body)),
    );
    this.#authorities = { until: performance.now() + AUTHORITIES_MILLISECONDS, chain };
    chain.catch(() => (this.#authorities = undefined));
    return chain;
  }

  enrol(csr: Uint8Array, current?: Uint8Array): Promise<Uint8Array> {
    const path = `${EST_PREFIX}/${current === undefined ? "simpleenroll" : "simplereenroll"}`;
    const posted = { type: EST_TYPE.request, body: Buffer.from(csr).toString("base64") };
    return this.askAny({ path, posted, current }, async (body) => {
      const [certificate = new Uint8Array()] = certificatesOf(body);
      if (!isSameKey(decodeDeviceCertificate(certificate).key, decodeCertificateRequest(csr).key)) {
        throw new Error("its certificate is for another key");
      }
      if (isSignedBy(certificate, (await this.authorities())[0])) return certificate;
      // The mesh may have new keys.
      this.#authorities = undefined;
      if (isSignedBy(certificate, (await this.authorities())[0])) return certificate;
      throw new Error("its certificate is not signed by the committee");
    });
  }

  close(): void {
    this.#stop.abort();
    this.#agent.destroy();
  }

  #checkedAuthorities(found: readonly Uint8Array[]): readonly Uint8Array[] {
    const [cross, ...own] = found.slice(0, -1).toReversed();
    const { rootCertificate } = this.#options;
    if (cross !== undefined && isSignedBy(cross, rootCertificate) && own.every((one) => isSignedBy(one, cross))) {
      return [...found.slice(0, -1), rootCertificate];
    }
    throw new Error("its certificate authorities are not certified by the root");
  }

  /** Asks one validator after the other, until one gives a valid answer or refuses the request itself. */
  async askAny<T>(asked: Asked, check: (body: Uint8Array) => T): Promise<Awaited<T>> {
    const { endpoints, log } = this.#options;
    const [first, end] = [this.#preferred, performance.now() + PATIENCE_MILLISECONDS];
    let temporary: RemoteError | undefined;
    const overloaded: RemoteError[] = [];
    for (let i = 0; i < endpoints.length && performance.now() < end && !this.#stop.signal.aborted; i++) {
      const position = (first + i) % endpoints.length;
      const endpoint = endpoints[position] as Endpoint;
      try {
        return await check(await this.#ask(endpoint, asked));
      } catch (error) {
        // Also after a refusal: one validator must not be able to refuse a device for ever.
        this.#preferred = (position + 1) % endpoints.length;
        if (error instanceof RemoteError && error.kind === "refused") throw error;
        if (isOverload(error)) {
          if (overloaded.push(error) === MAXIMUM_OVERLOADED) break;
          continue;
        }
        if (error instanceof RemoteError) temporary = error;
        const problem = error instanceof Error ? error.message : String(error);
        log.warn(
          { validator: formatEndpoint(endpoint), operation: asked.path.replace(`${EST_PREFIX}/`, ""), problem },
          "a validator failed",
        );
      }
    }
    const [soonest = temporary] = overloaded.sort((a, b) => (a.retryAfter ?? 0) - (b.retryAfter ?? 0));
    if (soonest !== undefined) throw soonest;
    throw new SwarmkeepError("no validator gives the gateway a valid answer", {
      kind: "network",
      code: "no-validator",
      advice: "Try again later; the gateway's log has the reasons.",
    });
  }

  async #ask(endpoint: Endpoint, { path, posted, current }: Asked): Promise<Uint8Array> {
    const headers = {
      ...(posted !== undefined && { "content-type": posted.type, via: "CoAP/1 gateway" }),
      ...(current !== undefined && { "client-cert": clientCertHeader(current) }),
    };
    const answer = await httpRequest(`https://${formatEndpoint(endpoint)}`, {
      method: posted === undefined ? "GET" : "POST",
      path,
      headers,
      body: posted?.body,
      agent: this.#agent,
      maximumBytes: MAXIMUM_ANSWER_BYTES,
      milliseconds: TIMEOUT_MILLISECONDS,
      signal: this.#stop.signal,
    });
    if (answer.status !== 200) throw errorOf(answer);
    return new Uint8Array(answer.body);
  }
}

export function isOverload(error: unknown): error is RemoteError & { readonly code: "overloaded" } {
  return error instanceof RemoteError && error.code === "overloaded";
}

interface Asked {
  readonly path: string;
  /** Absent for a GET. */
  readonly posted?: { readonly type: string; readonly body: Uint8Array | string };
  /** The certificate to renew. */
  readonly current?: Uint8Array | undefined;
}

function certificatesOf(body: Uint8Array): Uint8Array[] {
  return decodeCertsOnly(parseBase64Body(body));
}

/** Any validator of the mesh is acceptable, at any address; certificates of devices and servers have the same issuer. */
function memberProblem({ raw }: PeerCertificate, meshId: Uint8Array): Error | undefined {
  try {
    if (decodeMemberCertificate(raw).authority.label === meshLabel(meshId)) return undefined;
    return new Error("it is a validator of another mesh");
  } catch (cause) {
    return new Error("its certificate is not a validator's", { cause });
  }
}

function isSignedBy(certificate: Uint8Array, issuer: Uint8Array | undefined): boolean {
  return issuer !== undefined && new X509Certificate(certificate).verify(new X509Certificate(issuer).publicKey);
}

/** Reads the three lines of an EST error. Its kind is `refused` if other validators would answer the same. */
function errorOf({ status, headers, body }: HttpAnswer): Error {
  const text = body.toString("utf8");
  const [, message, advice = "", code = ""] = /^(.*)\n(.*)\ncode: ([a-z][a-z0-9-]{0,29})\n$/.exec(text) ?? [];
  if (message === undefined) return new Error(`it answers with status ${status}`);
  const seconds = Number(headers["retry-after"]);
  return new RemoteError(printable(message), {
    status,
    kind: [400, 401, 403].includes(status) || code === "quota-exceeded" ? "refused" : "network",
    code,
    advice: printable(advice),
    ...(Number.isInteger(seconds) && seconds > 0 && { retryAfter: Math.min(seconds, MAXIMUM_RETRY_SECONDS) }),
  });
}
