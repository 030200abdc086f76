/** noble's verification of BLS with a cache: many vectors share signatures, and a pairing in JavaScript is slow. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { nobleBls } from "../../../src/base/crypto/bls.js";
import type { SwarmSignatures } from "../../../src/base/encoding/signatures.js";

const { verify } = nobleBls;
const results = new Map<string, boolean>();

export const rememberingNobleBls: SwarmSignatures = {
  verify(...input) {
    const name = input.map(bytesToHex).join();
    if (!results.has(name)) results.set(name, verify(...input));
    return results.get(name) as boolean;
  },
};
