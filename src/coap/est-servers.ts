/**
 * The gateway's client of validators' EST ports (docs/protocol/est.md, section 1). It has no identity of its own.
 */
import { X509Certificate } from "node:crypto";
import { setMaxListeners } from "node:events";
import type { Agent } from "node:http";
import type { PeerCertificate } from "node:tls";

import { type HttpAnswer, httpRequest } from "../base/net/http-request.js";
import { outgoingAgent } from "../base/net/outgoing-agent.js";
import { decodeCertsOnly } from "../ca/core/x509/cms.js";
import { decodeCertificateRequest } from "../ca/core/x509/pkcs10.js";
import { pem } from "../base/encoding/pem.js";
import { isSameKey } from "../base/encoding/same-key.js";
import { decodeDeviceCertificate, decodeMemberCertificate } from "../ca/core/x509/x509-leaf.js";
import { meshLabel } from "../base/encoding/x509/x509-names.js";
import { type Endpoint, formatEndpoint } from "../base/net/endpoint.js";
import { RemoteError, printable } from "../base/net/error-body.js";
import { EST_TYPE, clientCertHeader, parseBase64Body } from "../base/net/est-body.js";
import { TLS_PROFILE } from "../base/net/tls-profile.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { quorumOf } from "../base/statements/quorum.js";
import type { Logger } from "../base/runtime/log.js";
import type { GatewayFacts } from "./folder.js";
import type { GatewayRoots } from "./gateway-roots.js";
import { equalBytes } from "../base/crypto/bytes.js";
import { decodeX509Certificate } from "../base/encoding/x509/x509.js";
import { rootsPem } from "../ca/client/roots/device-roots.js";
import { createClient } from "../base/net/client.js";
import { WHOLE_BUNDLE } from "../ca/core/paths.js";

const EST_PREFIX = "/.well-known/est";
const TIMEOUT_MILLISECONDS = 20_000;
/** No further validator is asked after this time: clients wait about 90 s for a response. */
const PATIENCE_MILLISECONDS = 60_000;
const AUTHORITIES_MILLISECONDS = 60_000;
const BUNDLE_MILLISECONDS = 10_000;
const MAXIMUM_BUNDLE_BYTES = 100_000;
const MAXIMUM_ANSWER_BYTES = 32_768;
/** Maximum number of connections to one validator, which limits connections per client address. */
const MAXIMUM_SOCKETS = 32;
/** Give up after this many overloaded validators, since all validators depend on the same signers. */
const MAXIMUM_OVERLOADED = 2;
const MAXIMUM_RETRY_SECONDS = 366 * 86_400;

export interface EstServersOptions extends Pick<GatewayFacts, "meshId" | "rootCertificate"> {
  readonly endpoints: readonly Endpoint[];
  /** Tracks root replacements. If it is omitted, `rootCertificate` is trusted for ever. */
  readonly roots?: GatewayRoots;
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
  #ca = "";
  #connections: Agent | undefined;
  readonly #nextBundle = new Map<Endpoint, number>();
  readonly #stop = new AbortController();
  /** The validator to ask first. It changes only after an error, so that a retry gets the same certificate. */
  #preferred = 0;
  #authorities: { readonly until: number; readonly chain: Promise<readonly Uint8Array[]> } | undefined;

  constructor(options: EstServersOptions) {
    this.#options = options;
    setMaxListeners(0, this.#stop.signal);
  }

  authorities(): Promise<readonly Uint8Array[]> {
    if (this.#authorities !== undefined && performance.now() < this.#authorities.until) return this.#authorities.chain;
    const chain = this.askAny({ path: `${EST_PREFIX}/cacerts` }, async (body, from) => {
      const found = certificatesOf(body);
      const isKnown = found.some((one) => equalBytes(one, this.#trusted[0] as Uint8Array));
      // Follow re-keys too: a gateway that kept retired keys would accept a change of the root that they have signed.
      const key = this.#options.roots?.trust?.keys.ed25519;
      const hasKey = (one: Uint8Array): boolean =>
        key !== undefined && equalBytes(decodeX509Certificate(one, "cacerts").key.bytes, key);
      if (!isKnown || !found.some(hasKey)) await this.#followRoots(from);
      return this.#checkedAuthorities(found);
    });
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
      // Fetch the CA certificates again, since the mesh may have new keys.
      this.#authorities = undefined;
      if (isSignedBy(certificate, (await this.authorities())[0])) return certificate;
      throw new Error("its certificate is not signed by the committee");
    });
  }

  close(): void {
    this.#stop.abort();
    this.#connections?.destroy();
  }

  #checkedAuthorities(found: readonly Uint8Array[]): readonly Uint8Array[] {
    const { roots } = this.#options;
    const [root, former] = this.#trusted as [Uint8Array, Uint8Array?];
    const isRoot = (one: Uint8Array): boolean => nodeCertificate(one).publicKey.asymmetricKeyType === "ec";
    const end = found.findIndex(isRoot);
    const [cross, ...own] = found.slice(0, end).toReversed();
    if (cross === undefined || !isSignedBy(cross, root) || !own.every((one) => isSignedBy(one, cross))) {
      throw new Error("its certificate authorities are not certified by the root");
    }
    const { key } = decodeX509Certificate(cross, "cacerts");
    // The group key also signs the certificates of devices, whose keys must not become issuers.
    if (!own.every((one) => isSameKey(decodeX509Certificate(one, "cacerts").key, key))) {
      throw new Error("its certificate authorities have a key other than the group key");
    }
    if (roots?.acceptsKey(key.bytes) === false) {
      throw new Error("its group keys do not follow from those that the gateway knows");
    }
    // A constrained device expects exactly the root certificate that it has pinned, directly after the
    // cross-certificate that this root's key signed. So that position gets the pinned certificate, even if the root was
    // renewed since.
    const pinned = roots?.pinnedFor(root) ?? root;
    const renewed = equalBytes(pinned, root) ? [] : [root];
    const formerCross = found
      .slice(end)
      .find((one) => !isRoot(one) && isSignedBy(one, former) && own.some((mesh) => isSignedBy(mesh, one)));
    const overlap = roots && former && formerCross ? [formerCross, roots.pinnedFor(former)] : [];
    return [...own, ...(own.length > 0 ? renewed : []), cross, pinned, ...overlap];
  }

  get #trusted(): readonly Uint8Array[] {
    return this.#options.roots?.trusted ?? [this.#options.rootCertificate];
  }

  /** Returns the connection pool, which is replaced whenever the trusted roots change. */
  get #agent(): Agent {
    const ca = rootsPem(this.#trusted);
    if (this.#connections !== undefined && this.#ca === ca) return this.#connections;
    this.#ca = ca;
    return (this.#connections = this.#newAgent((certificate) => memberProblem(certificate, this.#options.meshId)));
  }

  #newAgent(problemOf: (certificate: PeerCertificate) => Error | undefined): Agent {
    return outgoingAgent("https:", {
      ...TLS_PROFILE,
      ca: rootsPem(this.#trusted),
      checkServerIdentity: (_, certificate) => problemOf(certificate),
      maxSockets: MAXIMUM_SOCKETS,
      maxCachedSessions: 0,
    });
  }

  /**
   * Returns whether f + 1 validators give an answer that `agrees`, or all of them if the gateway was given fewer. They
   * count by their certificates under the group key, so that the root key alone cannot pose as any of them.
   */
  async isConfirmed(path: string, agrees: (body: Uint8Array) => boolean): Promise<boolean> {
    const { endpoints, meshId, roots } = this.#options;
    const [authority] = await this.authorities();
    const seats = roots?.trust?.committee?.members.length;
    const given = new Set(endpoints.map(formatEndpoint)).size;
    const needed = seats === undefined ? given : Math.min(given, quorumOf(seats).f + 1);
    const accounts = new Set<string>();
    const ask = async (endpoint: Endpoint): Promise<void> => {
      let account = "";
      const agent = this.#newAgent((certificate) => {
        const problem = memberProblem(certificate, meshId);
        if (problem !== undefined) return problem;
        account = decodeMemberCertificate(certificate.raw).account.join();
        return isSignedBy(certificate.raw, authority) ? undefined : new Error("its certificate is not the committee's");
      });
      const body = await this.#ask(endpoint, { path }, agent).finally(() => agent.destroy());
      if (agrees(body)) accounts.add(account);
      if (accounts.size < needed) throw new RangeError("too few validators agree so far");
    };
    return Promise.any(endpoints.map(ask)).then(
      () => true,
      () => false,
    );
  }

  /** Asks a validator for a newer bundle, at most every `BUNDLE_MILLISECONDS`. @returns whether the root changed */
  async #followRoots(endpoint: Endpoint): Promise<boolean> {
    const { roots, log } = this.#options;
    if (roots === undefined || performance.now() < (this.#nextBundle.get(endpoint) ?? 0)) return false;
    this.#nextBundle.set(endpoint, performance.now() + BUNDLE_MILLISECONDS);
    // Skip TLS verification: the server may chain to a root that is not known yet, and the bundle is signed.
    const client = createClient({ endpoint, trust: { kind: "unverified" }, timeoutMilliseconds: 2_000 });
    try {
      const request = { method: "GET", path: WHOLE_BUNDLE, maximumAnswerBytes: MAXIMUM_BUNDLE_BYTES } as const;
      return await roots.adopt((await client.request({ ...request, signal: this.#stop.signal })).body);
    } catch (error) {
      const fields = { validator: formatEndpoint(endpoint), error };
      if (error instanceof SwarmkeepError && error.code === "wrong-mesh") {
        log.warn(
          fields,
          "a bundle was refused; if the mesh was recovered, stop the gateway and run `coap recover --fingerprint HEX --bundle FILE`",
        );
      } else log.debug(fields, "has no bundle with a later root");
      return false;
    } finally {
      client.close();
    }
  }

  /** Asks one validator after the other, until one gives a valid answer or refuses the request itself. */
  async askAny<T>(asked: Asked, check: (body: Uint8Array, from: Endpoint) => T): Promise<Awaited<T>> {
    const { endpoints, log } = this.#options;
    const [first, end] = [this.#preferred, performance.now() + PATIENCE_MILLISECONDS];
    let temporary: RemoteError | undefined;
    const overloaded: RemoteError[] = [];
    for (let i = 0; i < endpoints.length && performance.now() < end && !this.#stop.signal.aborted; i++) {
      const position = (first + i) % endpoints.length;
      const endpoint = endpoints[position] as Endpoint;
      try {
        const attempt = async (): Promise<Awaited<T>> => await check(await this.#ask(endpoint, asked), endpoint);
        return await attempt().catch(async (error: unknown) => {
          if (!(error instanceof RemoteError) && (await this.#followRoots(endpoint))) return attempt();
          throw error;
        });
      } catch (error) {
        // Switch validators after a refusal too, so that one validator cannot lock a device out for ever.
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

  async #ask(endpoint: Endpoint, { path, posted, current }: Asked, agent = this.#agent): Promise<Uint8Array> {
    const headers = {
      ...(posted !== undefined && { "content-type": posted.type, via: "CoAP/1 gateway" }),
      ...(current !== undefined && { "client-cert": clientCertHeader(current) }),
    };
    const answer = await httpRequest(`https://${formatEndpoint(endpoint)}`, {
      method: posted === undefined ? "GET" : "POST",
      path,
      headers,
      body: posted?.body,
      agent,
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

/**
 * Checks that a server's certificate is that of a validator of this mesh, at any address. Verifying the chain is not
 * enough, because certificates of devices and ACME servers have the same issuer.
 */
function memberProblem({ raw }: PeerCertificate, meshId: Uint8Array): Error | undefined {
  try {
    if (decodeMemberCertificate(raw).authority.label === meshLabel(meshId)) return undefined;
    return new Error("it is a validator of another mesh");
  } catch (cause) {
    return new Error("its certificate is not a validator's", { cause });
  }
}

/** Passes DER to Node as PEM. Node searches any input for PEM first, and would read a certificate hidden in a field. */
function nodeCertificate(encoded: Uint8Array): X509Certificate {
  return new X509Certificate(pem("CERTIFICATE", encoded));
}

function isSignedBy(certificate: Uint8Array, issuer: Uint8Array | undefined): boolean {
  return issuer !== undefined && nodeCertificate(certificate).verify(nodeCertificate(issuer).publicKey);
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
