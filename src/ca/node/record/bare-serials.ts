/** Versions before 0.3.0 stored only the serial and a digest of each certificate. Such a serial is called bare. */
import { certificateSerial } from "../../core/certificate.js";
import type { DeviceSerial } from "../../core/issuance-rules.js";
import { type CertificateEntry, certificateEntry, digits, hexOf, serialOf } from "../../record/entries.js";
import type { CertificateLog } from "./certificate-log.js";

const NO_KEY = digits(0, 32);

export const isBare = ({ key }: CertificateEntry): boolean => key === NO_KEY;

/** Adds serials of one device to the record of certificates, with the way `unknown`, unless they are listed. */
export function addBareSerials(
  certificates: CertificateLog,
  serials: readonly DeviceSerial[],
  meshId: Uint8Array,
  periodSeconds: number,
): void {
  const listed = new Set(serials[0] && certificates.ofDevice(serials[0].index).map(serialOf));
  const entries = serials.flatMap(({ index, period, k }) => {
    const serial = hexOf(certificateSerial({ meshId, index, period, k }));
    const times = { notBefore: period * periodSeconds, expires: (period + 1) * periodSeconds };
    return listed.has(serial) ? [] : certificateEntry({ index, ...times, serial, key: NO_KEY, way: "unknown" });
  });
  certificates.add(entries);
}
