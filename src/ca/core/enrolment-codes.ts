/**
 * One-time codes (docs/protocol/est.md, section 3) that a registrar sends to validators, so that a device without
 * Swarmkeep's software can enrol once with a code that a person types. Validators get only the code's hash, and the
 * code is valid for one key: anyone who intercepts it, including a validator, cannot enrol another key with it. In a
 * batch that was provisioned with `--first-boot est`, however, a code enrols any key.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { toBytes } from "../../base/crypto/bytes.js";
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import type { CertifiedKey } from "../../base/encoding/certified-key.js";
import { subjectPublicKeyInfo } from "../../base/encoding/public-key-info.js";
import { bytes, expectAscending, list, text, tuple, uint } from "../../base/encoding/reader.js";
import { isScope } from "../../base/statements/scope.js";

/** Maximum number of codes in one message. */
export const MAXIMUM_CODES = 1_024;
/** Maximum validity of a code in seconds. */
export const MAXIMUM_CODE_LIFETIME = 30 * 86_400;

export interface EnrolmentCode {
  readonly index: number;
  /** SHA-256 of the code's characters, 32 bytes. */
  readonly codeHash: Uint8Array;
  /**
   * SHA-256 of the SubjectPublicKeyInfo of the only key that the code enrols, 32 bytes. For a key that the device makes
   * at first boot, the field instead holds the marked value that `firstBootKeyHash` builds.
   */
  readonly keyHash: Uint8Array;
  /** Class in the resulting certificate. */
  readonly deviceClass: number;
  readonly scope: string;
}

export interface EnrolmentCodes {
  readonly fleetId: number;
  /** Expiry of the codes and of this message, seconds since 1970. */
  readonly expiry: number;
  /** Ascending by index. */
  readonly codes: readonly EnrolmentCode[];
  /** The registrar's signature over the statement EnrolmentCodes, 65 bytes. */
  readonly signature: Uint8Array;
}

const LIMITS: CborLimits = { maximumLength: 1 << 20, maximumDepth: 4 };

const readMessage = tuple<EnrolmentCodes>({
  fleetId: uint(),
  expiry: uint(),
  codes: list(
    tuple<EnrolmentCode>({
      index: uint(),
      codeHash: bytes(32),
      keyHash: bytes(32),
      deviceClass: uint(0xff),
      scope: text("a scope `geo:` or `grp:`", isScope),
    }),
    1,
    MAXIMUM_CODES,
  ),
  signature: bytes(65),
});

const codeValues = (codes: readonly EnrolmentCode[]): CborValue =>
  codes.map(({ index, codeHash, keyHash, deviceClass, scope }) => [index, codeHash, keyHash, deviceClass, scope]);

/** Encodes the signed part. */
export function encodeCodeList(codes: readonly EnrolmentCode[]): Uint8Array {
  return encodeCbor(codeValues(codes));
}

/**
 * Returns `codesHash` of the statement EnrolmentCodes. Codes have no time of issue, so the hash names the registrar's
 * tenure instead: otherwise an account's earlier codes would work again when the fleet returns to it.
 * @param since the time of the fleet's last change of registrar, if the ledger dates one
 */
export function hashOfCodeList(codes: readonly EnrolmentCode[], since: number | undefined): Uint8Array {
  const list = encodeCodeList(codes);
  return keccak_256(since === undefined ? list : concatBytes(list, toBytes(since, 8)));
}

export function encodeEnrolmentCodes({ fleetId, expiry, codes, signature }: EnrolmentCodes): Uint8Array {
  return encodeCbor([fleetId, expiry, codeValues(codes), signature]);
}

/** Decodes a CBOR-encoded `EnrolmentCodes`. @throws Refusal `malformed` */
export function decodeEnrolmentCodes(encoded: Uint8Array): EnrolmentCodes {
  const message = readMessage(decodeCbor(encoded, "enrolmentCodes", LIMITS), "enrolmentCodes");
  expectAscending(
    message.codes.map(({ index }) => index),
    "enrolmentCodes.codes",
  );
  return message;
}

export function hashOfCode(code: string): Uint8Array {
  return sha256(utf8ToBytes(code));
}

export function hashOfKey(key: CertifiedKey): Uint8Array {
  return sha256(subjectPublicKeyInfo(key));
}
