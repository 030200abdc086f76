/** Tells certificates, CRLs and the objects beside them apart by their structure, and unpacks PKCS#7. */
import { equalBytes } from "../../crypto/bytes.js";
import { DER, derOid } from "../der.js";
import type { PemBlock } from "../pem.js";
import { Refusal } from "../refusal.js";
import { type BerElement, elementsIn, firstElement } from "./ber.js";

export type ObjectKind =
  | "certificate"
  | "CRL"
  | "distrusted certificate"
  | "certificate request"
  | "public key"
  | "private key"
  | "PKCS#12 file"
  | "block of another kind";

export interface FileObject {
  readonly kind: ObjectKind;
  readonly der: Uint8Array;
  /** Its place, for errors: `block 2 (line 14)`, or `entry 3 of object 1` in a binary PKCS#7. */
  readonly name: string;
  /** Whether it is from PKCS#7, whose order means nothing. */
  readonly isPacked?: boolean;
}

/** Limit of the entries that are compared with each other. The trust store of a system has about 150. */
export const MAXIMUM_FILE_ENTRIES = 1_024;
const SIGNED_DATA = derOid("1.2.840.113549.1.7.2");
/** anyExtendedKeyUsage, serverAuth and clientAuth. */
const TLS_USES = ["2.5.29.37.0", "1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"].map(derOid);
/** Labels that promise certificates or CRLs. They do not say which: AD CS labels its PKCS#7 as CERTIFICATE. */
const LABELS = /CERTIFICATE|CRL|PKCS ?#?7|CMS/i;

function damagedFile(problem: string): Refusal {
  return new Refusal("malformed", problem, { field: "file", advice: "Copy or export the complete file again." });
}

/** Drops repetitions. @throws Refusal `malformed` above the limit */
export function distinctObjects(all: readonly FileObject[]): FileObject[] {
  if (all.length > MAXIMUM_FILE_ENTRIES) {
    throw new Refusal("malformed", `there are ${all.length} entries, above the limit of ${MAXIMUM_FILE_ENTRIES}`, {
      advice: "Give only the certificates that are needed.",
    });
  }
  // A byte of the signatures tells most apart.
  return all.filter((one) => one === all.find(({ der }) => der.at(-1) === one.der.at(-1) && equalBytes(der, one.der)));
}

/** Adds an object's place to the errors of `read`. */
export function readingObject<Value>(name: string, read: () => Value): Value {
  try {
    return read();
  } catch (error) {
    throw error instanceof Refusal ? damagedFile(`${name} is damaged: ${error.message}`) : error;
  }
}

/** @throws Refusal `malformed` */
export function objectsOfBlock({ label, der, name }: PemBlock): FileObject[] {
  if (label.includes("PRIVATE KEY")) return [{ kind: "private key", der, name }];
  if (label === "PUBLIC KEY") return [{ kind: "public key", der, name }];
  // A request in CMC is a PKCS#7 with the certificates of its signer.
  if (label.includes("REQUEST")) return [{ kind: "certificate request", der, name }];
  try {
    return readingObject(name, () => {
      const first = firstElement(der);
      const rest = der.subarray(first.whole.length);
      if (label !== "TRUSTED CERTIFICATE" || kindOf(first) !== "certificate") return objectsOfDer(der, name);
      return [{ kind: rejectsTls(rest) ? "distrusted certificate" : "certificate", der: first.whole, name }];
    });
  } catch (error) {
    if (LABELS.test(label) || !(error instanceof Refusal)) throw error;
    return [{ kind: "block of another kind", der, name }];
  }
}

/** Reads consecutive objects. A TPM pads its certificate to the size of its memory. @throws Refusal `malformed` */
export function objectsOfDer(der: Uint8Array, name: string): FileObject[] {
  const found: FileObject[][] = [];
  let rest = der;
  do {
    const element = firstElement(rest);
    const kind = kindOf(element);
    if (kind === undefined) throw damagedFile("it is not a certificate, a CRL or PKCS#7");
    found.push(kind === "PKCS#7" ? entriesOf(element, name) : [{ kind, der: element.whole, name }]);
    rest = rest.subarray(element.whole.length);
  } while (!rest.every(isPadding));
  return found.flat();
}

export const isPadding = (byte: number): boolean => byte === 0 || byte === 0xff;

function kindOf({ tag, content }: BerElement): ObjectKind | "PKCS#7" | undefined {
  if (tag !== DER.sequence) return undefined;
  const [first, second, third, fourth] = elementsIn(content);
  if (first === undefined || second === undefined) return undefined;
  if (equalBytes(first.whole, SIGNED_DATA)) return third === undefined ? "PKCS#7" : undefined;
  if (first.tag === DER.integer && first.content.length === 1)
    return first.content[0] === 3 ? "PKCS#12 file" : "private key";
  if (first.tag !== DER.sequence || fourth !== undefined) return undefined;
  if (first.content[0] === DER.oid && third === undefined)
    return second.tag === DER.bitString ? "public key" : "private key";
  return second.tag === DER.sequence && third?.tag === DER.bitString ? kindOfSigned(first) : undefined;
}

/** The signed fields are those of RFC 5280, sections 4.1 and 5.1, or of RFC 2986, section 4.1. */
function kindOfSigned({ content }: BerElement): ObjectKind | undefined {
  const fields: BerElement[] = [];
  for (const field of elementsIn(content)) {
    const isNumber = fields.length === 0 && (field.tag === DER.context(0) || field.tag === DER.integer);
    if (!isNumber && fields.push(field) === 5) break;
  }
  const [first, second, third] = fields;
  if (first?.tag !== DER.sequence || second?.tag !== DER.sequence) return undefined;
  if (third?.tag === DER.utcTime || third?.tag === DER.generalizedTime) return "CRL";
  if (fields.length === 5 && fields.every(({ tag }) => tag === DER.sequence)) return "certificate";
  return first.content[0] !== DER.oid && fields.length <= 3 ? "certificate request" : undefined;
}

/** Returns the certificates and CRLs of a SignedData (RFC 5652, section 5.1). Its signers are not verified. */
function entriesOf({ content }: BerElement, container: string): FileObject[] {
  const [, explicit] = elementsIn(content);
  const [signedData, extra] = elementsIn(explicit?.content);
  const fields: BerElement[] = [];
  for (const field of elementsIn(signedData?.content)) if (fields.push(field) > 6) break;
  const sets = fields.slice(3, -1);
  const areSets = sets.every(({ tag }) => tag === DER.context(0) || tag === DER.context(1));
  if (extra !== undefined || fields.length < 4 || sets.length > 2 || !areSets || fields.at(-1)?.tag !== DER.set)
    throw damagedFile("it lacks the fields of PKCS#7");
  const entries: FileObject[] = [];
  for (const set of sets) {
    for (const entry of elementsIn(set.content)) {
      const [kind, name] = [kindOf(entry), `entry ${entries.length + 1}`];
      if (kind !== "certificate" && kind !== "CRL") throw damagedFile(`its ${name} is not a certificate or a CRL`);
      entries.push({ kind, der: entry.whole, name: `${name} of ${container}`, isPacked: true });
    }
  }
  return entries;
}

/** Reads OpenSSL's X509_CERT_AUX, by which the trust stores of systems also list the CAs that they have banned. */
function rejectsTls(settings: Uint8Array): boolean {
  const [all, extra] = elementsIn(settings);
  if (extra !== undefined) throw damagedFile("it continues after its trust settings");
  const [first, second] = elementsIn(all?.content);
  for (const { whole } of elementsIn([first, second].find((field) => field?.tag === DER.context(0))?.content))
    if (TLS_USES.some((use) => equalBytes(use, whole))) return true;
  return false;
}
