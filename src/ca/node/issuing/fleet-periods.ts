/** The periods of certificates according to the finalised ledger. */
import type { Projection } from "../../../ledger/projection.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import type { DeviceSerial } from "../../core/issuance-rules.js";
import { type CrlTimes, periodAt, tiersOf } from "../../core/periods.js";
import { hasSecondListFormat } from "../../core/x509/list-format.js";

export function crlTimesOf({ genesis, certifications }: Projection): CrlTimes {
  return {
    certificatePeriodSeconds: Number(genesis?.parameters.certificatePeriodSeconds ?? 1n),
    headLifetimeSeconds: Number(genesis?.parameters.headLifetimeSeconds ?? 0n),
    secondListFormat: hasSecondListFormat(certifications),
  };
}

/** Returns whether `period` is one of the long certificate periods of the device's fleet, and is current at `time`. */
export function isBegunLongPeriod(
  projection: Projection,
  { index, period }: Omit<DeviceSerial, "k">,
  time: number,
): boolean {
  const times = crlTimesOf(projection);
  if (times.secondListFormat !== true) return false;
  const policy = projection.fleets.get(projection.batchOf(BigInt(index))?.fleetId ?? 0n)?.policy;
  if (policy === undefined) return false;
  const tiers = tiersOf({ maximumLifetime: Number(policy.maximumLifetime), quota: Number(policy.quota) }, times);
  return tiers.some(({ span }) => span > 1 && period === periodAt(time + CLOCK_SKEW_SECONDS, times, span));
}
