/**
 * Judges by their content whether the values of a column are public keys. Identifiers and hashes often have 32 bytes,
 * and one in 16 of them is a valid Ed25519 key by chance, so a single valid value proves nothing.
 */
import { KEY_TYPE } from "../../base/statements/cose.js";
import { bytesIn, isP256X, keyIn, looksLikeKey } from "./key-cell.js";

/** Number of values that are parsed. */
const SAMPLE = 32;
/** Random values are this many Ed25519 keys with a probability of 2^-12. */
const ENOUGH_POINTS = 3;
/** Half of all random values are the x of a point of P-256. */
const ENOUGH_X = 12;
/** Lengths of P-256 points in bytes. */
const POINT_LENGTHS = [33, 64, 65];

/**
 * `keys`: at least half of the values that have the form of a key are keys. `few keys`: the same, but possibly by
 * chance. `unusable keys`: the values are meant as keys, but damaged or of a type that a manifest cannot hold.
 */
export type KeyEvidence = "keys" | "few keys" | "unusable keys" | "none";

export function keyEvidenceOf(cells: readonly string[]): KeyEvidence {
  const shaped = cells.filter(looksLikeKey).slice(0, SAMPLE);
  const keys = shaped.flatMap((cell) => keyIn(cell) ?? []);
  if (keys.some(({ form }) => form !== "point")) return "keys";
  if (keys.length > 0 && 2 * keys.length >= shaped.length) {
    return keys.length >= ENOUGH_POINTS || keys.some(({ key }) => key.type === KEY_TYPE.p256) ? "keys" : "few keys";
  }
  const values = shaped.map(bytesIn);
  const isUnusable =
    shaped.some(isKeyObject) ||
    2 * values.filter(({ length }) => POINT_LENGTHS.includes(length)).length > values.length ||
    (values.length >= ENOUGH_X && values.every(isP256X));
  return isUnusable ? "unusable keys" : "none";
}

/** Whether a cell has PEM, or a DER sequence of more than 127 bytes, such as a certificate. No identifier looks so. */
export function isKeyObject(cell: string): boolean {
  if (!looksLikeKey(cell)) return false;
  if (cell.startsWith("-----BEGIN ")) return true;
  const bytes = bytesIn(cell);
  return bytes.length > 127 && bytes[0] === 0x30 && (bytes[1] === 0x81 || bytes[1] === 0x82);
}
