/** Reads a list that is DER, wrapped base64 or one large PKCS#7 as rows of one cell. Unlike PEM, it is read as a whole. */
import { beginsWithDer, objectsOfFile } from "../../base/encoding/files/certificate-file.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { decodeText } from "../../base/statements/text.js";
import { ListProblem, type ListSource, type Row, SPLIT, piecesOf } from "./list-source.js";
import { cellsOf } from "./pem-rows.js";

/** Room for about 50,000 certificates. */
const MAXIMUM_BYTES = 64 << 20;
/** A line of base64 that begins an object of more than 127 bytes, and is too short to hold it. */
const WRAPPED = /^\s*MI[A-Za-z0-9+/]{58,74}[ \t]*[\r\n]/;
/** Base64 that is the only line, or a block that does not end in the first piece. */
const UNENDED = /^\s*(MI[A-Za-z0-9+/=]{30,})\s*$|-----\s+(MI[A-Za-z0-9+/\s]{30,})$/;
/** The object identifier signedData. */
const PKCS7 = Buffer.from("KoZIhvcNAQcC", "base64");

/** @param head the file's first piece */
export function isContainer(head: Uint8Array): boolean {
  const text = decodeText(head);
  const [, line, digits = line ?? ""] = text.includes("-----END ") ? [] : (UNENDED.exec(text) ?? []);
  return beginsWithDer(head) || WRAPPED.test(text) || Buffer.from(digits.slice(0, 28), "base64").includes(PKCS7);
}

export async function readContainerRows(source: ListSource, size: number, visit: (row: Row) => void): Promise<void> {
  if (size > MAXIMUM_BYTES)
    throw new ListProblem(`it has ${size} bytes, above the limit of ${MAXIMUM_BYTES} for DER and PKCS#7`, SPLIT);
  const pieces: Uint8Array[] = [];
  for await (const piece of piecesOf(source)) pieces.push(piece);
  try {
    for (const cell of cellsOf(objectsOfFile(Buffer.concat(pieces)))) visit({ line: 0, cells: [cell] });
  } catch (error) {
    throw error instanceof Refusal ? new ListProblem(error.message, error.advice) : error;
  }
}
