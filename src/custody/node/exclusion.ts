/** Decides from ledger state whether a custodian must be replaced, or passed over on standby. */
import { toHex0x } from "../../base/encoding/hex.js";
import type { Projection } from "../../ledger/projection.js";
import { deviceOfOperator } from "../../base/statements/device-operator.js";
import type { Exclusion } from "../core/exclusion.js";
import type { Target } from "../core/mandate.js";

/**
 * Returns why the ledger excludes a custodian: the state of the device that the plan names for it, or of its validator.
 * Validators are matched by pin, because they prove possession of their TLS key. Gateways' offers carry no such proof
 * and are ignored: any registrar could otherwise get somebody else's custodian replaced.
 */
export function exclusionOf(
  projection: Pick<Projection, "members" | "bitmap">,
  { pin, device }: Pick<Target, "pin" | "device">,
): Exclusion | undefined {
  const { bitmap } = projection;
  const member = projection.members().find(({ contact }) => contact?.tlsPin.toLowerCase() === toHex0x(pin));
  const devices = [device, member && deviceOfOperator(member.operator)].filter((index) => index !== undefined);
  if (devices.some((index) => bitmap.isRevoked(index))) return "revoked";
  if (devices.some((index) => bitmap.isUnattested(index))) return "unattested";
  if (member !== undefined && member.jailedUntil !== 0n) return "jailed";
  // A registrar's hold comes last, since it alone causes no replacement.
  return devices.some((index) => bitmap.isBarred(index)) ? "held" : undefined;
}
