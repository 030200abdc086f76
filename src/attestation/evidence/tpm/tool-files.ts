/** Makes evidence of the files that `tpm2_checkquote` takes. They are recognised by their content, since users choose their names. */
import { type KeyObject, createPublicKey } from "node:crypto";

import { concatBytes, toBytes } from "../../../base/crypto/bytes.js";
import { DER } from "../../../base/encoding/der.js";
import { isPem } from "../../../base/encoding/pem.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { decodeText } from "../../../base/statements/text.js";
import { ByteReader } from "../byte-reader.js";
import { encodeTpm2 } from "../kinds/tpm2.js";
import { unlessRefused } from "../vendor-certificate.js";
import { BANK_BYTES } from "./banks.js";
import { type Quote, parseQuote, verifyQuote } from "./quote.js";
import { parsePublicArea, parseTpmSignature } from "./structures.js";

/** TPM_GENERATED_VALUE and TPM_ST_ATTEST_QUOTE. */
const QUOTE_HEAD = Buffer.of(0xff, 0x54, 0x43, 0x47, 0x80, 0x18);
/**
 * Sizes of the C structures in the `serialized` format: the bytes of a TPML_PCR_SELECTION, the number of digests in a
 * TPML_DIGEST, and the bytes reserved per digest.
 */
const SERIALIZED = { selection: 132, digests: 8, digest: 64 } as const;
/** The first event of a log is for PCR 0: the specification, or the version of the firmware in the format of SHA-1. */
const FIRST_EVENT = { length: 32, types: new Set<number | undefined>([0x01, 0x03, 0x07, 0x08]) } as const;

const sized = (content: Uint8Array): Uint8Array => concatBytes(toBytes(content.length, 2), content);

function lacks(what: string, remedy: string): SwarmkeepError {
  return new SwarmkeepError(`the files have a TPM's quote, but not ${what}`, {
    kind: "usage",
    code: "quote-files",
    advice: `Add the file that ${remedy} writes.`,
  });
}

/** Reads the formats `serialized`, the default one, and `marshaled` of `tpm2_quote --pcrs_format`. */
function listedValues(file: Uint8Array, isSerialized: boolean): readonly Uint8Array[] {
  const reader = new ByteReader(file, "registers", isSerialized ? "little-endian" : "big-endian");
  if (isSerialized) reader.bytes(SERIALIZED.selection, "the selection");
  for (let banks = isSerialized ? 0 : reader.u32("the number of banks"); banks > 0; banks--) {
    reader.u16("the bank");
    reader.bytes(reader.u8("the length of the selection"), "the selection");
  }
  const values: Uint8Array[] = [];
  for (let lists = reader.u32("the number of lists"); lists > 0; lists--) {
    const count = reader.u32("the number of values");
    for (let at = 0; at < (isSerialized ? SERIALIZED.digests : count); at++) {
      const value = reader.sized(SERIALIZED.digest, "a value");
      if (isSerialized) reader.bytes(SERIALIZED.digest - value.length, "the rest of a value");
      if (at < count) values.push(value);
    }
  }
  return values;
}

/** Returns the ways to read a file as the values of the quoted registers. */
function registersIn(file: Uint8Array, { selected }: Quote): (readonly Uint8Array[])[] {
  const plain = (): readonly Uint8Array[] => {
    const reader = new ByteReader(file, "registers", "big-endian");
    const values = selected.map(({ bank }) => reader.bytes(BANK_BYTES[bank], "a value"));
    reader.end();
    return values;
  };
  return [plain, () => listedValues(file, true), () => listedValues(file, false)]
    .map((read) => unlessRefused(read) ?? [])
    .filter(({ length }) => length === selected.length);
}

/** Returns the key of a file in PEM or DER. */
function publicKeyIn(file: Uint8Array): KeyObject | undefined {
  const text = decodeText(file);
  try {
    if (isPem(text)) return text.includes("PUBLIC KEY") ? createPublicKey(text) : undefined;
    return file[0] === DER.sequence
      ? createPublicKey({ key: Buffer.from(file), format: "der", type: "spki" })
      : undefined;
  } catch {
    return undefined;
  }
}

const CURVE_IDS: Readonly<Record<string, number>> = { "P-256": 3, "P-384": 4, "P-521": 5 };

/**
 * Builds TPM2B_PUBLIC for a key in PEM or DER. Such a file has no TPM attributes, so those of `tpm2_createak` are
 * assumed. The resulting key name matches the TPM's only if that tool created the key.
 * @param signature TPMT_SIGNATURE, which begins with the scheme and its hash
 */
function areaOf(key: KeyObject, signature: Uint8Array): Uint8Array | undefined {
  if (key.asymmetricKeyType !== "rsa" && key.asymmetricKeyType !== "ec") return undefined;
  const { n, x, y, crv = "" } = key.export({ format: "jwk" });
  const number = (text = ""): Uint8Array => sized(Buffer.from(text, "base64url"));
  const [isRsa, none] = [n !== undefined, toBytes(0x0010, 2)];
  const head = [toBytes(isRsa ? 0x0001 : 0x0023, 2), toBytes(0x000b, 2), toBytes(0x0005_0072, 4), toBytes(0, 2), none];
  const rest = isRsa
    ? [toBytes(key.asymmetricKeyDetails?.modulusLength ?? 0, 2), toBytes(0, 4), number(n)]
    : [toBytes(CURVE_IDS[crv] ?? 0, 2), none, number(x), number(y)];
  return sized(concatBytes(...head, signature.subarray(0, 4), ...rest));
}

function isEventLog(file: Uint8Array): boolean {
  const isZero = (at: number): boolean => file[at] === 0;
  const hasFirstType = FIRST_EVENT.types.has(file[4]) && [5, 6, 7].every(isZero);
  return file.length > FIRST_EVENT.length && [0, 1, 2, 3].every(isZero) && hasFirstType;
}

/**
 * Builds TPM evidence from the output files of tpm2-tools.
 * @param files in any order: message, signature and registers of `tpm2_quote`, the public attestation key, and
 *   optionally the firmware's log. Others are ignored
 * @returns undefined if there is no quote among them
 * @throws SwarmkeepError `quote-files`; Refusal `malformed`; EvidenceError
 */
export function tpmEvidenceFromFiles(files: readonly Uint8Array[]): Uint8Array | undefined {
  const quote = files.find((file) => QUOTE_HEAD.equals(file.subarray(0, QUOTE_HEAD.length)));
  if (quote === undefined) return undefined;
  const parsed = parseQuote(quote);
  const signature = files.find((file) => unlessRefused(() => parseTpmSignature(file, "signature")));
  if (signature === undefined) throw lacks("its signature", "`tpm2_quote --signature`, in the default format,");
  const isKey = (area: Uint8Array): boolean => !!unlessRefused(() => parsePublicArea(area, "attestation key", "key"));
  // TPM2B_PUBLIC and TPMT_PUBLIC come first, since they have the key's own attributes.
  const keys = [
    ...files.filter(({ length }) => length < 1_024).flatMap((file) => [file, sized(file)]),
    ...files.flatMap((file) => publicKeyIn(file) ?? []).flatMap((key) => areaOf(key, signature) ?? []),
  ].filter(isKey);
  const values = files.flatMap((file) => registersIn(file, parsed).map((registers) => ({ file, registers })));
  const candidates = keys.flatMap((key) => values.map((one) => ({ ...one, quote, signature, key })));
  if (keys.length === 0) throw lacks("its attestation key", "`tpm2_createak --public` or `tpm2_readpublic --output`");
  // If no candidate verifies, use the first, so that the later verification reports the error.
  const chosen = candidates.find((one) => unlessRefused(() => verifyQuote(one))) ?? candidates[0];
  if (chosen === undefined) throw lacks("the values of its registers", "`tpm2_quote --pcr`");
  return encodeTpm2({ ...chosen, eventLog: files.find((file) => file !== chosen.file && isEventLog(file)) ?? null });
}
