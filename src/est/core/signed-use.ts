/** The proof that an agent's first-boot code was used for a key (docs/protocol/agent.md, section 2). */
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, oneOf, tuple } from "../../base/encoding/reader.js";
import { REQUEST_LIMITS } from "../../ca/core/request.js";

/**
 * A code has two records: the use with the lowest key hash, and the one with the highest. They name the same key unless
 * the code has signed for several, and no further use can displace that evidence or take more room.
 */
export const EXTREME = { lowest: 0, highest: 1 } as const;

export interface SignedUse {
  readonly extreme: (typeof EXTREME)[keyof typeof EXTREME];
  /** The enrolment request, which the code's key has signed. */
  readonly request: Uint8Array;
}

const LIMITS = { maximumLength: REQUEST_LIMITS.maximumLength + 8, maximumDepth: 1 } as const;
const readUse = tuple<SignedUse>({
  extreme: oneOf(EXTREME.lowest, EXTREME.highest),
  request: bytes(1, REQUEST_LIMITS.maximumLength),
});

export function encodeSignedUse({ extreme, request }: SignedUse): Uint8Array {
  return encodeCbor([extreme, request]);
}

/** Decodes a CBOR-encoded `SignedUse`, and verifies nothing. @throws Refusal `malformed` */
export function decodeSignedUse(encoded: Uint8Array): SignedUse {
  return readUse(decodeCbor(encoded, "signedUse", LIMITS), "signedUse");
}
