/** Custodians that the ledger excludes. */
import { hexlify } from "ethers";

import type { Projection } from "../../ledger/projection.js";
import { deviceOfOperator } from "../../statements/device-operator.js";

/**
 * Whether a custodian is a validator in jail, or on a device that is revoked or has lost its attestation. Only validators count, since they
 * prove that they have their TLS key. Registrars add gateways without such a proof: if those counted, any registrar could have
 * another's custodian replaced.
 */
export function isExcluded(projection: Pick<Projection, "members" | "bitmap">, pin: Uint8Array): boolean {
  const member = projection.members().find(({ contact }) => contact?.tlsPin.toLowerCase() === hexlify(pin));
  if (member === undefined) return false;
  const device = deviceOfOperator(member.operator);
  if (member.jailedUntil !== 0n) return true;
  return device !== undefined && (projection.bitmap.isRevoked(device) || projection.bitmap.isUnattested(device));
}
