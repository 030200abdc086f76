/** A member's checks of a small device's request, as coordinator or as signer (docs/protocol/small-devices.md, section 6). */
import { bytesToHex, concatBytes } from "@noble/hashes/utils.js";

import type { Bls } from "../../../base/crypto/bls.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { when } from "../../../base/statements/time.js";
import type { FrostSigning } from "../../../committee/node/published.js";
import { deviceInForeignGroup } from "../../core/foreign-groups.js";
import { type ApprovedRequest, type RequestChannel, judgeDecodedRequest } from "../../core/issuance.js";
import type { DeviceSettings } from "../../core/relayed-renewal.js";
import { REQUEST_KIND, decodeRequest } from "../../core/request.js";
import { decodeForwardedRequest, smallDeviceBinding } from "../../core/small-device.js";
import { type ChosenTerms, completedRequest } from "../../core/small-device-terms.js";
import { certificateOf } from "../../record/entries.js";
import { fingerprintOf } from "../record/certificate-log.js";
import { unlessRefused } from "../record/requesters.js";
import { type JudgedAgentRequest, expectCodeOpen, judgedOf, judgingState } from "./agent-requests.js";
import { isRefusal } from "./collecting.js";
import { withPatience } from "./impatient-peers.js";
import { recordPending } from "./inheritance.js";
import { FORM } from "./issued-store.js";
import { type PreparedForms, type RelayedJudge, prepareForms } from "./relaying.js";
import type { RenewingOptions } from "./renewing.js";

/** How long a signer waits for the members that confirm a repeat. It has to answer within the coordinator's patience. */
const WITNESS_MILLISECONDS = 1_500;

export interface SmallDeviceOptions extends RenewingOptions {
  readonly bls: Bls;
  /** Fetches the registrar's newer rules and pages for a device from the other members. */
  readonly learnNames: (index: number) => Promise<unknown>;
}

/** @param coordinatorKey the TLS key of the member that has received the request from the device */
export function smallDeviceChannel(coordinatorKey: Uint8Array): RequestChannel {
  const binding = smallDeviceBinding(nativeSha256(coordinatorKey));
  return { binding, device: undefined, takesCommonName: true, takesProfile: true };
}

export interface SmallDeviceRequest {
  /** The certificate that begins at the request's own start time. */
  readonly fresh: JudgedAgentRequest;
  readonly settings: DeviceSettings;
  /**
   * Returns the certificate with the same serial and another start time, which is only signed as a repeat.
   * @throws SwarmkeepError if the device could not use it
   */
  readonly earlier: (notBefore: number) => JudgedAgentRequest;
}

/**
 * Verifies a request, whose own start time has to be current.
 * @throws the errors of `completedRequest`, `judgeDecodedRequest` and `expectCodeOpen`
 */
export async function judgeSmallDevice(
  options: SmallDeviceOptions,
  encoded: Uint8Array,
  channel: RequestChannel,
  period?: number,
): Promise<SmallDeviceRequest> {
  const signed = decodeRequest(encoded);
  const { request } = signed;
  const { replication, checks } = options;
  const members = (): FrostSigning => withPatience(options.members(), WITNESS_MILLISECONDS);
  // A new member may not have read the codes of the previous committee yet.
  if (request.kind === REQUEST_KIND.enrol && request.ticket !== undefined) await replication.expectReady();
  const settings = await options.settingsOf(request);

  function judge(chosen: ChosenTerms, isLateRepeat: boolean): JudgedAgentRequest {
    const { trust, ledger, now, memory } = judgingState(options);
    const completed = { ...signed, request: completedRequest(request, chosen, trust, ledger, now) };
    const order = judgeDecodedRequest(completed, trust, { ...ledger, isLateRepeat }, channel, now, checks, memory);
    const judged = { ...judgedOf(order, channel), isSteered: true };
    if (!isLateRepeat) return judged;
    const lateness = notRepeated(chosen.notBefore);
    if (!isNews(order)) throw lateness;
    return { ...judged, lateRepeat: { lateness, ledger, members } };
  }

  const judgeFresh = async (): Promise<JudgedAgentRequest> => judge({ period, notBefore: request.notBefore }, false);
  const fresh = await judgeFresh().catch(async (error: unknown) => {
    if (deviceInForeignGroup(error) === undefined) throw error;
    await options.learnNames(request.index);
    return judgeFresh();
  });
  await expectCodeOpen(options, fresh.order);
  return { fresh, settings, earlier: (notBefore) => judge({ period: fresh.serial.period, notBefore }, true) };
}

/** Returns whether the device would take a certificate: a later one than it has, or the same, for its X.509 form. */
function isNews({ fields, renewed }: ApprovedRequest): boolean {
  return renewed === undefined || fields.notBefore > renewed.notBefore || equalBytes(fields.serial, renewed.serial);
}

function notRepeated(notBefore: number): SwarmkeepError {
  return refused(
    "clock-skew",
    `no certificate that begins at ${when(notBefore)} can be repeated for this request`,
    "Forward the request with its own start time.",
  );
}

/**
 * Prepares this member's part. The claim also spends the device's code.
 * @param judged the request's fresh certificate, or an earlier one
 * @throws the errors of `prepareForms` and of the code. `serial-taken` has the detail `notBefore` if this member could
 *   repeat the certificate that has the serial
 */
export async function prepareSmallDevice(
  options: SmallDeviceOptions,
  request: SmallDeviceRequest,
  judged: JudgedAgentRequest,
  coordinator: number,
): Promise<PreparedForms> {
  const { inheritance, codes } = options;
  const { serial, code, fields } = judged.order;
  await inheritance.learn(serial);
  // More than f members have reported an inherited claim, so an honest one has checked its start time.
  const lateRepeat = judged.lateRepeat && !isClaimed(options, judged) ? judged.lateRepeat : undefined;
  const explain = (error: unknown): never => {
    throw isRefusal(error, "serial-taken") ? withEarlierStart(options, request, error) : error;
  };
  const prepared = await prepareForms(options, { ...judged, lateRepeat }, coordinator).catch(explain);
  expectOneSerial(options, judged);
  return {
    ...prepared,
    async claim() {
      if (code !== undefined) await codes?.spend(code, fields);
      expectOneSerial(options, judged);
      await prepared.claim?.().catch(explain);
    },
  };
}

/** Keeps a coordinator from having one request signed in two periods. @throws SwarmkeepError `clock-skew` */
function expectOneSerial(options: SmallDeviceOptions, judged: JudgedAgentRequest): void {
  const { index, serial, key, notBefore } = judged.order.fields;
  const recorded = options.issued.certificates.ofDevice(index).map(certificateOf);
  const same = recorded.filter((one) => one.notBefore === notBefore && one.key === fingerprintOf(key));
  if (same.every((one) => one.serial === bytesToHex(serial)) || isClaimed(options, judged)) return;
  throw refused(
    "clock-skew",
    `device ${index} has another certificate that begins at ${when(notBefore)}`,
    "Ask again with a later start time.",
  );
}

function isClaimed({ issued }: SmallDeviceOptions, { serial, order: { message, x509 } }: JudgedAgentRequest): boolean {
  return issued.hasClaim(serial, message, FORM.compact) && (x509 === undefined || issued.hasClaim(serial, x509));
}

/** Adds the start time with which the request yields the certificate that has taken its serial, if there is one. */
function withEarlierStart(
  options: SmallDeviceOptions,
  { fresh, earlier }: SmallDeviceRequest,
  taken: SwarmkeepError,
): SwarmkeepError {
  const { index, serial } = fresh.order.fields;
  const recorded = options.issued.certificates.ofDevice(index).map(certificateOf);
  const rivals = recorded.filter((one) => one.serial === bytesToHex(serial));
  // A handover copies the claims first. Until the certificates follow, the serial would wrongly seem to be spent.
  if (rivals.length === 0 && index >= options.inheritance.recordReaches) return recordPending(index);
  const repeats = rivals.flatMap(({ notBefore }) => unlessRefused(() => earlier(notBefore)) ?? []);
  const notBefore = repeats.find((one) => isClaimed(options, one))?.facts.notBefore;
  const { message, kind, code, advice, details } = taken;
  return new SwarmkeepError(message, { kind, code, advice, details: { ...details, notBefore } });
}

export function digestOfForms({ message, x509 }: ApprovedRequest): Uint8Array {
  return nativeSha256(concatBytes(message, x509 ?? new Uint8Array()));
}

export function smallDeviceJudge(options: SmallDeviceOptions): RelayedJudge {
  return async ({ request: encoded, seat, tlsKey }) => {
    const { request: body, period, notBefore, digest } = decodeForwardedRequest(encoded ?? new Uint8Array());
    const request = await judgeSmallDevice(options, body, smallDeviceChannel(tlsKey), period);
    const judged = notBefore === request.fresh.facts.notBefore ? request.fresh : request.earlier(notBefore);
    if (equalBytes(digest, digestOfForms(judged.order))) return prepareSmallDevice(options, request, judged, seat);
    const { index } = judged.serial;
    // Either member may have missed a page, so fetch updates in the background.
    options.learnNames(index).catch(() => undefined);
    throw new SwarmkeepError(
      `this member has other names or another profile for device ${index} than the coordinator`,
      {
        kind: "network",
        code: "host-names-changed",
        advice: "Try again in a few seconds.",
      },
    );
  };
}
