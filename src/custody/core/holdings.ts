/**
 * Messages about the keys that a custodian holds for a customer, and about their labels (docs/protocol/custody.md,
 * section 17). A label is encrypted by the customer, and has what a restored client needs to find a key again.
 */
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, nullable, tuple, uint } from "../../base/encoding/reader.js";

export interface Holding {
  readonly keyId: Uint8Array;
  /** Version of the record in the key's label; 0 if the custodian has no label. */
  readonly labelled: number;
}

/**
 * Carries a label to or from a custodian. A null `sealed` asks for the label or, in a response, means that there is
 * none.
 */
export interface LabelMessage extends Holding {
  readonly sealed: Uint8Array | null;
}

/**
 * Maximum number of keys in a response. It exceeds the 10,000 that a customer may create at a custodian, since keys
 * handed over from other customers are added.
 */
export const MAXIMUM_HOLDINGS = 32_768;
export const HOLDINGS_BYTES = 24 * MAXIMUM_HOLDINGS;
/** Fits the largest record, the key's name and the encryption overhead. */
const SEALED_BYTES = 33_000;
export const LABEL_BYTES = SEALED_BYTES + 64;

const HOLDING = { keyId: bytes(16), labelled: uint(0xffff_ffff) };
const readHoldings = list(tuple<Holding>(HOLDING), 0, MAXIMUM_HOLDINGS);
const readLabel = tuple<LabelMessage>({ ...HOLDING, sealed: nullable(bytes(1, SEALED_BYTES)) });

export function encodeHoldings(holdings: readonly Holding[]): Uint8Array {
  return encodeCbor(holdings.map(({ keyId, labelled }) => [keyId, labelled]));
}

/**
 * Decodes a custodian's list of a customer's keys.
 * @throws Refusal `malformed`
 */
export function decodeHoldings(encoded: Uint8Array): readonly Holding[] {
  return readHoldings(decodeCbor(encoded, "holdings", { maximumLength: HOLDINGS_BYTES, maximumDepth: 2 }), "holdings");
}

export function encodeLabelMessage({ keyId, labelled, sealed }: LabelMessage): Uint8Array {
  return encodeCbor([keyId, labelled, sealed]);
}

/** Decodes a CBOR-encoded `LabelMessage`. @throws Refusal `malformed` */
export function decodeLabelMessage(encoded: Uint8Array): LabelMessage {
  return readLabel(decodeCbor(encoded, "label", { maximumLength: LABEL_BYTES, maximumDepth: 1 }), "label");
}
