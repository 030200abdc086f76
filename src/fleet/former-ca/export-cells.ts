/** Cells that only a CA's export has: certificates with any key, the placeholders of denied requests, and serials. */
import { objectsOfFile } from "../../base/encoding/files/certificate-file.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { bytesIn, looksLikeKey } from "../inventory/key-cell.js";
import type { Row } from "../inventory/list-source.js";
import { type FormerCertificate, decodeFormerCertificate } from "./certificate.js";

const PLACEHOLDER = /^(|-|empty|null|none|n\/a|\\N)$/i;

/** Returns undefined if the cell is damaged or ambiguous, or has a secret. Such a cell stops the import. */
export function contentOf(
  cell = "",
): { readonly certificate?: FormerCertificate; readonly crl?: Uint8Array } | undefined {
  if (PLACEHOLDER.test(cell)) return {};
  const isBare = looksLikeKey(cell) && !cell.startsWith("-----");
  try {
    const objects = objectsOfFile(isBare ? bytesIn(cell) : cell.replace(/\\[rn]/g, "\n"));
    if (objects.length === 0) return undefined;
    if (objects.length === 1 && objects[0]?.kind === "CRL") return { crl: objects[0].der };
    if (objects.every(({ kind }) => kind === "certificate request" || kind === "public key")) return {};
    if (objects.some(({ kind }) => kind !== "certificate")) return undefined;
    const chain = objects.map(({ der }) => decodeFormerCertificate(der));
    const [certificate, other] = chain.filter(({ x509 }) => chain.length === 1 || !x509.ca);
    return certificate && !other ? { certificate } : undefined;
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}

/** Whether a column has the serials of most certificates in another one, in hexadecimal or decimal digits. */
export function hasCertificateSerials(rows: readonly Row[], column: number, keyColumn: number): boolean {
  const matches = rows.flatMap(({ cells }) => {
    const serial = contentOf(cells[keyColumn])?.certificate?.serial;
    if (serial === undefined || !cells[column]) return [];
    const digits = cells[column]
      .toLowerCase()
      .replace(/[^\p{L}\p{N}]/gu, "")
      .replace(/^(0x)?0*(?=.)/, "");
    return [[10, 16].some((radix) => serial.toString(radix).replace("-", "") === digits)];
  });
  return 2 * matches.filter(Boolean).length > matches.length;
}
