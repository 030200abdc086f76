/**
 * An attested machine's statement that a custodian runs on it (docs/protocol/custody.md, section 19). An attestation
 * record alone is public, so any custodian could show a copy.
 */
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { concatBytes } from "../../base/crypto/bytes.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, tuple } from "../../base/encoding/reader.js";
import { TAG } from "../../base/statements/tags.js";
import { MAXIMUM_RECORD_LENGTH } from "./attestation-record.js";

export interface CustodianVoucher {
  /** The machine's attestation record, which names the mesh, the device, its key and an expiry. */
  readonly record: Uint8Array;
  /** The signature of the record's key over `voucherToSign`. */
  readonly signature: Uint8Array;
}

/** Name of the voucher in a device's folder of TLS files. */
export const VOUCHER_FILE = "custodian.voucher";
/** A voucher takes the place of a record in a custodian's trust beacon, and so has the same limit. */
const LIMITS = { maximumLength: MAXIMUM_RECORD_LENGTH, maximumDepth: 1 } as const;
/** The first byte of a CBOR array with two items. A record is a COSE_Sign1, which has four. */
const PAIR = 0x82;

const readVoucher = tuple<CustodianVoucher>({ record: bytes(1, MAXIMUM_RECORD_LENGTH), signature: bytes(64) });

export function encodeVoucher({ record, signature }: CustodianVoucher): Uint8Array {
  return encodeCbor([record, signature]);
}

/**
 * Decodes a voucher, or a record without a signature. Verifies neither.
 * @throws Refusal `malformed`
 */
export function decodeShownRecord(shown: Uint8Array): Pick<CustodianVoucher, "record"> & Partial<CustodianVoucher> {
  return shown[0] === PAIR ? readVoucher(decodeCbor(shown, "voucher", LIMITS), "voucher") : { record: shown };
}

/** @param custodian pin of the custodian's TLS key */
export function voucherToSign(custodian: Uint8Array, record: Uint8Array): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.custodyVoucher), encodeCbor([custodian, record]));
}
