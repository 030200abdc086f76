/**
 * Fills in the terms that a small device leaves to the signers: period, serial, end, names and profile
 * (docs/protocol/small-devices.md, section 6). The result passes the same checks as the request of an agent that has
 * learnt these values.
 */
import { JOIN_METHOD } from "../../base/statements/cose.js";
import { type SwarmkeepError, refused } from "../../base/statements/errors.js";
import { decodeCertificate } from "./certificate.js";
import { isX509Offered } from "./crl.js";
import type { IssuanceTrust } from "./issuance.js";
import { type FleetPolicy, type IssuanceLedger, expectDevice, isOpenPeriod } from "./issuance-rules.js";
import { chosenName } from "./names/common-name.js";
import { type DeviceNaming, namesUntil, ownNamesOf } from "./names/device-names.js";
import { periodAt, spanOf } from "./periods.js";
import { applyProfile } from "./profiles/device-profile.js";
import { PROFILES, profileHash } from "./profiles/profile.js";
import { type IssuanceRequest, REQUEST_KIND } from "./request.js";
import { lacksX509 } from "./uncertified-keys.js";
import { splitNames } from "./x509/x509-leaf.js";

/** The values that the coordinator chooses. */
export interface ChosenTerms {
  /** By default the period of the device's counter while that is open, and otherwise the current one. */
  readonly period?: number | undefined;
  readonly notBefore: number;
}

/**
 * Returns the request with all terms. The device is not authenticated yet, so no error names its names or profile.
 * @param now seconds since 1970
 * @throws SwarmkeepError `renew-directly`, and the errors of `expectDevice`
 */
export function completedRequest(
  request: IssuanceRequest,
  { period: chosen, notBefore }: ChosenTerms,
  trust: IssuanceTrust,
  ledger: IssuanceLedger,
  now: number,
): IssuanceRequest {
  expectRelayable(request);
  const { policy } = expectDevice(ledger, request.index);
  const expires = notBefore + Math.min(request.expires - request.notBefore, policy.maximumLifetime);
  const renewed = request.kind === REQUEST_KIND.renew ? decodeCertificate(request.certificate) : undefined;
  const timed = { ...request, notBefore, expires };
  const named =
    request.x509Names === undefined || lacksX509(renewed, trust, now)
      ? { ...timed, x509Names: undefined }
      : withNames(timed, trust.namingOf?.(request.index));
  const period = chosen ?? periodOf(named, policy, ledger);
  return { ...named, period, k: period === request.period ? request.k : 0 };
}

function expectRelayable(request: IssuanceRequest): void {
  const method = request.kind === REQUEST_KIND.enrol ? request.joinMethod : undefined;
  if (method === JOIN_METHOD.preSharedKey) throw notRelayed("it joins by a pre-shared key");
  if (method === JOIN_METHOD.attestation || request.attestation !== undefined) throw notRelayed("it is attested");
  const { ownNames } = splitNames(request.x509Names ?? []);
  if (ownNames.length > 0 || request.commonName !== undefined || request.profileHash !== undefined)
    throw notRelayed("it has own names, a common name or a profile, which the signers add");
}

function notRelayed(reason: string): SwarmkeepError {
  return refused(
    "renew-directly",
    `this request is not one of a small device: ${reason}`,
    "Use the Node agent, which sends it to each member at /v1/issue.",
  );
}

/** Adds the registrar's names and profile, and ends the certificate with the first grant that these need. */
function withNames(request: IssuanceRequest, naming: DeviceNaming | undefined): IssuanceRequest {
  const { index, notBefore, x509Names = [] } = request;
  const name = chosenName(naming, notBefore);
  const inputs = naming?.profile;
  const applied = inputs && applyProfile(inputs, notBefore);
  const expires = Math.min(request.expires, name?.until ?? Infinity, applied?.until ?? Infinity);
  return {
    ...request,
    expires,
    x509Names: [...x509Names, ...namesUntil(ownNamesOf(index, naming), expires)],
    commonName: name?.commonName,
    profileHash: profileHash(applied?.profile ?? PROFILES.peer),
  };
}

function periodOf(request: IssuanceRequest, policy: FleetPolicy, ledger: IssuanceLedger): number {
  const isListed = request.x509Names !== undefined && isX509Offered(policy, ledger);
  const span = isListed ? spanOf(policy, ledger, request.expires - request.notBefore) : 1;
  // Members see a period begin at different times. Keeping the counter's period saves the device a second first serial.
  return isOpenPeriod(request.period, ledger, span) ? request.period : periodAt(ledger.blockTime, ledger, span);
}
