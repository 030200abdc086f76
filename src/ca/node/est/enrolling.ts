/**
 * Certificates for clients of EST (docs/protocol.md, section 14.4): checks and signs requests that another member
 * forwards, and collects a certificate for a client of this validator, whose request passes the same checks.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { isDeviceKey } from "../../../base/encoding/certified-key.js";
import { decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { HttpError } from "../../../base/net/error-body.js";
import { expectToken } from "../../../base/net/server-errors.js";
import { FROST_KIND } from "../../../committee/core/member-messages.js";
import type { HostNameRule } from "../../core/est/host-name-rule.js";
import type { SerialPage } from "../../core/names/serial-page.js";
import { type HostNames, REFUSED } from "../../core/est/host-names.js";
import { type EstOrder, judgeProofs, judgeEst, repeatableFrom } from "../../core/est/est-issuance.js";
import { type EstRules, signedCertificate } from "../../core/est/est-proofs.js";
import { type EstProof, type EstRequest, decodeEstRequest, encodeEstRequest } from "../../core/est/est-request.js";
import { type SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { type Ability, abilitiesFor } from "../issuing/abilities.js";
import { neededAuthority } from "../issuing/authority.js";
import {
  type FrostTopic,
  type FrostTopicAnswer,
  type InOfficeParts,
  formerKeys,
} from "../../../committee/node/published.js";
import { claimCertificate } from "../issuing/issued-book.js";
import { collectCertificate, isRefusal, withQuotaRetry } from "../issuing/collecting.js";
import { type IssuingOptions, issuanceLedger } from "../issuing/issuing.js";
import type { CodeBook, OpenCode } from "./code-book.js";
import type { Forwarded, Naming } from "./naming.js";
import type { RuleBook } from "./rule-book.js";
import type { RecentTerms } from "./recent-terms.js";
import { RETRY_SECONDS, type UseBook } from "./use-book.js";

export interface EnrollingOptions extends IssuingOptions {
  readonly codes: CodeBook;
  readonly uses: UseBook;
  readonly terms: RecentTerms;
  readonly hostNames: RuleBook<HostNameRule>;
  readonly serials: RuleBook<SerialPage>;
  readonly naming: Naming;
}

/** Returns the message that this member signs for an EST client of this or another validator. */
export function estTopic(options: EnrollingOptions): FrostTopic {
  return async ({ request, tlsKey }): Promise<FrostTopicAnswer> => {
    const { signingStatus, prover, devices, issued, inheritance, terms, hostNames, naming, nowSeconds } = options;
    const decoded = decodeEstRequest(request ?? new Uint8Array());
    const checks = { projection: signingStatus.projection, now: nowSeconds() };
    const hostNamesOf = (fleetId: number): HostNames =>
      decoded.hostNames === undefined ? REFUSED : hostNames.expectNewest(decoded.hostNames, fleetId, checks);
    const namingOf = (index: number) => naming.ofForwarded(index, decoded);
    const order = judgeEst(decoded, { ...rulesOf(options, hostNamesOf), namingOf, serverKey: tlsKey });
    const { serial, message } = order;
    expectUnused(options, order);
    expectToken(devices.take(String(serial.index)), `for device ${serial.index}`);
    inheritance.expectKnown(serial.period);
    await prover.prove(serial.index, signingStatus.inOffice().finalised);
    return {
      message,
      asker: `device ${serial.index}`,
      async claim() {
        // The serial first: a taken one must not use up the code.
        await claimCertificate(issued, serial, message)();
        await use(options, order);
        await naming.take(decoded);
        terms.remember(order.identity, decoded, nowSeconds());
      },
    };
  };
}

function rulesOf(
  { context, signingStatus, checks, nodes, codes, nowSeconds }: EnrollingOptions,
  hostNamesOf: EstRules<OpenCode>["hostNamesOf"] = () => REFUSED,
): EstRules<OpenCode> {
  const { committee, signer, projection, finalised } = signingStatus.inOffice();
  const now = nowSeconds();
  return {
    trust: {
      externalAad: context.separators.anchor,
      meshId: context.meshId,
      generation: committee.generation,
      keys: committee.keys,
      former: formerKeys(projection, committee.generation, now),
      crlUrl: neededAuthority(projection, committee.generation).facts.crlUrl,
    },
    ledger: issuanceLedger(projection, finalised),
    now,
    signatures: checks.device,
    findCode: (index, characters) => codes.find(index, characters, now),
    hostNamesOf,
    nodes,
    serverKey: signer.tlsKey,
  };
}

function expectUnused({ uses, nowSeconds }: EnrollingOptions, order: Order): void {
  const { code, handshake, identity } = order;
  const now = nowSeconds();
  if (code !== undefined && uses.isUsed(code.codeHash, identity, now)) throw codeUsed(order);
  if (handshake !== undefined && uses.isUsed(handshake.identity, identity, now)) throw handshakeUsed();
  if (uses.isUsed(identity, identity, now)) throw requestUsed();
}

type Order = EstOrder<OpenCode>;

async function use({ uses, nowSeconds }: EnrollingOptions, order: Order): Promise<void> {
  const { code, handshake, fields, identity } = order;
  const now = nowSeconds();
  if (code !== undefined && !(await uses.use(code.codeHash, identity, code.expiry, now))) throw codeUsed(order);
  if (handshake !== undefined && !(await uses.use(handshake.identity, identity, handshake.until, now)))
    throw handshakeUsed();
  if (!(await uses.use(identity, identity, repeatableFrom(fields), now))) throw requestUsed();
}

function codeUsed({ serial }: Order): SwarmkeepError {
  return refused(
    "code-used",
    `the one-time code of device ${serial.index} was used`,
    "Request a new one from the fleet's registrar.",
  );
}

function handshakeUsed(): SwarmkeepError {
  return refused(
    "handshake-used",
    "the handshake of this connection was already used to certify another key",
    "Send the request on a new connection. If the device has sent no other request, revoke it and report this validator.",
  );
}

function requestUsed(): SwarmkeepError {
  return refused(
    "request-used",
    "this request was already used for a certificate that is not due for renewal",
    "Create a new request, for instance with another challenge password, or try again later.",
  );
}

function needsOf({ csr, handshake }: Order, { certificate }: EstProof): Ability[] {
  const hasOtherKey = certificate !== undefined && !isDeviceKey(decodeX509Certificate(certificate, "certificate").key);
  return [...(hasOtherKey ? ["key-types" as const] : abilitiesFor(csr)), ...(handshake ? ["new-key" as const] : [])];
}

function atWork(): HttpError {
  return new HttpError("a certificate is already being signed for this request", {
    status: 503,
    kind: "network",
    code: "in-progress",
    advice: "Send it again after the time in Retry-After to get the same certificate.",
    retryAfter: 2,
  });
}

export class EstEnrolment {
  readonly #options: EnrollingOptions;
  readonly #office: () => InOfficeParts;
  /**
   * Recently issued certificates by request and proof: a client that repeats a request after a lost response gets the
   * same one.
   */
  readonly #recent = new Map<string, { readonly certificate: Uint8Array; readonly until: number }>();
  /** Requests in progress: concurrent requests with one code count as one. */
  readonly #working = new Set<string>();

  constructor(options: EnrollingOptions, office: () => InOfficeParts) {
    this.#options = options;
    this.#office = office;
  }

  /**
   * Requests the swarm's signature for a client, with its first valid proof. @returns the certificate, DER
   * @throws the errors of `judgeProofs`; SwarmkeepError `code-used`, `request-used`, `too-few-validators`; HttpError
   * `quota-exceeded` (429)
   */
  async enrol(csr: Uint8Array, proofs: EstProof, signal: AbortSignal): Promise<Uint8Array> {
    const { nowSeconds, signingStatus, issued, terms } = this.#options;
    const now = nowSeconds();
    for (const [name, { until }] of this.#recent) if (until <= now) this.#recent.delete(name);
    const { projection, finalised } = signingStatus.inOffice();
    const seconds = Number(projection.genesis?.parameters.certificatePeriodSeconds ?? 1n);
    const period = Math.floor(finalised.timestamp / seconds);
    const recentOf = ({ identity }: Order) => this.#recent.get(bytesToHex(identity));
    // Checked here first, so that an invalid request costs the other members nothing.
    const judged = await this.#judge({ period, k: 0, notBefore: now, csr, ...proofs }, signal, (one) => {
      if (recentOf(one) === undefined) expectUnused(this.#options, one);
      else if (one.code !== undefined) throw codeUsed(one);
    });
    const { order, proof, forwarded } = judged;
    const recent = recentOf(order);
    if (recent !== undefined) return recent.certificate;
    const name = bytesToHex(order.identity);
    if (this.#working.has(name)) throw atWork();
    this.#working.add(name);
    try {
      const earlier = terms.find(order.identity, now);
      const fresh = { period, k: issued.nextSerial(order.serial.index, period), notBefore: now };
      const chosen = earlier?.period === period ? earlier : fresh;
      const encode = (k: number): Uint8Array => encodeEstRequest({ ...chosen, k, csr, ...proof, ...forwarded });
      const isNamed = order.fields.ownNames !== undefined || forwarded.serials !== undefined;
      const needs = [...needsOf(order, proof), ...(isNamed ? (["own-names"] as const) : [])];
      const wanted = { kind: FROST_KIND.est, k: chosen.k, encode, needs };
      const certificate = await collectCertificate(this.#office().signing, wanted, signal);
      this.#recent.set(name, { certificate, until: now + RETRY_SECONDS });
      return certificate;
    } catch (error) {
      if (isRefusal(error, "host-names-changed")) {
        await this.#options.naming.learn(order.serial.index, signal, true);
      }
      throw withQuotaRetry(error, (period + 1) * seconds - now);
    } finally {
      this.#working.delete(name);
    }
  }

  /** Checks a request. If this member lacks a rule on host names because it took office later, it asks the others. */
  async #judge(
    request: EstRequest,
    signal: AbortSignal,
    accept: (order: Order) => void,
  ): Promise<ReturnType<typeof judgeProofs<OpenCode>> & { readonly forwarded: Forwarded }> {
    const { hostNames, naming } = this.#options;
    /** The device of the last valid proof, and its fleet's rule if the request's names have needed it. */
    let last: { readonly index: number; rule?: Uint8Array | undefined } | undefined;
    const rules = rulesOf(this.#options, (fleetId) => {
      const known = hostNames.find(fleetId);
      if (last !== undefined) last.rule = known?.encoded;
      return known?.rule ?? REFUSED;
    });
    const namingOf = (index: number) => {
      last = { index };
      return naming.of(index);
    };
    const judge = () => {
      const judged = judgeProofs(request, { ...rules, namingOf }, accept);
      const forwarded = naming.forwarded(judged.order.serial.index);
      return { ...judged, forwarded: { ...forwarded, hostNames: forwarded.hostNames ?? last?.rule } };
    };
    try {
      return judge();
    } catch (error) {
      const index = isRefusal(error, "name-not-allowed") ? last?.index : undefined;
      if (index === undefined || !(await naming.learn(index, signal))) throw error;
      return judge();
    }
  }

  /**
   * Returns an identifier for a client that has proven its identity with a valid code or a certificate of the swarm, so
   * that others' failures do not block it; undefined for others.
   */
  nameOf({ certificate, code }: EstProof): string | undefined {
    const { trust, now, signatures, findCode } = rulesOf(this.#options);
    if (code !== undefined && findCode(code.index, code.characters) !== undefined) return `code ${code.index}`;
    if (certificate === undefined) return undefined;
    try {
      return `certificate ${signedCertificate(certificate, trust, now, signatures).index}`;
    } catch (error) {
      if (error instanceof Refusal) return undefined;
      throw error;
    }
  }
}
