/**
 * The resources of EST-coaps (RFC 9148; docs/protocol/constrained-devices.md, section 3). The checks here only spare
 * validators requests that they would refuse, and keep a device from using the gateway for others: validators do not
 * rely on them.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { BoundedMap } from "../base/collections/bounded-map.js";
import { equalBytes } from "../base/crypto/bytes.js";
import { ISSUER_NAMES, type IssuerName, isIssuerName } from "../ca/core/issuer-name.js";
import { encodeCertsOnly } from "../ca/core/x509/cms.js";
import { WANTED_ATTRIBUTES, encodeCsrAttributes } from "../ca/core/x509/csr-attributes.js";
import { enrolmentOf } from "../ca/core/x509/csr-proofs.js";
import { verifyCertificateRequest } from "../ca/core/x509/pkcs10.js";
import { Refusal } from "../base/encoding/refusal.js";
import { decodeDeviceCertificate } from "../ca/core/x509/x509-leaf.js";
import { meshLabel } from "../base/encoding/x509/x509-names.js";
import { CoapError, type CoapRequest, type Representation, type Router } from "./server/resource.js";
import { RemoteError } from "../base/net/error-body.js";
import { TokenBuckets } from "../base/net/token-buckets.js";
import { CODE } from "./messages.js";
import { nativeSignatures } from "../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { Logger } from "../base/runtime/log.js";
import { type EstUpstream, isOverload } from "./est-servers.js";
import type { CertificateStore } from "./folder.js";
import type { TwinUpstream } from "./twin-servers.js";

/** Content formats (RFC 7252, section 12.3; RFC 9148, section 8.1). */
export const FORMAT = { links: 40, certsOnly: 281, attributes: 285, request: 286, certificate: 287 } as const;
const CERTIFICATES = [FORMAT.certsOnly, FORMAT.certificate];

/**
 * Rate limits for one device: `ASKING` for its enrolment requests, `FAILING` for those that validators refuse.
 * Validators charge requests that authenticate no device to the gateway's IP address, so one faulty device could
 * otherwise get the whole gateway throttled.
 */
const ASKING = { perSecond: 1 / 10, burst: 10 } as const;
const FAILING = { perSecond: 1 / 60, burst: 3 } as const;
const RETRY_SECONDS = 30;
/** Maximum number of devices in each of the per-device caches. */
const REMEMBERED = 4_096;
/** The longest Retry-After of an honest validator that is overloaded. */
const LONGEST_PUT_OFF_SECONDS = 300;
const CHOICE_MILLISECONDS = 60_000;

/** Response codes for a validator's status (RFC 9148, section 4.5); others become 5.02. */
const RESPONSE: Readonly<Record<number, number>> = {
  400: CODE.badRequest,
  401: CODE.unauthorized,
  403: CODE.forbidden,
  429: CODE.tooManyRequests,
  503: CODE.unavailable,
};

/**
 * The issuer for requests whose path names none. `fleet` follows the setting of each device's fleet. It is not the
 * default, since firmware pins one root and cannot follow a change.
 */
export const GATEWAY_ISSUERS = [...ISSUER_NAMES, "fleet"] as const;
export type GatewayIssuer = (typeof GATEWAY_ISSUERS)[number];

export interface EstCoapsOptions {
  readonly meshId: Uint8Array;
  readonly upstream: EstUpstream;
  readonly twins: TwinUpstream;
  readonly issuer: GatewayIssuer;
  readonly certificates: CertificateStore;
  readonly log: Logger;
}

interface Resource {
  readonly method: number;
  /** The content formats of responses; the first is the default. */
  readonly formats: readonly number[];
  answer(asked: Asked): Promise<Uint8Array> | Uint8Array;
}

interface Asked extends Pick<CoapRequest, "query"> {
  /** The device of the session. */
  readonly index: number;
  readonly issuer: GatewayIssuer;
  readonly format: number;
  readonly body: Uint8Array;
}

export class EstCoaps {
  readonly #options: EstCoapsOptions;
  readonly #asking = new TokenBuckets(ASKING);
  readonly #failing = new TokenBuckets(FAILING);
  /** Devices with a request in progress, in any session. */
  readonly #working = new Set<number>();
  /**
   * Request hashes of devices whose certificate was issued but whose twin failed. A retry must skip the enrolment,
   * which validators would reject as already used.
   */
  readonly #undelivered = new BoundedMap<number, Uint8Array>(REMEMBERED);
  /** The time (`performance.now`) at which each device may retry after validators reported overload. */
  readonly #putOff = new BoundedMap<number, number>(REMEMBERED);
  readonly #choices = new BoundedMap<number, { readonly until: number; readonly issuer: Promise<IssuerName> }>(
    REMEMBERED,
  );
  readonly #resources: ReadonlyMap<string, Resource>;
  readonly #discovery: Resource = {
    method: CODE.get,
    formats: [FORMAT.links],
    answer: ({ query }) => this.#links(query),
  };

  constructor(options: EstCoapsOptions) {
    this.#options = options;
    const enrolment = (renews: boolean): Resource => ({
      method: CODE.post,
      formats: CERTIFICATES,
      answer: async (asked) => inFormat([await this.#enrol(asked, renews)], asked.format),
    });
    const authorities = async (asked: Asked): Promise<Uint8Array> =>
      inFormat(await ((await this.#wantsTwin(asked)) ? options.twins : options.upstream).authorities(), asked.format);
    const attributes = encodeCsrAttributes(WANTED_ATTRIBUTES);
    this.#resources = new Map([
      ["crts", { method: CODE.get, formats: CERTIFICATES, answer: authorities }],
      ["sen", enrolment(false)],
      ["sren", enrolment(true)],
      ["att", { method: CODE.get, formats: [FORMAT.attributes], answer: () => attributes }],
    ]);
  }

  /** Returns the resources for the device that a session has authenticated. */
  routerFor(index: number): Router {
    return (request) => {
      const { resource, issuer = this.#options.issuer } = this.#find(request.path);
      const format = negotiate(resource, request);
      return async (body): Promise<Representation> => {
        try {
          return { format, body: await resource.answer({ index, issuer, format, body, query: request.query }) };
        } catch (error) {
          const answer = asCoapError(error);
          if (answer instanceof CoapError) this.#options.log.info({ device: index, reason: answer.code }, "refused");
          throw answer;
        }
      };
    };
  }

  #find([first, second, ...rest]: readonly string[]): { resource: Resource; issuer?: IssuerName | undefined } {
    if (first === ".well-known" && second === "core" && rest.length === 0) return { resource: this.#discovery };
    // The path may have one EST label (RFC 9148, section 4.1): the mesh's short id, or the name of an issuer.
    const issuer = isIssuerName(rest[0]) ? rest[0] : undefined;
    const names = issuer !== undefined || rest[0] === meshLabel(this.#options.meshId) ? rest.slice(1) : rest;
    const isEst = first === ".well-known" && second === "est" && names.length === 1;
    const resource = isEst ? this.#resources.get(names[0] as string) : undefined;
    if (resource !== undefined) return { resource, issuer };
    throw new CoapError("the gateway has no such resource", {
      response: CODE.notFound,
      code: "not-found",
      advice: "Use crts, sen, sren or att below /.well-known/est; the gateway generates no keys.",
    });
  }

  /** Lists the resources that match each filter (RFC 6690, section 4.1). */
  #links(query: readonly string[]): Uint8Array {
    const links = [...this.#resources].flatMap(([name, { formats }]) => {
      const [href, rt, ct] = [`/.well-known/est/${name}`, `ace.est.${name}`, formats.map(String)];
      const pairs = [`href=${href}`, `rt=${rt}`, ...ct.map((format) => `ct=${format}`)];
      const matches = (filter: string): boolean =>
        pairs.some((pair) => (filter.endsWith("*") ? pair.startsWith(filter.slice(0, -1)) : pair === filter));
      return query.every(matches) ? [`<${href}>;rt="${rt}";ct=${ct.length > 1 ? `"${ct.join(" ")}"` : ct[0]}`] : [];
    });
    return Buffer.from(links.join(","));
  }

  /**
   * Whether the device gets a P-256 twin. The fleet's setting is cached, and so is a failed lookup, so that a device
   * cannot exhaust the gateway's rate limits at validators.
   */
  async #wantsTwin({ index, issuer }: Asked): Promise<boolean> {
    if (issuer !== "fleet") return issuer === "p256";
    let choice = this.#choices.get(index);
    if (choice === undefined || choice.until <= performance.now()) {
      choice = { until: performance.now() + CHOICE_MILLISECONDS, issuer: this.#options.twins.choiceOf(index) };
      this.#choices.set(index, choice);
    }
    return (await choice.issuer) === "p256";
  }

  async #enrol(asked: Asked, renews: boolean): Promise<Uint8Array> {
    const { twins, certificates } = this.#options;
    const { index, body: csr } = asked;
    if (this.#working.has(index)) throw tooMany(index, 2);
    const early = Math.max(0, Math.floor(((this.#putOff.get(index) ?? 0) - performance.now()) / 1000));
    const wait = early || this.#failing.wait(String(index)) || this.#asking.take(String(index));
    if (wait > 0) throw tooMany(index, wait);
    this.#working.add(index);
    try {
      if (!(await this.#wantsTwin(asked))) return await this.#certify(index, csr, renews);
      // If the mesh has no P-256 issuer, fail before the single-use request is consumed.
      await twins.authorities();
      const isRepeated = equalBytes(this.#undelivered.get(index) ?? new Uint8Array(), sha256(csr));
      const original =
        (isRepeated ? await certificates.find(index) : undefined) ?? (await this.#certify(index, csr, renews));
      this.#undelivered.set(index, sha256(csr));
      const twin = await twins.twinOf(original);
      this.#undelivered.delete(index);
      return twin;
    } catch (error) {
      if (isOverload(error)) {
        this.#putOff.set(index, performance.now() + 1000 * Math.min(error.retryAfter ?? 0, LONGEST_PUT_OFF_SECONDS));
      }
      if (error instanceof RemoteError && error.kind === "refused") {
        this.#failing.take(String(index));
        this.#undelivered.delete(index);
      }
      throw error;
    } finally {
      this.#working.delete(index);
    }
  }

  /** Returns the Ed25519 certificate. */
  async #certify(index: number, csr: Uint8Array, renews: boolean): Promise<Uint8Array> {
    const { upstream, certificates, log } = this.#options;
    this.#undelivered.delete(index);
    const listed = enrolmentOf(verifyCertificateRequest(csr, nativeSignatures));
    if (listed !== undefined) expectOwn(index, listed.index);
    const current = renews ? await certificates.find(index) : undefined;
    if (listed === undefined && current === undefined) throw noProof(index);
    const certificate = await upstream.enrol(csr, current);
    const { index: certified, expires } = decodeDeviceCertificate(certificate);
    expectOwn(index, certified);
    // Store the certificate before returning it: the device's next renewal depends on it.
    await certificates.keep(index, certificate);
    log.info({ device: index, renews, expires }, "certified");
    return certificate;
  }
}

/** Returns the format of the response. @throws CoapError */
function negotiate({ method, formats }: Resource, request: CoapRequest): number {
  if (request.method !== method) {
    throw new CoapError(`the resource does not support method ${request.method}`, {
      response: CODE.methodNotAllowed,
      code: "wrong-method",
      advice: "Use POST for sen and sren, and GET for the others.",
    });
  }
  if (method === CODE.post && request.format !== FORMAT.request) {
    throw new CoapError(`the body has content format ${request.format ?? "none"}`, {
      response: CODE.unsupportedFormat,
      code: "wrong-media-type",
      advice: "Send a PKCS#10 request in DER, with Content-Format 286.",
    });
  }
  const format = request.accept ?? (formats[0] as number);
  if (formats.includes(format)) return format;
  throw new CoapError(`the resource has content format ${formats.join(" or ")}, not ${format}`, {
    response: CODE.notAcceptable,
    code: "not-acceptable",
    advice: "Accept one of these.",
  });
}

function inFormat(certificates: readonly Uint8Array[], format: number): Uint8Array {
  return format === FORMAT.certificate ? (certificates[0] as Uint8Array) : encodeCertsOnly(certificates);
}

function expectOwn(index: number, other: number): void {
  if (other === index) return;
  throw new CoapError(`the request of device ${other} arrived on the channel of device ${index}`, {
    response: CODE.forbidden,
    code: "wrong-channel",
    advice: "Open the session with this device's own pre-shared key.",
  });
}

function noProof(index: number): CoapError {
  return new CoapError(`the request has no proof from a manifest, and renews no certificate of device ${index}`, {
    response: CODE.unauthorized,
    code: "no-proof",
    advice: "Enrol at this gateway first, with the request of `swarmkeep device coap`.",
  });
}

function tooMany(index: number, retryAfter: number): CoapError {
  return new CoapError(`device ${index} sends too many certificate requests`, {
    response: CODE.tooManyRequests,
    code: "too-many-requests",
    advice: "Try again after the time in Max-Age.",
    retryAfter,
  });
}

/**
 * Converts request and validator errors to CoAP errors. Other errors are gateway faults, and are returned unchanged.
 */
function asCoapError(error: unknown): unknown {
  if (!(error instanceof SwarmkeepError) || error instanceof CoapError) return error;
  const { message, code, advice } = error;
  const answer = (response: number, retryAfter?: number): CoapError =>
    new CoapError(message, { response, code, advice, retryAfter, cause: error });
  if (error instanceof RemoteError) return answer(RESPONSE[error.status] ?? CODE.badGateway, error.retryAfter);
  if (error instanceof Refusal) return answer(code === "malformed" ? CODE.badRequest : CODE.forbidden);
  return error.kind === "network" ? answer(CODE.unavailable, RETRY_SECONDS) : error;
}
