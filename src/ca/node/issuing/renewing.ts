/**
 * An agent's renewal through one member (docs/protocol/certificates.md, section 3.3). That member, the coordinator,
 * forwards the device's signed request to t - 1 others over lasting connections, and each of them judges it. The device
 * has chosen the serial and the times, so the coordinator tries only once: the device resolves conflicts on the "direct
 * route", where it contacts t members itself and sees each answer.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { HttpError } from "../../../base/net/error-body.js";
import { expectToken } from "../../../base/net/server-errors.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { GatherError } from "../../../committee/core/gather.js";
import { FROST_KIND } from "../../../committee/core/member-messages.js";
import type { CalledRoute, FrostSigning } from "../../../committee/node/published.js";
import type { RequestChannel } from "../../core/issuance.js";
import { CA_PATH } from "../../core/paths.js";
import {
  type DeviceSettings,
  type RenewalAnswer,
  encodeRenewalAnswer,
  relayBinding,
} from "../../core/relayed-renewal.js";
import { type IssuanceRequest, REQUEST_KIND, decodeRequest } from "../../core/request.js";
import { type IssueOptions, type JudgedAgentRequest, judgeAgentRequest } from "./agent-requests.js";
import { type RelayedJudge, SIGNING_MILLISECONDS, collectForms, prepareForms } from "./relaying.js";

export interface RenewingOptions extends IssueOptions {
  readonly members: () => FrostSigning;
  /** Returns the settings of the requesting device, as this member knows them. */
  readonly settingsOf: (request: IssuanceRequest) => Promise<DeviceSettings>;
}

export function renewalJudge(options: RenewingOptions): RelayedJudge {
  return async ({ request, seat, tlsKey }) =>
    prepareForms(options, await judgeRenewal(options, request ?? new Uint8Array(), tlsKey), seat);
}

export function renewalRoute(options: RenewingOptions): CalledRoute {
  const { devices, queue } = options;
  return {
    method: "POST",
    path: CA_PATH.renew,
    async handle({ body, signal, countFor }, caller) {
      const signing = options.members();
      const device = caller.kind === "device" ? caller : undefined;
      const judged = await judgeRenewal(options, body, signing.signer.tlsKey, device);
      const { index } = judged.serial;
      // A signer has seen the request and can send it again. Such a replay must not take the turns of the device's
      // fleet, nor use up the limits that the device needs on the direct route.
      const isRepeat = options.issued.hasSigned(index, judged.order.message);
      expectToken(devices.take(`queue ${index}`), `for device ${index}`);
      const answer = await queue.run({ index, isRepeat, signal }, () => coordinate(options, signing, body, judged));
      if (device === undefined && !isRepeat) countFor?.(`device ${index}`);
      failpoint("issuing.before-answer");
      return { body: encodeRenewalAnswer(answer) };
    },
  };
}

/**
 * Validates a renewal request, and checks that the device made it for this coordinator and with current settings.
 * @param coordinatorKey the TLS key of the member that has received the request from the device
 * @param device the device that has authenticated the connection, which only the coordinator knows
 */
async function judgeRenewal(
  options: RenewingOptions,
  encoded: Uint8Array,
  coordinatorKey: Uint8Array,
  device?: RequestChannel["device"],
): Promise<JudgedAgentRequest> {
  const { request } = decodeRequest(encoded);
  // An agent enrols on the direct route, since its own TLS connection may authenticate it.
  if (request.kind !== REQUEST_KIND.renew) throw renewDirectly("the request is an enrolment");
  const settings = await options.settingsOf(request);
  const judged = judgeAgentRequest(options, encoded, {
    binding: request.channelBinding,
    device,
    takesCommonName: true,
    takesProfile: true,
  });
  // The binding is compared after the signature, so that a stranger cannot test guesses of a device's names.
  if (equalBytes(request.channelBinding, relayBinding(nativeSha256(coordinatorKey), settings))) return judged;
  throw renewDirectly("the request was made for another member, or the device's issuer, names or root have changed");
}

/** Collects the signatures of all requested forms. @throws HttpError `renew-directly`; this member's own refusal */
async function coordinate(
  options: RenewingOptions,
  signing: FrostSigning,
  request: Uint8Array,
  judged: JudgedAgentRequest,
): Promise<RenewalAnswer> {
  const own = await prepareForms(options, judged, signing.signer.seat);
  const signal = AbortSignal.timeout(SIGNING_MILLISECONDS);
  try {
    const signed = await collectForms(signing, { kind: FROST_KIND.renewal, request, inOneRound: true }, own, signal);
    return { epoch: signing.committee.epoch, ...signed };
  } catch (error) {
    throw error instanceof GatherError || error === signal.reason
      ? renewDirectly("too few members have signed", error)
      : error;
  }
}

function renewDirectly(reason: string, cause?: unknown): HttpError {
  return new HttpError(`this certificate cannot be requested through one member: ${reason}`, {
    status: 409,
    kind: "refused",
    code: "renew-directly",
    advice: "Request the same certificate from each member at /v1/issue. The agent does that by itself.",
    cause,
  });
}
