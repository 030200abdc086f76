/**
 * Certificates for clients of EST (docs/protocol.md, section 14.4): checks and signs requests that another member
 * forwards, and collects a certificate for a client of this validator, whose request passes the same checks.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { isDeviceKey } from "../../../base/encoding/certified-key.js";
import { decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { HttpError } from "../../../base/net/error-body.js";
import { expectToken } from "../../../base/net/server-errors.js";
import { FROST_KIND } from "../../../committee/core/member-messages.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { MAXIMUM_SERIALS_PER_DEVICE } from "../../../base/statements/x509.js";
import { certificateSerial } from "../../core/certificate.js";
import { judgedCertificate } from "../../core/issuer/twin.js";
import { decodeDeviceCertificate } from "../../core/x509/x509-leaf.js";
import type { HostNameRule } from "../../core/est/host-name-rule.js";
import type { SerialPage } from "../../core/names/serial-page.js";
import { type HostNames, REFUSED } from "../../core/est/host-names.js";
import { judgeProofs, judgeEst, repeatableFrom } from "../../core/est/est-issuance.js";
import { type EstRules, presentedCertificate, signedCertificate } from "../../core/est/est-proofs.js";
import { type EstProof, type EstRequest, decodeEstRequest, encodeEstRequest } from "../../core/est/est-request.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type Ability, abilitiesFor, tooFewToSign } from "../issuing/abilities.js";
import { neededAuthority } from "../issuing/authority.js";
import {
  type FrostTopic,
  type FrostTopicAnswer,
  type InOfficeParts,
  formerKeys,
} from "../../../committee/node/published.js";
import { FORM, claimCertificate } from "../issuing/issued-book.js";
import { collectCertificate, isRefusal, withQuotaRetry } from "../issuing/collecting.js";
import { type IssuingOptions, issuanceLedger } from "../issuing/issuing.js";
import { type Judged, expectSignedInTime, isUntimely, judgeAlsoLate } from "../issuing/late-repeats.js";
import type { IssuanceLedger } from "../../core/issuance-rules.js";
import { estRequesterOf } from "../record/requesters.js";
import type { CodeBook, OpenCode } from "./code-book.js";
import type { Forwarded, Naming } from "./naming.js";
import type { RuleBook } from "./rule-book.js";
import type { RecentTerms } from "./recent-terms.js";
import { type Attempt, settle } from "./settling.js";
import {
  type Order,
  TERMS,
  type UseRecords,
  expectOpen,
  expectUnused,
  isUsedError,
  recordDelivery,
  recordUse,
} from "./single-use.js";

export interface EnrollingOptions extends IssuingOptions, UseRecords {
  readonly codes: CodeBook;
  /** Checks the signatures in requests, which this member judges on arrival and again in their turn. */
  readonly proofs: DeviceSignatures;
  readonly terms: RecentTerms;
  readonly hostNames: RuleBook<HostNameRule>;
  readonly serials: RuleBook<SerialPage>;
  readonly naming: Naming;
  readonly office: () => InOfficeParts;
}

/** Returns the message that this member signs for an EST client of this or another validator. */
export function estTopic(options: EnrollingOptions): FrostTopic {
  return async ({ request, number: rule, tlsKey }): Promise<FrostTopicAnswer> => {
    const { signingStatus, prover, devices, issued, inheritance, replication, terms, naming, nowSeconds } = options;
    const decoded = decodeEstRequest(request ?? new Uint8Array());
    await replication.expectReady();
    const { order, lateness, ledger } = judgeForwarded(options, decoded, tlsKey);
    const { serial, message } = order;
    expectUnused(options, order, rule, nowSeconds());
    expectToken(devices.take(String(serial.index)), `for device ${serial.index}`);
    if (lateness !== undefined) {
      const members = () => options.office().signing;
      await expectSignedInTime(issued, members, { serial, messages: [message], lateness, ledger });
    }
    await inheritance.learn(serial);
    await prover.prove(serial.index, signingStatus.inOffice().finalised);
    issued.expectFree(serial, message, FORM.x509);
    terms.remember(order.identity, decoded, nowSeconds());
    return {
      message,
      asker: `device ${serial.index}`,
      claimsLate: true,
      async claim() {
        // A used code must not cost a serial, nor a taken serial the code.
        expectUnused(options, order, rule, nowSeconds());
        const isFree = issued.nextSerial(serial.index, serial.period) <= serial.k;
        const claimed = claimCertificate(issued, serial, message, { ...order.fields, way: "est" })();
        // The claim of a free serial succeeds, so both records can share a transaction.
        if (!isFree) await claimed;
        await Promise.all([claimed, recordUse(options, order, rule, nowSeconds())]);
        await naming.take(decoded);
      },
    };
  };
}

/** @param serverKey the TLS key of the member that the client has contacted */
function judgeForwarded(
  options: EnrollingOptions,
  request: EstRequest,
  serverKey: Uint8Array,
): Judged<Order> & { readonly ledger: IssuanceLedger } {
  const { hostNames, naming } = options;
  const hostNamesOf = (fleetId: number): HostNames =>
    request.hostNames === undefined ? REFUSED : hostNames.expectNewest(request.hostNames, fleetId);
  const namingOf = (index: number) => naming.ofForwarded(index, request);
  const rules = { ...rulesOf(options, hostNamesOf), namingOf, serverKey };
  return { ...judgeAlsoLate((ledger) => judgeEst(request, { ...rules, ledger }), rules.ledger), ledger: rules.ledger };
}

function rulesOf(
  { context, signingStatus, proofs, nodes, codes, nowSeconds }: EnrollingOptions,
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
    signatures: proofs,
    findCode: (index, characters) => codes.find(index, characters, now),
    hostNamesOf,
    nodes,
    serverKey: signer.tlsKey,
  };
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

/** Number of certificates that are kept for clients that repeat their request; others are signed again. */
const RECENT = 1_024;
/** Number of a device's certificates in a row that a member is assumed to have taken no part in. */
const SERIALS_MISSED = 8;
/** Limit for one certificate. A client that leaves does not end the work: it finds the certificate when it returns. */
const SIGNING_MILLISECONDS = 60_000;

/** The request alone does not determine the device: its proof does, and a key can be registered twice. */
function recentName({ identity, fields: { index, generation, scope } }: Order): string {
  return `${bytesToHex(identity)} ${index} ${generation} ${scope}`;
}

type Accepted = ReturnType<typeof judgeProofs<OpenCode>> & { readonly forwarded: Forwarded };

export class EstEnrolment {
  readonly #options: EnrollingOptions;
  /** By `recentName`. */
  readonly #recent = new BoundedMap<string, { readonly certificate: Uint8Array; readonly until: number }>(RECENT);
  /** Requests that wait or are in progress: concurrent requests with one code count as one. */
  readonly #working = new Set<string>();

  constructor(options: EnrollingOptions) {
    this.#options = options;
  }

  /**
   * Requests the swarm's signature for a client, with its first valid proof. A repeated request gets the same
   * certificate. @returns the certificate, DER
   * @throws the errors of `judgeProofs`; SwarmkeepError `code-used`, `request-used`, `too-few-validators`; HttpError
   * `quota-exceeded` (429), `overloaded`
   */
  async enrol(csr: Uint8Array, proofs: EstProof, signal: AbortSignal): Promise<Uint8Array> {
    const { nowSeconds, uses, replication } = this.#options;
    await replication.expectReady();
    const request = { period: this.#period().number, k: 0, notBefore: nowSeconds(), csr, ...proofs };
    // Checked here first, so that an invalid request takes no place in the queue and costs the other members nothing.
    const accepted = await this.#judge(request, (one) => expectOpen(this.#options, one, nowSeconds()));
    const recent = this.#recent.get(recentName(accepted.order));
    const isKept = recent !== undefined && recent.until > nowSeconds();
    const certificate = isKept ? recent.certificate : await this.#inTurn(csr, accepted, signal);
    if (!signal.aborted) await recordDelivery(uses, accepted.order, nowSeconds());
    return certificate;
  }

  /** Adds the outcome of a client's request to the registrar's record: a refusal, or that a gateway has forwarded it. */
  async noted(way: "est" | "coap", csr: Uint8Array, proofs: EstProof, work: Promise<Uint8Array>): Promise<Uint8Array> {
    const { issued, nowSeconds } = this.#options;
    const certificate = await work.catch((error: unknown) => {
      issued.refusals.note(error, way, nowSeconds(), () => estRequesterOf(csr, proofs, rulesOf(this.#options)));
      throw error;
    });
    if (way === "est") return certificate;
    const fields = decodeDeviceCertificate(judgedCertificate(certificate));
    issued.certificates.mark(fields.index, { ...fields, way });
    return certificate;
  }

  /** Returns the current certificate period, and its end in seconds since 1970. */
  #period(): { readonly number: number; readonly end: number } {
    const { projection, finalised } = this.#options.signingStatus.inOffice();
    const seconds = Number(projection.genesis?.parameters.certificatePeriodSeconds ?? 1n);
    const number = Math.floor(finalised.timestamp / seconds);
    return { number, end: (number + 1) * seconds };
  }

  async #inTurn(csr: Uint8Array, accepted: Accepted, signal: AbortSignal): Promise<Uint8Array> {
    const { nowSeconds, queue, uses, devices, replication } = this.#options;
    const { identity, serial } = accepted.order;
    const { index } = serial;
    const name = bytesToHex(identity);
    if (this.#working.has(name)) throw atWork();
    // Keeps one device from filling its fleet's part of the queue.
    expectToken(devices.take(`queue ${index}`), `for device ${index}`);
    const { end } = this.#period();
    this.#working.add(name);
    try {
      const isRepeat = uses.find(identity, nowSeconds()) !== undefined;
      const certificate = await queue.run({ index, isRepeat, signal }, () => this.#collect(csr, accepted));
      const { notBefore, notAfter } = decodeX509Certificate(certificate, "certificate");
      const until = repeatableFrom({ notBefore: notBefore + CLOCK_SKEW_SECONDS, expires: notAfter + 1 });
      this.#recent.set(recentName(accepted.order), { certificate, until });
      return certificate;
    } catch (error) {
      if (isRefusal(error, "host-names-changed")) await replication.refresh();
      throw withQuotaRetry(error, end - nowSeconds());
    } finally {
      this.#working.delete(name);
    }
  }

  /**
   * Returns the number for a new certificate. This member may not have signed the one that is renewed: it would then
   * lose a round, and within the same second ask for that very certificate again, which the others would sign.
   */
  #nextSerial(index: number, period: number, { certificate }: EstProof, now: number): number {
    const { issued, context } = this.#options;
    const next = issued.nextSerial(index, period);
    const renewed = certificate && presentedCertificate(certificate);
    if (renewed === undefined) return next;
    const end = renewed.notBefore < now ? next + SERIALS_MISSED : MAXIMUM_SERIALS_PER_DEVICE;
    for (let k = next; k < end; k++) {
      if (equalBytes(certificateSerial({ meshId: context.meshId, index, period, k }), renewed.serial)) return k + 1;
    }
    return next;
  }

  async #collect(csr: Uint8Array, { order, proof, forwarded }: Accepted): Promise<Uint8Array> {
    const { nowSeconds, uses, terms: recentTerms, office } = this.#options;
    const [{ signing }, now, period] = [office(), nowSeconds(), this.#period().number];
    const own = uses.find(order.identity, now)?.terms;
    const recent = own === undefined ? recentTerms.find(order.identity, now) : undefined;
    const next = { period, k: this.#nextSerial(order.serial.index, period, proof, now), notBefore: now };
    const isNamed = order.fields.ownNames !== undefined || forwarded.serials !== undefined;
    const needs = [...needsOf(order, proof), ...(isNamed ? (["own-names"] as const) : [])];
    const despite = (error: unknown, request: Uint8Array): Uint8Array | undefined =>
      isUntimely(error) || (error instanceof SwarmkeepError && isUsedError(error))
        ? judgeForwarded(this.#options, decodeEstRequest(request), signing.signer.tlsKey).order.message
        : undefined;
    const signal = AbortSignal.timeout(SIGNING_MILLISECONDS);
    const collect = ({ terms, rule, mayAbstain }: Attempt): Promise<Uint8Array> => {
      const encode = (k: number): Uint8Array => encodeEstRequest({ ...terms, k, csr, ...proof, ...forwarded });
      const wanted = { kind: FROST_KIND.est, number: rule, k: terms.k, encode, needs, ...(mayAbstain && { despite }) };
      const isNew = own === undefined && !mayAbstain;
      // Members that are bound to other terms may have signed a certificate, and must not be freed for a second one.
      const numberAfter = (refusals: readonly SwarmkeepError[]) => (refusals.some(isUsedError) ? rule : TERMS.any);
      return collectCertificate(signing, isNew ? { ...wanted, inOneRound: { numberAfter } } : wanted, signal);
    };
    const fresh = recent?.period === period ? recent : next;
    return settle({ own, fresh, f: signing.committee.quorum.f, collect }).catch((error: unknown) => {
      throw error === signal.reason ? tooFewToSign(error) : error;
    });
  }

  /** Checks a request. If a name is refused, this member looks for a rule that it has missed. */
  async #judge(request: EstRequest, accept: (order: Order) => void): Promise<Accepted> {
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
      if (index === undefined || !(await naming.learn(index))) throw error;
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
