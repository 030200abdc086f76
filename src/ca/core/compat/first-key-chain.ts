/** The issuer chain for programs that know only the mesh's first root key. */
import { encodeCbor } from "../../../base/encoding/cbor.js";
import { type IssuerChain, decodeSignedChain } from "../issuer/chain.js";

/** Returns a chain as programs before 0.4.0 verify it; undefined if it has no signature by a replaced first key. */
export function underFirstKey({ encoded }: IssuerChain): Uint8Array | undefined {
  const { body, byFirstKey } = decodeSignedChain(encoded);
  return byFirstKey.length === 0 ? undefined : encodeCbor([body, ...byFirstKey]);
}
