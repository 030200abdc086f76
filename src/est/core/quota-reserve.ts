/**
 * The last serials of a device's quota, which only a fresh proof can use (docs/protocol/est.md, "Fresh proofs"). The
 * rule needs no record, so it also holds after a handover, and against a member that sends each signer another slot.
 */
import { refused } from "../../base/statements/errors.js";
import type { IssuanceContext } from "../../ca/core/issuance-rules.js";
import { type Lifetimes, spanOf } from "../../ca/core/periods.js";

/**
 * Returns the number of reserved serials: as many as a device needs for the rest of the period if it renews after two
 * thirds of the lifetime, and at most half of the quota.
 * @param length of the period, in seconds
 * @param remaining seconds until the period ends
 */
export function reservedSerials({ quota, maximumLifetime }: Lifetimes, length: number, remaining: number): number {
  const rest = Math.max(1, remaining);
  const reserved = Math.min(Math.floor(quota / 2), Math.ceil((3 * rest) / (2 * maximumLifetime)));
  // Some clients never have a fresh proof. If renewals at half of the lifetime need the whole quota, the reserve is
  // released at an even rate.
  const isTight = ((quota - 1) * maximumLifetime) / 2 < length;
  return isTight ? Math.min(reserved, Math.ceil((rest * quota) / length) - 1) : reserved;
}

/**
 * Checks that a request's serial is outside the reserve, or that its proof is fresh.
 * @throws SwarmkeepError `quota-exceeded`
 */
export function checkReserve({ request, device: { policy }, ledger }: IssuanceContext, isFresh: () => boolean): void {
  const [{ index, period, k, notBefore }, { quota }, seconds] = [request, policy, ledger.certificatePeriodSeconds];
  const reserved = reservedSerials(policy, spanOf(policy, ledger) * seconds, (period + 1) * seconds - notBefore);
  if (k < quota - reserved || isFresh()) return;
  throw refused(
    "quota-exceeded",
    `the last ${reserved} of the ${quota} certificates of device ${index} in this period need a proof that cannot be replayed`,
    "Present the current certificate in the TLS handshake, send a new one-time code, or request a new key with the attribute `renewal`.",
    { quota, k },
  );
}
