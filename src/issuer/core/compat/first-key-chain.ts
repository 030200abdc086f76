/** The issuer chain for programs that know only the mesh's first root key, or no overlap of the P-256 root. */
import { encodeCbor } from "../../../base/encoding/cbor.js";
import { type IssuerChain, decodeEnvelope, decodeSignedChain } from "../chain.js";

/** Returns a chain as programs before 0.4.0 verify it; undefined if it has no signature by a replaced first key. */
export function underFirstKey(chain: IssuerChain): Uint8Array | undefined {
  const { body, byFirstKey } = decodeSignedChain(withoutOverlap(chain));
  return byFirstKey.length === 0 ? undefined : encodeCbor([body, ...byFirstKey]);
}

/** Returns a chain as programs before 0.5.0 read it. */
export function withoutOverlap({ encoded }: IssuerChain): Uint8Array {
  return decodeEnvelope(encoded)?.chain ?? encoded;
}
