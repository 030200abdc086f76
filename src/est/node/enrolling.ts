/**
 * Certificates for clients of EST (docs/protocol/est.md, section 4): checks and signs requests that another member
 * forwards, and collects a certificate for a client of this validator, whose request passes the same checks.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { isForAnyKey } from "../../ca/core/first-boot.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { HttpError } from "../../base/net/error-body.js";
import { expectToken } from "../../base/net/server-errors.js";
import { tooFewToSign } from "../../ca/node/issuing/too-few.js";
import { FROST_KIND } from "../../committee/core/member-messages.js";
import { hashOfKey } from "../../ca/core/enrolment-codes.js";
import { MAXIMUM_SERIALS_PER_DEVICE } from "../../base/statements/x509.js";
import { certificateSerial } from "../../ca/core/certificate.js";
import { judgedCertificate } from "../../ca/core/x509/twin-original.js";
import { decodeDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import type { HostNameRule } from "../../ca/core/names/host-name-rule.js";
import type { DevicePage } from "../../ca/core/names/device-page.js";
import { type HostNames, REFUSED } from "../../ca/core/names/host-names.js";
import { judgeProofs, judgeEst } from "../core/est-issuance.js";
import { type EstRules, presentedCertificate } from "../core/est-proofs.js";
import { type EstProof, type EstRequest, decodeEstRequest, encodeEstRequest } from "../core/est-request.js";
import { neededAuthority } from "../../ca/node/issuing/authority.js";
import { type FrostTopic, committeeTrust } from "../../committee/node/published.js";
import {
  collectCertificate,
  isRefusal,
  isSlotConflict,
  withQuotaRetry,
  type CollectionRequest,
} from "../../ca/node/issuing/collecting.js";
import { type IssuingOptions, issuanceLedger } from "../../ca/node/issuing/issuing.js";
import { type Judged, judgeAlsoLate } from "../../ca/node/issuing/late-repeats.js";
import { CURRENT_PERIOD, type IssuanceLedger, currentPeriod } from "../../ca/core/issuance-rules.js";
import type { CodeStore, OpenCode } from "./code-store.js";
import type { FactoryKeyStore } from "./factory-key-store.js";
import type { Naming } from "../../ca/node/names/naming.js";
import type { RuleStore } from "../../ca/node/names/rule-store.js";
import {
  type JudgedRequest,
  type UseRecords,
  isDelivered,
  proofUsed,
  recordDelivery,
  recordUse,
} from "./single-use.js";
import { Authorisation } from "./authorisation.js";
import { credentialOf, estRequesterOf } from "./requester.js";
import type { ForwardedNames } from "../../ca/core/names/device-names.js";
import { type CertificateToSign, prepareSignature } from "../../ca/node/issuing/pipeline.js";
import { fingerprintOf } from "../../ca/node/record/certificate-log.js";
import { deviceInForeignGroup } from "../../ca/core/foreign-groups.js";
import type { RetiredCertificates } from "../../ca/core/renewed-certificate.js";
import { renewalOrigin } from "../../ca/node/record/details.js";
import { certificateOf, isMark } from "../../ca/record/entries.js";
import { type Origin, codeReference } from "../../ca/record/notes.js";
import type { IssuerEnds } from "./issuer-ends.js";
import { type AgentKeyOptions, expectNoAgentKey } from "./agent-keys.js";
import type { FirstBootBatches } from "./first-boot-batches.js";

export interface EnrollingOptions extends IssuingOptions, UseRecords, AgentKeyOptions {
  readonly codes: CodeStore;
  /**
   * Verifies signatures and caches successes, because a request is validated on arrival and again when it leaves the
   * queue.
   */
  readonly proofs: DeviceSignatures;
  readonly issuerEnds: IssuerEnds;
  readonly hostNames: RuleStore<HostNameRule>;
  readonly serials: RuleStore<DevicePage>;
  readonly naming: Naming;
  readonly factory: FactoryKeyStore;
  readonly firstBootBatches: FirstBootBatches;
  readonly retired: RetiredCertificates;
}

/**
 * Returns the handler with which this member validates and signs an EST request, whichever member the client contacted.
 */
export function estTopic(options: EnrollingOptions): FrostTopic {
  const { replication, inheritance, issued, naming, nowSeconds } = options;
  const members = () => options.office().signing;
  return async ({ request, number: rule, seat, tlsKey }) => {
    const decoded = decodeEstRequest(request ?? new Uint8Array());
    await replication.expectReady();
    const { order, lateness, ledger } = judgeForwarded(options, decoded, tlsKey);
    if (order.code !== undefined && isForAnyKey(order.code))
      options.firstBootBatches.expectCodeAllowed(order.code.index);
    await inheritance.learn(order.serial);
    await expectNoAgentKey(options, order, decoded);
    const authorisation = authorisationOf(options, order, decoded, tlsKey);
    const certificate: CertificateToSign = {
      serial: order.serial,
      x509: order.message,
      message: order.message,
      facts: { ...order.fields, way: "est" },
      origin: { ...originOf(order, decoded), scope: order.fields.scope },
      // More than f members have reported an inherited claim, so an honest one has checked its start time.
      lateRepeat: lateness && !issued.hasClaim(order.serial, order.message) ? { lateness, ledger, members } : undefined,
      singleUse: {
        assertUnused: () => authorisation.assertSlot(rule, lateness !== undefined),
        markUsed: () => recordUse(options, order, nowSeconds()).then(() => naming.take(decoded)),
      },
    };
    return prepareSignature(options, certificate, seat, authorisation.lane());
  };
}

function originOf({ renewed, handshake, code }: JudgedRequest, { factory }: EstProof): Origin {
  if (renewed !== undefined) return renewalOrigin(renewed, handshake !== undefined);
  if (code !== undefined) return { proof: "code", reference: codeReference(code.codeHash) };
  return { proof: factory === undefined ? "manifest-key" : "factory-certificate" };
}

/**
 * Validates an EST request that the contacted member has forwarded.
 * @param serverKey the TLS key of the member that the client has contacted
 */
function judgeForwarded(
  options: EnrollingOptions,
  request: EstRequest,
  serverKey: Uint8Array,
): Judged<JudgedRequest> & { readonly ledger: IssuanceLedger } {
  const { hostNames, naming, issuerEnds } = options;
  issuerEnds.expectKnown(request.issuerEnd);
  const hostNamesOf = (fleetId: number): HostNames =>
    request.hostNames === undefined ? REFUSED : hostNames.expectNewest(request.hostNames, fleetId);
  const namingOf = (index: number) => naming.ofForwarded(index, request);
  const rules = { ...rulesOf(options, hostNamesOf), namingOf, serverKey };
  return { ...judgeAlsoLate((ledger) => judgeEst(request, { ...rules, ledger }), rules.ledger), ledger: rules.ledger };
}

function authorisationOf(
  options: EnrollingOptions,
  order: JudgedRequest,
  request: EstRequest,
  serverKey: Uint8Array,
): Authorisation {
  return new Authorisation(
    options,
    order,
    (slot) =>
      judgeForwarded(
        options,
        { ...request, ...slot, issuerEnd: options.issuerEnds.at(order.serial.index, slot, undefined) },
        serverKey,
      ).order.message,
  );
}

function rulesOf(
  { context, signingStatus, proofs, nodes, codes, factory, naming, issued, retired, nowSeconds }: EnrollingOptions,
  hostNamesOf: EstRules<OpenCode>["hostNamesOf"] = () => REFUSED,
): EstRules<OpenCode> {
  const { committee, signer, projection, finalised, expectIssued } = signingStatus.inOffice();
  const now = nowSeconds();
  return {
    trust: {
      ...committeeTrust(context, { committee, projection, expectIssued }, now),
      crlUrl: neededAuthority(projection, committee.generation).facts.crlUrl,
      lateRenewalUntil: naming.lateRenewalUntil,
      givenScopeOf: naming.givenScopeOf,
      retired,
      hasHeldScope: (index, scope) => issued.certificates.hasScope(index, scope),
    },
    ledger: issuanceLedger(projection, finalised),
    now,
    signatures: proofs,
    findCode: (index, characters) => codes.find(index, characters, now),
    hostNamesOf,
    factoryPageOf: (index) => factory.pageWith(index),
    hasOtherKey({ index, key }) {
      const [own, entries] = [fingerprintOf(key), issued.certificates.ofDevice(index)];
      const certificates = entries.flatMap((entry) => (isMark(entry) ? [] : certificateOf(entry)));
      return certificates.some((one) => one.key !== own && one.way !== "acme" && one.expires > now);
    },
    nodes,
    serverKey: signer.tlsKey,
  };
}

function inProgressError(): HttpError {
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
/**
 * When searching for the serial of a renewed certificate, this member assumes that it has missed at most this many
 * serials.
 */
const SERIALS_MISSED = 8;
/**
 * Time limit for signing one certificate. Signing continues if the client disconnects, so that its next attempt finds
 * the certificate.
 */
const SIGNING_MILLISECONDS = 60_000;

/** Refusals that concern one proof, so that another proof of the same request may succeed. */
const OF_ONE_PROOF = ["quota-exceeded", "code-used", "handshake-used", "too-many-requests", "in-progress"];

const kindOf = (proof: EstProof): string => Object.keys(proof).join();

type Accepted = ReturnType<typeof judgeProofs<OpenCode>> & {
  readonly forwarded: ForwardedNames;
  readonly twinEnd?: number | undefined;
};

export class EstEnrolment {
  readonly #options: EnrollingOptions;
  /** Signed certificates by their TBSCertificate in hexadecimal, so that a flood of replays costs no signatures. */
  readonly #signed = new BoundedMap<string, Uint8Array>(RECENT);
  /** The requests that are queued or being signed. A concurrent duplicate is told to retry. */
  readonly #working = new Set<string>();

  constructor(options: EnrollingOptions) {
    this.#options = options;
  }

  /**
   * Requests the committee's signature for a client, with the first proof that gets one. A repeated request gets the
   * same certificate.
   * @returns the certificate, DER
   * @throws the errors of `judgeProofs`; SwarmkeepError `code-used`, `request-used`, `too-few-validators`; HttpError
   *   `quota-exceeded` (429), `overloaded`
   */
  async enrol(
    csr: Uint8Array,
    proofs: EstProof,
    signal: AbortSignal,
    twinEnd?: (index: number) => number | undefined,
  ): Promise<Uint8Array> {
    const { nowSeconds, uses, replication } = this.#options;
    await replication.expectReady();
    const request = { period: CURRENT_PERIOD, k: 0, notBefore: nowSeconds(), csr, ...proofs };
    const tried = new Set<string>();
    let failure: unknown;
    const accept = (order: JudgedRequest, proof: EstProof): void => {
      if (tried.has(kindOf(proof))) throw failure;
      if (order.code !== undefined && isDelivered(uses, order.code, nowSeconds())) throw proofUsed(order);
    };
    for (;;) {
      // Checked here first, so that an invalid request takes no place in the queue and costs the other members nothing.
      const accepted = await this.#judge(request, accept).catch((error: unknown) => Promise.reject(failure ?? error));
      try {
        const certificate = await this.#certify(
          csr,
          { ...accepted, twinEnd: twinEnd?.(accepted.order.serial.index) },
          signal,
        );
        if (!signal.aborted) await recordDelivery(uses, accepted.order, nowSeconds());
        return certificate;
      } catch (error) {
        if (!isSlotConflict(error) && !OF_ONE_PROOF.some((code) => isRefusal(error, code))) throw error;
        tried.add(kindOf(accepted.proof));
        // A client that always sends its first code has to learn why its other proof failed.
        if (failure === undefined || !isRefusal(error, "code-used")) failure = error;
      }
    }
  }

  /**
   * Adds the outcome of a client's request to the registrar's record: a refusal, or that a gateway has forwarded it.
   */
  async recordOutcome(
    way: "est" | "coap",
    csr: Uint8Array,
    proofs: EstProof,
    work: Promise<Uint8Array>,
  ): Promise<Uint8Array> {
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

  #period(index: number): ReturnType<typeof currentPeriod> {
    const { projection, finalised } = this.#options.signingStatus.inOffice();
    return currentPeriod(issuanceLedger(projection, finalised), index);
  }

  async #certify(csr: Uint8Array, accepted: Accepted, signal: AbortSignal): Promise<Uint8Array> {
    const { nowSeconds, queue, devices, replication, inheritance } = this.#options;
    const { fields, serial } = accepted.order;
    const { index } = serial;
    await inheritance.learn(serial);
    const authorisation = this.#authorisation(csr, accepted);
    const repeated = authorisation.repeated();
    const signed = repeated && this.#signed.get(bytesToHex(repeated.message));
    if (signed !== undefined) return signed;
    const lane = authorisation.lane();
    const name = `${lane} ${bytesToHex(hashOfKey(fields.key))}`;
    if (this.#working.has(name)) throw inProgressError();
    // Keeps one device from filling its fleet's part of the queue.
    expectToken(devices.take(`queue ${lane}`), `for device ${index}`);
    const { ends } = this.#period(index);
    this.#working.add(name);
    try {
      const isRepeat = repeated !== undefined;
      const certificate = await queue.run({ index, isRepeat, signal }, () => this.#collect(csr, accepted));
      this.#signed.set(bytesToHex(decodeX509Certificate(certificate, "certificate").tbs), certificate);
      return certificate;
    } catch (error) {
      if (isRefusal(error, "host-names-changed")) await replication.refresh();
      throw withQuotaRetry(error, ends - nowSeconds());
    } finally {
      this.#working.delete(name);
    }
  }

  #authorisation(csr: Uint8Array, { order, proof, forwarded }: Accepted): Authorisation {
    const request = { ...order.serial, notBefore: order.fields.notBefore, csr, ...proof, ...forwarded };
    const { tlsKey } = this.#options.signingStatus.inOffice().signer;
    return authorisationOf(this.#options, order, request, tlsKey);
  }

  /**
   * Returns the number k for a new certificate, which follows that of the certificate being renewed. This member's own
   * records may lack that certificate. Relying on them alone would pick its serial again. The signers would refuse that
   * or, if the start time is the same too, sign the old certificate once more.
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

  async #collect(csr: Uint8Array, accepted: Accepted): Promise<Uint8Array> {
    const { order, proof, forwarded } = accepted;
    const { nowSeconds, issuerEnds, office } = this.#options;
    const signal = AbortSignal.timeout(SIGNING_MILLISECONDS);
    const end = accepted.twinEnd ?? issuerEnds.ofAuthority;
    const outlasts = nowSeconds() + order.fields.expires - order.fields.notBefore > end;
    const issuerEnd = outlasts ? end : undefined;
    const [{ signing }, now, period] = [office(), nowSeconds(), this.#period(order.serial.index).period];
    const own = this.#authorisation(csr, accepted).repeated()?.slot;
    const next = { period, k: this.#nextSerial(order.serial.index, period, proof, now), notBefore: now };
    const wanted: CollectionRequest = {
      kind: FROST_KIND.est,
      slot: next,
      encode: (slot) =>
        encodeEstRequest({
          ...slot,
          csr,
          ...proof,
          ...forwarded,
          issuerEnd: issuerEnds.at(order.serial.index, slot, issuerEnd),
        }),
      repeatable: {
        ownSlot: own,
        messageIfAbstaining: (request) =>
          judgeForwarded(this.#options, decodeEstRequest(request), signing.signer.tlsKey).order.message,
      },
    };
    return collectCertificate(signing, wanted, signal).catch((error: unknown) => {
      throw error === signal.reason ? tooFewToSign(error) : error;
    });
  }

  /** Checks a request. If a name or group is refused, this member looks for a rule or page that it has missed. */
  async #judge(request: EstRequest, accept: (order: JudgedRequest, proof: EstProof) => void): Promise<Accepted> {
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
      const index = isRefusal(error, "name-not-allowed") ? last?.index : deviceInForeignGroup(error);
      if (index === undefined || !(await naming.learn(index))) throw error;
      return judge();
    }
  }

  /** Returns the index of the device whose key has signed a request, also if the device is revoked. */
  signerOf(csr: Uint8Array, proofs: EstProof): number | undefined {
    const requester = estRequesterOf(csr, proofs, rulesOf(this.#options));
    return requester?.isProven === true ? requester.index : undefined;
  }

  /** Returns the name under which a client's requests are limited; see `credentialOf`. */
  nameOf(proofs: EstProof): string | undefined {
    const rules = rulesOf(this.#options);
    return credentialOf(proofs, rules, (code) => isDelivered(this.#options.uses, code, rules.now));
  }
}
