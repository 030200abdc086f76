/** Dates the renewals of the root, for certificates that outlast it: members without `issuer-end` sign such certificates. */
import { fromHex0x } from "../../base/encoding/hex.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { ifValid } from "../../ca/client/roots/ledger-roots.js";
import type { FleetLedger } from "./fleet-ledger.js";

/**
 * Returns until when devices got a cross-certificate that ends with an earlier root: Infinity if they still do, and
 * undefined if a snapshot has replaced the event.
 */
export async function rootServedUntil(ledger: FleetLedger, notAfter: number): Promise<number | undefined> {
  const longer = [...ledger.projection.certifications.values()].flat().find((one) => endOf(one) > notAfter);
  return longer === undefined ? Infinity : ledger.certifiedAt(longer);
}

function endOf(certificate: string): number {
  return ifValid(() => decodeX509Certificate(fromHex0x(certificate), "crossCertificate").notAfter) ?? 0;
}
