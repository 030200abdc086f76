/** Custodians that the ledger excludes. */
import { toHex0x } from "../../base/encoding/hex.js";
import type { Projection } from "../../base/ledger/projection.js";
import { deviceOfOperator } from "../../base/statements/device-operator.js";

/**
 * Whether a custodian is a validator in jail, or on a device that is revoked or has lost its attestation. Validators prove that they have
 * their TLS key. Registrars add gateways without such a proof, so that offers do not count: any registrar could have another's custodian
 * replaced.
 * @param gateway index of its device, if the customer has named one in the plan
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
