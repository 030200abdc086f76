/** Reads a public key from a cell: a point or a DER object, in hexadecimal digits, base64 or PEM. */
import { ECDH, createPublicKey } from "node:crypto";

import { hexToBytes } from "@noble/hashes/utils.js";

import { isEd25519Key } from "../../base/crypto/points.js";
import { type CertifiedKey, expectDeviceKey, isDeviceKey, readTlsOnlyKey } from "../../base/encoding/certified-key.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { DER, DerReader, derOid, readSequence } from "../../base/encoding/der.js";
import { noCertificate, objectsOfFile } from "../../base/encoding/files/certificate-file.js";
import {
  type FileObject,
  type ObjectKind,
  distinctObjects,
  objectsOfDer,
} from "../../base/encoding/files/der-objects.js";
import {
  type Outline,
  UNPACK,
  endOfValidity,
  leafAmong,
  outlineOf,
  serialName,
  serialsOnCrl,
} from "../../base/encoding/files/outline.js";
import { readCertifiedKey } from "../../base/encoding/public-key-info.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import "../../base/runtime/sodium.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { quotedText } from "../../base/statements/text.js";
import { verifyCertificateRequest } from "../../ca/core/x509/pkcs10.js";
import { deviceKeyOf } from "../../ca/client/provisioning/identity.js";
import { ListProblem, cleanCell } from "./list-source.js";

export interface FoundKey {
  readonly key: CertifiedKey;
  readonly form: "point" | "public key" | "request" | "certificate";
  /** The DER subject and issuer, if the key came from a request or certificate. */
  readonly subject?: Uint8Array;
  readonly issuer?: Uint8Array;
  /** A certificate as a whole, and its field Validity. */
  readonly der?: Uint8Array;
  readonly validity?: Uint8Array;
}

/** A long number that a spreadsheet has cut to 15 digits or fewer. */
export const ROUNDED = /^[0-9]+([.,][0-9]+)?E\+[0-9]+$/i;
const HEX = /^(?:0x)?([0-9a-f]{24,})$/i;
/** Bytes with colons, as OpenSSL prints them, or digits in groups or lines. */
const SPACED_HEX = /^[0-9a-f]{2,}[:\s][0-9a-f:\s]{60,}$/i;
const BASE64 = /^[A-Za-z0-9+/_-]{43,}={0,2}$/;
const WITH_KEY: readonly ObjectKind[] = ["public key", "certificate request", "certificate"];
const ATTRIBUTES = { serial: derOid("2.5.4.5"), name: derOid("2.5.4.3") } as const;
const BMP_STRING = 0x1e;
const ONLY_PUBLIC = "Ask the factory for a list with public keys only.";

/** Whether a cell has the form of a key, whatever its content. */
export function looksLikeKey(cell: string): boolean {
  if (cell.startsWith("-----BEGIN ") && cell.endsWith("-----")) return true;
  const text = withoutSpaces(cell);
  return (
    text.length >= 43 &&
    (HEX.test(text) ? text.length >= 60 : BASE64.test(text) && /[a-z]/.test(text) && /[A-Z]/.test(text))
  );
}

/** Whether a cell may contain a truncated or corrupted key. */
export function looksDamaged(cell: string): boolean {
  return /[0-9a-f]{24}/i.test(cell) || ROUNDED.test(cell) || looksLikeKey(cell);
}

function withoutSpaces(cell: string): string {
  if (SPACED_HEX.test(cell)) return cell.replace(/[:\s]/g, "");
  return /^\S{43,}\s/.test(cell) ? cell.replace(/\s/g, "") : cell;
}

/** Decodes a cell that has the form of a key, in hexadecimal digits or base64. */
export function bytesIn(cell: string): Uint8Array {
  const text = withoutSpaces(cell);
  const digits = HEX.exec(text)?.[1];
  return digits === undefined ? Buffer.from(text, "base64") : hexToBytes(digits.slice(digits.length % 2));
}

export const isP256X = (bytes: Uint8Array): boolean =>
  bytes.length === 32 && p256Key(Uint8Array.of(2, ...bytes)) !== undefined;

/** Returns undefined if the cell has no valid Ed25519 or P-256 key. */
export function keyIn(cell: string): FoundKey | undefined {
  try {
    const found = looksLikeKey(cell) ? readKeyCell(cell) : undefined;
    return found && isDeviceKey(found.key) ? found : undefined;
  } catch (error) {
    if (error instanceof ListProblem) return undefined;
    throw error;
  }
}

/** @throws ListProblem whose message the caller prefixes with the row's location */
export function readKeyCell(cell: string): FoundKey {
  const text = withoutSpaces(cell);
  const digits = HEX.exec(text)?.[1];
  if (digits !== undefined) {
    const found = digits.length % 2 === 0 ? keyOfBytes(hexToBytes(digits), `${digits.length} digits`) : undefined;
    if (found !== undefined) return found;
    throw new ListProblem(
      `has ${digits.length} digits; a key has 64 (Ed25519) or 66 (P-256), or 128 or 130 if it is not compressed`,
    );
  }
  if (cell.includes("-----BEGIN ")) {
    // Databases write the line breaks of a cell as \n.
    return keyOfCell(() => objectsOfFile(cell.replace(/\\[rn]/g, "\n")));
  }
  if (ROUNDED.test(cell))
    throw new ListProblem("has a key that a spreadsheet converted to a number: format that column as text");
  // A hexadecimal key with a typo is also valid base64, so reject long runs of hexadecimal digits.
  if (!BASE64.test(text) || /[0-9a-f]{24}/i.test(text.replace(/AAAA/g, "-"))) {
    throw new ListProblem(`has no key in hexadecimal digits, base64 or PEM, but ${quotedText(cell)}`);
  }
  const bytes = new Uint8Array(Buffer.from(text, "base64"));
  const found = keyOfBytes(bytes, `${bytes.length} bytes in base64`);
  if (found !== undefined) return found;
  throw new ListProblem(`has ${bytes.length} bytes in base64; a key has 32 (Ed25519), or 33, 64 or 65 (P-256)`);
}

/** Returns undefined if the length fits no key. */
function keyOfBytes(bytes: Uint8Array, size: string): FoundKey | undefined {
  if (bytes.length === 32) {
    if (isEd25519Key(bytes)) return { key: { type: KEY_TYPE.ed25519, bytes }, form: "point" };
    const problem = `has ${size} that are not a point of Ed25519`;
    if (!isP256X(bytes)) throw new ListProblem(problem);
    throw new ListProblem(
      `${problem}; as the x of a P-256 key they are ambiguous, since two keys have that x`,
      "Ask the factory for whole P-256 keys: with their first byte 02 or 03, or with y.",
    );
  }
  if (bytes.length === 33 || bytes.length === 64 || bytes.length === 65) {
    // Secure elements return x and y without the 0x04 prefix.
    const key = p256Key(bytes.length === 64 ? Uint8Array.of(4, ...bytes) : bytes);
    if (key !== undefined) return { key, form: "point" };
    const other = bytes.length === 64 ? "; they may be a private and a public key of Ed25519, or on another curve" : "";
    throw new ListProblem(`has ${size} that are not a point of P-256${other}`);
  }
  return bytes[0] === DER.sequence && bytes.length > 40 ? keyOfCell(() => objectsOfDer(bytes, "it")) : undefined;
}

/** A cell has one object, or one device's certificate with those of its CAs. */
function keyOfCell(read: () => FileObject[]): FoundKey {
  return reading(() => {
    const all = distinctObjects(read()).filter((one) => !isEmptyCrl(one));
    for (const object of all) expectKeyObject(object);
    const isOfCa = (one: FileObject): boolean => one.kind === "certificate" && outlineOf(one).isAuthority;
    const [own, other] = all.length === 1 ? all : all.filter((one) => !isOfCa(one));
    if (own !== undefined && other === undefined) return ofDevice(keyOfObject(own));
    const unit = all[0]?.isPacked ? "certificates" : "PEM blocks";
    throw new ListProblem(`has ${all.length} ${unit} in a cell, so it is ambiguous which is the device's`);
  });
}

/** Uses OpenSSL, which decompresses a point several times faster than JavaScript. */
function p256Key(point: Uint8Array): DeviceKey | undefined {
  if (point.length === 65 && point[0] !== 4) return undefined;
  try {
    const bytes = ECDH.convertKey(point, "prime256v1", undefined, undefined, "compressed") as Buffer;
    return { type: KEY_TYPE.p256, bytes: new Uint8Array(bytes) };
  } catch {
    return undefined;
  }
}

/** Returns the key if a manifest can hold it. @throws ListProblem */
export const manifestKeyIn = ({ key }: FoundKey): DeviceKey => reading(() => expectDeviceKey(key));

/** Only a certificate may have an RSA or P-384 key, since its device can enrol with that certificate. */
function ofDevice(found: FoundKey): FoundKey {
  if (found.form === "certificate" && !isDeviceKey(found.key)) return found;
  const key = manifestKeyIn(found);
  if (key.type === KEY_TYPE.p256 || isEd25519Key(key.bytes)) return { ...found, key };
  throw new ListProblem(`has a ${found.form} whose key is not a point of Ed25519`);
}

export const isEmptyCrl = (object: FileObject): boolean => object.kind === "CRL" && serialsOnCrl(object).length === 0;

/** Refuses a CRL too: ignoring it would admit the devices that it revokes. @throws ListProblem */
function expectKeyObject(object: FileObject): void {
  const { kind } = object;
  if (WITH_KEY.includes(kind)) return;
  if (kind === "private key") throw new ListProblem("has a private key", ONLY_PUBLIC);
  throw new ListProblem(
    `has a ${kind}; expected a public key, a certificate request or a certificate`,
    kind === "CRL"
      ? `Move the CRL to the file of --former-ca, which applies it. ${UNPACK}`
      : noCertificate(object).advice,
  );
}

/** Unlike `readKeyCell`, accepts P-384 and RSA in every form. @throws ListProblem */
export function readKeyObject(object: FileObject): FoundKey {
  expectKeyObject(object);
  return keyOfObject(object);
}

/** Reads the key in one device's file: its first, or that of its chain's leaf. @throws ListProblem; Refusal */
export function readOwnKey(objects: readonly FileObject[]): FoundKey | undefined {
  const first = objects.find(({ kind }) => WITH_KEY.includes(kind)) ?? objects[0];
  const leaf = first?.kind === "certificate" ? leafAmong(objects) : undefined;
  if (leaf !== undefined) expectUnlisted(leaf, revokedIn(objects));
  return first && readKeyObject(leaf ?? first);
}

export const revokedIn = (objects: readonly FileObject[]): ReadonlySet<string> =>
  new Set(objects.filter(({ kind }) => kind === "CRL").flatMap(serialsOnCrl));

export function expectUnlisted(certificate: Outline, revoked: ReadonlySet<string>): void {
  if (revoked.size > 0 && revoked.has(serialName(certificate)))
    throw new ListProblem("is revoked by a CRL in the same file", "Give only certificates that are not revoked.");
}

/**
 * Verifies a request's signature. A certificate only carries a key and names: its issuer and its dates are not checked.
 */
function keyOfObject({ kind, der }: FileObject): FoundKey {
  return reading(() => {
    if (kind === "public key") return { key: publicKeyOf(der), form: "public key" };
    if (kind === "certificate request") {
      const { key, subject } = verifyCertificateRequest(der, nativeSignatures);
      return { key, subject, form: "request" };
    }
    const fields = readSequence(der, "DER", "object").enter(DER.sequence, "content");
    if (fields.has(DER.context(0))) fields.any();
    fields.whole(DER.integer);
    const next = (): Uint8Array => fields.whole(DER.sequence);
    const [, issuer, validity, subject] = [next(), next(), next(), next()];
    return { key: readCertifiedKey(fields), subject, issuer, der, validity, form: "certificate" };
  });
}

function publicKeyOf(der: Uint8Array): CertifiedKey {
  try {
    return readCertifiedKey(new DerReader(der, "key"));
  } catch (error) {
    // Fall back to other key types, and to OpenSSL, which accepts explicit curve parameters.
    if (!(error instanceof SwarmkeepError) || error.code !== "wrong-kind") throw error;
    return (
      readTlsOnlyKey(new DerReader(der, "key")) ??
      deviceKeyOf(createPublicKey({ key: Buffer.from(der), format: "der", type: "spki" }))
    );
  }
}

function reading<Value>(read: () => Value): Value {
  try {
    return read();
  } catch (error) {
    if (error instanceof ListProblem || !(error instanceof Error)) throw error;
    throw new ListProblem(
      `has an unusable key: ${error.message.replace(/^block 1 \(line 1\)/, "it")}`,
      error instanceof SwarmkeepError ? error.advice : undefined,
    );
  }
}

/** Whether a key came from a certificate that has ended. */
export function hasExpired({ validity }: FoundKey, now: number): boolean {
  return validity !== undefined && endOfValidity(validity) < now;
}

/** Returns the first serialNumber or commonName of a subject; empty if it has none. @throws ListProblem */
export function subjectLabel(subject: Uint8Array, label: keyof typeof ATTRIBUTES): string {
  return reading(() => {
    for (const names = readSequence(subject, "subject", "name"); !names.done;) {
      for (const set = names.enter(DER.set, "attributes"); !set.done;) {
        const attribute = set.enter(DER.sequence, "attribute");
        if (!attribute.skipIf(ATTRIBUTES[label])) continue;
        const value = attribute.any();
        const content = new DerReader(value, "subject").content(value[0] as number);
        return cleanCell(new TextDecoder(value[0] === BMP_STRING ? "utf-16be" : "utf-8").decode(content));
      }
    }
    return "";
  });
}
