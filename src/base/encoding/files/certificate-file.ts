/**
 * The reader of the files with certificates and CRLs that users give (docs/reference/certificate-files.md). It verifies
 * nothing, and accepts any key and date: each caller selects and checks the entries that it needs. Damage anywhere
 * refuses the file, since the lost part could be a CRL. Callers limit the size; the work is linear in it.
 *
 * Messages of the protocol have one encoding, and must not be read with this.
 */
import { decodeText, encodingOf } from "../../statements/text.js";
import { DER } from "../der.js";
import { readHex } from "../hex.js";
import { isPem, parsePem } from "../pem.js";
import { Refusal } from "../refusal.js";
import { firstElement } from "./ber.js";
import {
  type FileObject,
  type ObjectKind,
  distinctObjects,
  isPadding,
  objectsOfBlock,
  objectsOfDer,
  readingObject,
} from "./der-objects.js";
import { leafAmong } from "./outline.js";

export { type FileObject, MAXIMUM_FILE_ENTRIES } from "./der-objects.js";

export interface CertificateFile {
  readonly certificates: readonly FileObject[];
  readonly crls: readonly FileObject[];
}

const ADVICE: Partial<Record<ObjectKind, string>> = {
  "PKCS#12 file": "Extract its certificates with `openssl pkcs12 -in FILE -nokeys -out certificates.pem`.",
  "certificate request": "Have the CA sign this request, and give the certificate that it returns.",
  "distrusted certificate": "Its trust settings reject it for TLS. Ask the CA's operator for a certificate to use.",
};
/** The headers of a private key with OpenSSL's traditional encryption. */
const KEY_HEADERS = /^[ \t]*(Proc-Type|DEK-Info): .*/gm;
/** The start of a BEGIN line, and that of an attribute of a name in DER. */
const NOT_UTF16 = ["-----B", "\x06\x03\x55\x04"];

/**
 * Returns the certificates and CRLs in the file's order, each once. Keys and requests beside them are ignored.
 * @param file its name, with which errors begin
 * @throws Refusal `malformed` if it is damaged, or has neither
 */
export function readCertificateFile(content: Uint8Array | string, file: string): CertificateFile {
  const all = entriesOf(content, file, ["certificate", "CRL"]);
  return { certificates: all.filter(({ kind }) => kind !== "CRL"), crls: all.filter(({ kind }) => kind === "CRL") };
}

/** Same as `readCertificateFile`, for callers that need a certificate and use no CRLs. */
export function certificatesOfFile(content: Uint8Array | string, file: string): FileObject[] {
  return entriesOf(content, file, ["certificate"]);
}

function entriesOf(content: Uint8Array | string, file: string, kinds: readonly ObjectKind[]): FileObject[] {
  try {
    const all = objectsOfFile(content);
    const wanted = all.filter(({ kind }) => kinds.includes(kind));
    if (wanted.length === 0) throw noCertificate(all[0]);
    return distinctObjects(wanted);
  } catch (cause) {
    if (!(cause instanceof Refusal)) throw cause;
    throw new Refusal("malformed", `${file}: ${cause.message}`, { field: file, advice: cause.advice });
  }
}

/**
 * Returns what a file of X.509 is about: the leaf of its chain, or else its first CRL. Returns undefined for other
 * formats, also for those with a certificate inside, such as a trust bundle.
 * @throws Refusal `malformed`
 */
export function mainObjectOf(content: Uint8Array | string): FileObject | undefined {
  const all = typeof content === "string" || isTextOrDer(content) ? objectsOfFile(content) : [];
  const main = leafAmong(all) ?? all.find(({ kind }) => kind === "CRL" || kind === "block of another kind");
  if (main === undefined && all.length > 0) throw noCertificate(all[0]);
  return main;
}

/** Whether a file begins with DER, or with a text up to its first block. */
export function isTextOrDer(content: Uint8Array): boolean {
  const [start = ""] = decodeText(content).split("-----BEGIN ", 1);
  return beginsWithDer(content) || !/[^\P{Cc}\s]/u.test(start);
}

/** The error for a file that has something else, or nothing. */
export function noCertificate(found: FileObject | undefined): Refusal {
  return new Refusal("malformed", `it has no certificate${found ? `: ${found.name} is a ${found.kind}` : ""}`, {
    advice: (found && ADVICE[found.kind]) ?? "Give a file with certificates in PEM, DER or PKCS#7.",
  });
}

/**
 * Returns every object in order, with duplicates; none for a file of another format. Text and DER may alternate, as
 * after `cat ca.pem ca.crl`.
 * @throws Refusal `malformed`
 */
export function objectsOfFile(content: Uint8Array | string): FileObject[] {
  if (typeof content === "string") return objectsOfText(content, false);
  if (encodingOf(content) !== "utf-8") {
    const [found, narrow] = [objectsOfText(decodeText(content), false), new TextDecoder().decode(content)];
    if (found.length > 0 && NOT_UTF16.some((mark) => narrow.includes(mark))) throw mixedEncodings();
    return found;
  }
  const found: FileObject[][] = [];
  for (let [at, count] = [0, 0]; at < content.length;) {
    const rest = content.subarray(at);
    if (beginsWithDer(rest)) {
      const name = `object ${++count}`;
      const { whole } = readingObject(name, () => firstElement(rest));
      found.push(readingObject(name, () => objectsOfDer(whole, name)));
      at += whole.length;
      continue;
    }
    const text = rest.subarray(0, lengthOfText(rest));
    if (!text.every(isPadding)) found.push(objectsOfText(new TextDecoder().decode(text), text.length < content.length));
    at += text.length;
  }
  return found.flat();
}

/** Whether bytes begin with nested SEQUENCEs and then a tag that no text has there. */
export function beginsWithDer(bytes: Uint8Array): boolean {
  let at = 0;
  for (let depth = 0; depth < 3 && bytes[at] === DER.sequence; depth++) {
    const first = bytes[at + 1] ?? 0;
    if (first === 0 || first > 0x84) return false;
    at += 2 + Math.max(first - 0x80, 0);
  }
  const isVersion = bytes[at] === DER.context(0) && bytes[at + 1] === 3;
  return at > 0 && (bytes[at] === DER.integer || bytes[at] === DER.oid || isVersion);
}

function lengthOfText(bytes: Uint8Array): number {
  for (let at = bytes.indexOf(DER.sequence); at !== -1; at = bytes.indexOf(DER.sequence, at + 1))
    if (beginsWithDer(bytes.subarray(at))) return at;
  return bytes.length;
}

/** @param isPart whether the file also has DER */
function objectsOfText(text: string, isPart: boolean): FileObject[] {
  const hasBlocks = isPem(text) || text.includes("-----END ");
  const bare = hasBlocks ? undefined : bareDer(text);
  if (bare !== undefined) return readingObject("object 1", () => objectsOfDer(bare, "object 1"));
  if (!hasBlocks && !isPart) return [];
  if (hasBinaryData(text) || (!hasBlocks && text.includes("\ufffd"))) throw mixedEncodings();
  return parsePem(text.replace(KEY_HEADERS, "")).flatMap(objectsOfBlock);
}

/** Finds two tags that all DER has, and the NULs of UTF-16. A single NUL may end a string of C. */
// oxlint-disable-next-line no-control-regex
export const hasBinaryData = (text: string): boolean => /[\x02\x06]|\0[^\0]\0/.test(text);

/** Decodes DER in base64 or hexadecimal digits without BEGIN and END lines, as EST and databases have it. */
function bareDer(text: string): Uint8Array | undefined {
  const digits = text.replace(/\s+/g, "");
  let bytes = readHex(digits);
  if (digits.startsWith("M") && !/[^A-Za-z0-9+/=]/.test(digits)) {
    // Padding within the text ends an object.
    const parts = digits.split(/=+/).map((part) => atob(part.length % 4 === 1 ? `${part}A` : part));
    const binary = parts.join("");
    bytes = new Uint8Array(binary.length).map((_, at) => binary.charCodeAt(at));
  }
  return bytes !== undefined && beginsWithDer(bytes) ? bytes : undefined;
}

export function mixedEncodings(): Refusal {
  const message = "it has damaged or stray binary data, or mixes UTF-16 with another encoding";
  return new Refusal("malformed", message, { advice: "Export its parts again, all as PEM in UTF-8, and join those." });
}
