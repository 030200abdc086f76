/**
 * The coordinator of a small device's join or renewal (docs/protocol/small-devices.md). The device cannot ask the
 * signers itself, so this member resolves conflicts: it answers with a new certificate, with the earlier one that has the
 * serial, or with its signed statement that neither can be had.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { CryptoError } from "../../../base/crypto/errors.js";
import { type PartialSignature, combinePartials, verifyPartial } from "../../../base/crypto/threshold-bls.js";
import { HttpError } from "../../../base/net/error-body.js";
import { expectToken } from "../../../base/net/server-errors.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import { CLOCK_SKEW_SECONDS, COSE_ALG } from "../../../base/statements/cose.js";
import { GatherError } from "../../../committee/core/gather.js";
import { FROST_KIND } from "../../../committee/core/member-messages.js";
import type { CalledRoute, FrostSigning } from "../../../committee/node/published.js";
import { encodeCertificate } from "../../core/certificate.js";
import { expectDevice } from "../../core/issuance-rules.js";
import { CA_PATH } from "../../core/paths.js";
import { decodeRequest } from "../../core/request.js";
import {
  type FinishedAnswer,
  encodeFinishedAnswer,
  encodeForwardedRequest,
  spentSerialToSign,
} from "../../core/small-device.js";
import { signedBySwarm } from "../../core/x509/x509-authority.js";
import { unlessRefused } from "../record/requesters.js";
import { type JudgedAgentRequest, judgingState, laneOf, noteRefusal } from "./agent-requests.js";
import { isRefusal, isUntimely, refusalsIn, reliableError } from "./collecting.js";
import { withPatience } from "./impatient-peers.js";
import { SIGNING_MILLISECONDS, collectForms } from "./relaying.js";
import {
  type SmallDeviceOptions,
  type SmallDeviceRequest,
  digestOfForms,
  judgeSmallDevice,
  prepareSmallDevice,
  smallDeviceChannel,
} from "./small-device-signer.js";
import { tooFewToSign } from "./too-few.js";

interface Certificates extends Pick<FinishedAnswer, "compact" | "x509"> {
  readonly notBefore: number;
  /** See `digestOfForms`. */
  readonly digest: Uint8Array;
}

/**
 * The part of a certificate's lifetime for which a conflict that this member cannot verify has to last, before it calls the
 * serial spent. So lies cost no serial unless the device is kept from all honest quorums for that long. A device
 * renews with a third left, which leaves time for the next serial.
 */
const PATIENCE = 1 / 12;
/** The limit of that time, so that a join is not held up until its token has expired. */
const PATIENCE_SECONDS = 2 * 3_600;
/** How long one member can hold up a request. It leaves time to try a repeat within `SIGNING_MILLISECONDS`. */
const SIGNER_MILLISECONDS = 4_000;
/** How long a request waits for its turn. With `SIGNING_MILLISECONDS`, the answer comes within the device's 15 s. */
const QUEUE_MILLISECONDS = 4_500;
/** Limit for the devices with such a conflict. */
const CONFLICTS = 16_384;
/** Limit for the certificates that are kept for devices that have stopped waiting. Each has at most 4.4 kB. */
const UNDELIVERED = 512;

/** One request in progress. */
interface Collection {
  readonly options: SmallDeviceOptions;
  readonly signing: FrostSigning;
  readonly body: Uint8Array;
  readonly request: SmallDeviceRequest;
  /** For each device, the serial that last had a conflict, and since when, in seconds since 1970. */
  readonly conflicts: BoundedMap<number, { readonly serial: string; readonly since: number }>;
}

export function smallDeviceRoute(options: SmallDeviceOptions): CalledRoute {
  const { issued, devices, queue } = options;
  const conflicts: Collection["conflicts"] = new BoundedMap(CONFLICTS);
  const undelivered = new BoundedMap<number, Certificates>(UNDELIVERED);
  return {
    method: "POST",
    path: CA_PATH.certificate,
    async handle({ body, signal, countFor }) {
      const signing = withPatience(options.members(), SIGNER_MILLISECONDS);
      const channel = smallDeviceChannel(signing.signer.tlsKey);
      try {
        const request = await judgeSmallDevice(options, body, channel);
        const { index, period, k } = request.fresh.serial;
        // Anybody on the wire can send the request again. Such a replay must not take the turns of the device's fleet.
        const isRepeat = issued.nextSerial(index, period) > k;
        expectToken(devices.take(`queue ${laneOf(request.fresh.order)}`), `for device ${index}`);
        const collection = { options, signing, body, request, conflicts };
        const terms = { longestWait: QUEUE_MILLISECONDS, servers: signing.peers.seats.length + 1 };
        const signed =
          (await ifRequested(collection, undelivered.get(index))) ??
          (await queue.run({ index, isRepeat, signal, ...terms }, () => coordinate(collection)));
        if (signal.aborted) undelivered.set(index, signed);
        else undelivered.delete(index);
        conflicts.delete(index);
        if (!isRepeat) countFor?.(`device ${index}`);
        failpoint("issuing.before-answer");
        const { issuer, rootSequence = null } = request.settings;
        const hints = { epoch: signing.committee.epoch, issuer, rootSequence };
        return { body: encodeFinishedAnswer({ period, k, compact: signed.compact, x509: signed.x509, ...hints }) };
      } catch (error) {
        // An old request may be a replay, so it does not prove that the device has asked. No request has an empty binding.
        const binding = isCurrent(body, options.nowSeconds()) ? channel.binding : new Uint8Array();
        noteRefusal(options, error, body, { ...channel, binding });
        throw error;
      }
    },
  };
}

function isCurrent(request: Uint8Array, now: number): boolean {
  const notBefore = unlessRefused(() => decodeRequest(request))?.request.notBefore ?? 0;
  return Math.abs(now - notBefore) <= CLOCK_SKEW_SECONDS;
}

/** Returns certificates that were finished too late, if this member would sign them again for the request. */
async function ifRequested(
  { options, signing, request }: Collection,
  late: Certificates | undefined,
): Promise<Certificates | undefined> {
  if (late === undefined) return undefined;
  const { fresh, earlier } = request;
  const judged = late.notBefore === fresh.facts.notBefore ? fresh : unlessRefused(() => earlier(late.notBefore));
  if (judged === undefined || !equalBytes(digestOfForms(judged.order), late.digest)) return undefined;
  await prepareSmallDevice(options, request, judged, signing.signer.seat);
  return late;
}

/** @throws HttpError `serial-spent`, `too-few-validators`; the refusal of this member, or of f + 1 others */
async function coordinate(collection: Collection): Promise<Certificates> {
  const { options, signing, request } = collection;
  const signal = AbortSignal.timeout(SIGNING_MILLISECONDS);
  try {
    return await newOrEarlier(collection, signal);
  } catch (error) {
    if (error === signal.reason) throw tooFewToSign(error);
    const codes = error instanceof GatherError ? refusalsIn(error).map(({ code }) => code) : [];
    if (codes.includes("host-names-changed")) options.learnNames(request.fresh.serial.index).catch(() => undefined);
    throw reliableError(error, signing.committee.quorum.f);
  }
}

async function newOrEarlier(collection: Collection, signal: AbortSignal): Promise<Certificates> {
  const { f } = collection.signing.committee.quorum;
  const { fresh, earlier } = collection.request;
  const isTaken = (error: unknown): boolean => isRefusal(error, "serial-taken");
  let conflict: unknown;
  try {
    return await finish(collection, fresh, signal);
  } catch (error) {
    // This member's own claim is for a certificate that it cannot repeat.
    if (isRefusal(error, "serial-taken") && error.details["notBefore"] === undefined) throw serialSpent(collection);
    if (!isBlocked(error, isTaken, f)) throw error;
    conflict = error;
  }
  // Each signer names at most one start time. A false one is refused, since too few members have signed it.
  for (const start of new Set(refusalsIn(conflict).map(({ details }) => details["notBefore"]))) {
    const repeat = Number.isSafeInteger(start) ? unlessRefused(() => earlier(start as number)) : undefined;
    try {
      if (repeat !== undefined) return await finish(collection, repeat, signal);
    } catch (error) {
      // Several dishonest signers can stall one after another, until the time is over.
      if (error === signal.reason) break;
      if (!isBlocked(error, (one) => isTaken(one) || isUntimely(one), f)) throw error;
    }
  }
  throw hasLasted(collection) ? serialSpent(collection) : tooFewToSign(conflict);
}

/** Notes a conflict about the request's serial, and returns whether this member's patience with it is over. */
function hasLasted({ options, body, request, conflicts }: Collection): boolean {
  const { index, serial: bytes } = request.fresh.order.fields;
  // Skipping the last serial of the quota would gain nothing, and the conflict may be a lie.
  if (request.fresh.serial.k + 1 >= expectDevice(judgingState(options).ledger, index).policy.quota) return false;
  // The requested lifetime counts, since a grant can shorten the certificate to minutes.
  const { notBefore, expires } = decodeRequest(body).request;
  const patience = Math.min(PATIENCE * (expires - notBefore), PATIENCE_SECONDS);
  const [serial, now, known] = [bytesToHex(bytes), options.nowSeconds(), conflicts.get(index)];
  if (known?.serial === serial) return now - known.since >= patience;
  conflicts.set(index, { serial, since: now });
  return false;
}

/**
 * Returns whether conflicts keep a certificate from being signed. Up to f other failures are ignored, since dishonest
 * members could cause them for ever. More of them are an outage, after which the serial may still serve.
 */
function isBlocked(error: unknown, isConflict: (error: unknown) => boolean, f: number): boolean {
  if (!(error instanceof GatherError)) return isConflict(error);
  const others = error.failures.filter((failure) => !isConflict(failure.error));
  return others.length <= f && others.length < error.failures.length;
}

/** Collects the signatures, and assembles the certificates. @throws the errors of `collectForms` and `prepareSmallDevice` */
async function finish(
  { options, signing, body, request }: Collection,
  judged: JudgedAgentRequest,
  signal: AbortSignal,
): Promise<Certificates> {
  const { bls } = options;
  const { order } = judged;
  const { algorithm, payload, message, x509, serial, fields } = order;
  const own = await prepareSmallDevice(options, request, judged, signing.signer.seat);
  const terms = { period: serial.period, notBefore: fields.notBefore, digest: digestOfForms(order) };
  const relayed = {
    kind: FROST_KIND.smallDevice,
    request: encodeForwardedRequest({ request: body, ...terms }),
    // In one round, a request that the wire delays to its last second could use the serial at only some signers.
    inOneRound: false,
    checkPartial(partial: PartialSignature): void {
      if (verifyPartial(bls, signing.committee.blsKey, message, partial)) return;
      throw new CryptoError("proof", `the partial signature of seat ${partial.seat} is invalid`, [partial.seat]);
    },
  };
  const { signatures, partials } = await collectForms(signing, relayed, own, signal);
  const signature = algorithm === COSE_ALG.bls ? combinePartials(partials, bls) : (signatures[0] as Uint8Array);
  return {
    notBefore: terms.notBefore,
    digest: terms.digest,
    compact: encodeCertificate(algorithm, payload, signature),
    x509: x509 === undefined ? null : signedBySwarm(x509, signatures.at(-1) as Uint8Array),
  };
}

function serialSpent({ options, signing, body, request }: Collection): HttpError {
  const { index, period, k } = request.fresh.serial;
  const signature = signing.signer.barePartial(spentSerialToSign(options.context.separators.anchor, body, period));
  return new HttpError(`number ${k} of device ${index} in period ${period} is used, and not for this request`, {
    status: 409,
    kind: "refused",
    code: "serial-spent",
    advice: "Ask the next member. A device takes the next number by itself once f + 1 members have signed this answer.",
    details: { period, signature },
  });
}
