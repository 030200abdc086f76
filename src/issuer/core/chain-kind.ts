/** The issuer chain as a document that the root signs, and the code by which operators approve its P-256 root. */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { encodeCbor } from "../../base/encoding/cbor.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { type IssuerChain, MAXIMUM_CHAIN_LENGTH, decodeEnvelope, expectContinues, verifyIssuerChain } from "./chain.js";
import { type ChainTrust, type DocumentKind, signerOf, underAnyRoot } from "../../ca/core/roots/document-kinds.js";
import { CHAIN_PATH } from "../../ca/core/roots/document-paths.js";

/**
 * Returns the code by which operators approve the P-256 root of a verified chain: 64 hexadecimal digits. It covers the
 * number of the signing root key, so that a later key cannot return to that P-256 root.
 */
export function approvalCode(chain: IssuerChain): string {
  return withCheckDigits(sha256(encodeCbor([chain.meshId, signerOf(chain), chain.root.key.bytes])));
}

/** Returns whether a text has the form and the check digits of an `approvalCode`. */
export function isApprovalCode(text: string): boolean {
  return /^[0-9a-f]{64}$/.test(text) && withCheckDigits(hexToBytes(text)) === text;
}

/** Replaces the last 4 of 32 bytes by a checksum of the others, which reveals a mistyped code without the chain. */
function withCheckDigits(digest: Uint8Array): string {
  const kept = digest.subarray(0, 28);
  return bytesToHex(kept) + bytesToHex(sha256(kept).subarray(0, 4));
}

export function chainKind(trust: ChainTrust, signatures: DeviceSignatures): DocumentKind<IssuerChain> {
  return {
    name: "issuer chain",
    path: CHAIN_PATH.chain,
    file: "issuer-chain.cbor",
    maximumLength: MAXIMUM_CHAIN_LENGTH,
    command: "swarmkeep mesh issuer add",
    ...underAnyRoot(trust, (encoded, rootCertificate) =>
      verifyIssuerChain(encoded, { meshId: trust.meshId, rootCertificate }, signatures),
    ),
    expectContinues,
    withoutOverlap: ({ encoded }) => decodeEnvelope(encoded)?.chain ?? encoded,
    numberOf: ({ sequence }) => sequence,
    // Anyone can remove the envelope, so a chain with its overlap takes precedence over the same chain without.
    timeOf: ({ rootCrl, overlap }) => rootCrl.thisUpdate + Number(overlap !== undefined),
    endsAt: ({ root, rootCrl }) => Math.min(root.notAfter, rootCrl.nextUpdate),
    beginsAt: ({ rootCrl, issuers }) =>
      Math.max(rootCrl.thisUpdate, ...issuers.map(({ certificate }) => certificate.notBefore)),
  };
}
