/**
 * Determines whose request was refused. Issuance checks cheap conditions such as revocation before the signature, so a
 * refused request may come from anyone who merely names the device. This file therefore authenticates the sender
 * separately.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { SignatureChecks } from "../../../base/encoding/signatures.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { IssuanceTrust, RequestChannel } from "../../core/issuance.js";
import { type IssuanceLedger, expectRegistered } from "../../core/issuance-rules.js";
import { checkRequest } from "../../core/request-check.js";
import { REQUEST_KIND, decodeRequest } from "../../core/request.js";
import type { Requester } from "./refusal-log.js";

/** Returns undefined if `work` refuses. */
export function unlessRefused<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (error instanceof SwarmkeepError) return undefined;
    throw error;
  }
}

export function claimedDevice(ledger: IssuanceLedger, index: number | undefined): Requester | undefined {
  const device = index === undefined ? undefined : ledger.deviceAt(index);
  return device && { index: index as number, isProven: false, fleetId: device.fleetId };
}

/**
 * Identifies the device behind an agent's request. The device is proven if it authenticated the TLS channel, or signed
 * the request for that channel.
 */
export function requesterOf(
  encoded: Uint8Array,
  channel: RequestChannel,
  { trust, ledger, checks }: { trust: IssuanceTrust; ledger: IssuanceLedger; checks: SignatureChecks },
): Requester | undefined {
  const signed = unlessRefused(() => decodeRequest(encoded));
  const device = signed && ledger.deviceAt(signed.request.index);
  if (signed === undefined || device === undefined) return undefined;
  const { request } = signed;
  const isSigned = (): boolean => {
    if (!equalBytes(request.channelBinding, channel.binding)) return false;
    if (request.kind === REQUEST_KIND.enrol) expectRegistered(request.enrolment, device);
    checkRequest(signed, trust, checks, undefined, "unknown");
    return true;
  };
  const { index } = request;
  return channel.device?.index === index || unlessRefused(isSigned)
    ? { index, isProven: true }
    : claimedDevice(ledger, index);
}
