/** Decides from ledger state whether a custodian must be replaced. */
import { toHex0x } from "../../base/encoding/hex.js";
import type { Projection } from "../../ledger/projection.js";
import { deviceOfOperator } from "../../base/statements/device-operator.js";

/**
 * Whether a custodian is a jailed validator, or runs on a device that is revoked or no longer attested. Validators are
 * matched by pin, because they prove possession of their TLS key. Gateways' offers carry no such proof and are ignored:
 * any registrar could otherwise get somebody else's custodian replaced.
 * @param gateway the custodian's device index, if the customer named one in the plan
 */
export function isExcluded(
  projection: Pick<Projection, "members" | "bitmap">,
  pin: Uint8Array,
  gateway?: number,
): boolean {
  const { bitmap } = projection;
  const isOut = (device: number | undefined): boolean =>
    device !== undefined && (bitmap.isRevoked(device) || bitmap.isUnattested(device));
  if (isOut(gateway)) return true;
  const member = projection.members().find(({ contact }) => contact?.tlsPin.toLowerCase() === toHex0x(pin));
  return member !== undefined && (member.jailedUntil !== 0n || isOut(deviceOfOperator(member.operator)));
}
