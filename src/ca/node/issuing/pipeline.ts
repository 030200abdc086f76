/**
 * The steps that every signer takes for a certificate, whether it was requested by the agent, or over EST, ACME or CoAP
 * (docs/internals/certificate-request.md). A protocol only proves who is asking, and judges the request. The result is
 * a `JudgedCertificate`. From there on all protocols run the code in this file, which checks the state of the ledger
 * and the serial, and writes the claim (which marks the serial as used) and the entry in the record of certificates
 * before the signer releases its part of the signature.
 */
import { expectToken } from "../../../base/net/server-errors.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import type { FrostTopicRequest, FrostTopic, FrostTopicAnswer } from "../../../committee/node/published.js";
import { type DeviceSerial, expectDevice } from "../../core/issuance-rules.js";
import { type Forwarder, type Origin, detailNotes, forwarderNote, isEnrolment } from "../../record/notes.js";
import { type CertificateFacts, entryOfFacts } from "../record/certificate-log.js";
import { detailsOf } from "../record/details.js";
import { FORM, type Form } from "./issued-store.js";
import { type IssuingOptions, issuanceLedger } from "./issuing.js";
import { type LateRepeat, assertSignedInTime } from "./late-repeats.js";

/** A certificate whose requester is proven, and which the fleet's policy permits. */
export interface JudgedCertificate {
  readonly serial: DeviceSerial;
  /** The bytes to sign for the compact form, if it is requested. */
  readonly compact?: Uint8Array | undefined;
  /** The TBSCertificate of the X.509 form, if it is requested. */
  readonly x509?: Uint8Array | undefined;
  /** The entry for the registrar's record of certificates. */
  readonly facts: CertificateFacts;
  /** The requester's proof and scope, which the record notes together with the names. */
  readonly origin?: Origin & { readonly scope: string };
  /** Set if the forwarder of an agent's request has chosen terms that the agent did not sign. */
  readonly isSteered?: boolean;
  /** Set if the start time has passed, so that the request is only acceptable as a repeat of an earlier one. */
  readonly lateRepeat?: LateRepeat | undefined;
  /** Set if the requester's proof is good for one certificate only, such as a one-time code. */
  readonly singleUse?: {
    /** Throws if the proof was used for another certificate. */
    assertUnused?(): void;
    /** Marks the proof as used. */
    markUsed(): Promise<unknown> | void;
  };
}

/** An approved certificate, with the messages to sign with the Ed25519 and BLS group keys. */
export type CertificateToSign = JudgedCertificate & Pick<FrostTopicAnswer, "message" | "blsMessage">;

/** Writes a certificate's claim and record to disk. @throws SwarmkeepError `serial-taken`; the errors of `singleUse` */
export type Claim = () => Promise<void>;

/**
 * Checks that this member can sign an approved certificate now. Nothing is written until the returned function is
 * called.
 * @param forwarder omitted if the device itself has asked this member
 * @throws SwarmkeepError `revoked`, `serial-taken`, `counters-pending`, or the refusal of a late repeat
 */
export async function prepareClaim(
  { signingStatus, issued, inheritance, prover, nowSeconds }: IssuingOptions,
  { serial, compact, x509, facts, origin, lateRepeat, singleUse, isSteered = false }: JudgedCertificate,
  forwarder?: Forwarder,
): Promise<Claim> {
  const forms = new Map<Form, Uint8Array>();
  if (compact !== undefined) forms.set(FORM.compact, compact);
  if (x509 !== undefined) forms.set(FORM.x509, x509);

  if (lateRepeat !== undefined) await assertSignedInTime(issued, serial, [...forms.values()], lateRepeat);
  await inheritance.learn(serial);
  // The newest block is used, because the device may have been revoked while its request waited.
  await prover.prove(serial.index, signingStatus.inOffice().finalised);
  for (const [form, message] of forms) issued.expectFree(serial, message, form);

  return async () => {
    // A collector can delay this step. If the device was revoked meanwhile, this member may have denied the serial in
    // its report for a CRL.
    const { projection, finalised } = signingStatus.inOffice();
    if (projection.bitmap.lists(serial.index)) expectDevice(issuanceLedger(projection, finalised), serial.index);
    // A used proof must not consume a serial, and a taken serial must not consume the proof.
    singleUse?.assertUnused?.();
    const mayBeTaken = singleUse !== undefined && issued.nextSerial(serial.index, serial.period) > serial.k;
    const last = x509 === undefined ? FORM.compact : FORM.x509;
    const entry = entryOfFacts(serial.index, facts);
    const notes = origin ? detailNotes(entry, last, detailsOf(origin, x509)) : [];
    // The forwarder of a request with a signed key, serial and times can change nothing, and is not worth a row.
    if (forwarder !== undefined && (facts.way !== "own" || isSteered)) notes.push(forwarderNote(entry, forwarder));
    const claims: Promise<void>[] = [];
    if (origin !== undefined && isEnrolment(origin.proof)) {
      const fleet = Number(projection.batchOf(BigInt(serial.index))?.fleetId ?? 0);
      const isPostponed = serial.index >= inheritance.recordReaches;
      claims.push(issued.reenrolments.check({ entry, fleet, proof: origin.proof }, isPostponed, nowSeconds()));
    }
    for (const [i, [form, message]] of [...forms].entries())
      claims.push(issued.claim(serial, message, form, i === 0 ? facts : undefined, form === last ? notes : []));
    const { termStart = 0 } = inheritance;
    if (facts.notBefore < termStart - CLOCK_SKEW_SECONDS)
      claims.push(issued.certificates.markLate(serial.index, facts, termStart));
    if (mayBeTaken) await Promise.all(claims);
    // The claim of a free serial cannot be refused, so it shares one transaction with the use of the proof.
    await Promise.all([...claims, singleUse?.markUsed()]);
  };
}

/**
 * Prepares this member's part of a certificate that a member collects for its client.
 * @param coordinator the seat of that member, which may be this one. The route has authenticated it.
 * @param lane names the rate limit that applies, if a device has several
 * @throws HttpError 429; the errors of `prepareClaim` and of `singleUse`
 */
export async function prepareSignature(
  options: IssuingOptions,
  certificate: CertificateToSign,
  coordinator: number,
  lane = String(certificate.serial.index),
): Promise<FrostTopicAnswer> {
  const { serial, message, blsMessage, singleUse } = certificate;
  const asker = `device ${serial.index}`;
  singleUse?.assertUnused?.();
  // Each coordinator has its own limit. Otherwise a dishonest one could lock a device out by replaying its request.
  expectToken(options.devices.take(`${lane} through ${coordinator}`), `for ${asker}`);
  const account = options.signingStatus.inOffice().committee.accounts.get(coordinator);
  const forwarder = account === undefined ? undefined : { seat: coordinator, account };
  return { message, blsMessage, asker, claimsLate: true, claim: await prepareClaim(options, certificate, forwarder) };
}

/**
 * Returns the handler with which a member checks and co-signs one protocol's certificates for a coordinator.
 * @param judge proves and judges a request that a coordinator has forwarded
 */
export function certificateTopic(
  options: IssuingOptions,
  judge: (forwarded: FrostTopicRequest) => Promise<CertificateToSign> | CertificateToSign,
): FrostTopic {
  return async (forwarded) => prepareSignature(options, await judge(forwarded), forwarded.seat);
}
