/** Signs changes of customers' directories of custody keys (docs/protocol/custody.md, section 6). */
import { checkAnchorUpdate, decodeAnchorUpdate } from "../core/audit-anchor.js";
import { type SwarmCheck, checkDirectoryUpdate, decodeDirectoryUpdate } from "../core/directory.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import type { PartialAnswer } from "../../committee/core/api.js";
import { blstBls } from "../../base/runtime/blst.js";
import { domainSeparator } from "../../base/statements/eip712.js";
import type { MeshContext, SigningStatus } from "../../committee/node/published.js";

/**
 * Returns this member's partial signature. The request names the address of the directory, which is not checked: the
 * signature is valid there only, and no other contract accepts this statement.
 * @throws SwarmkeepError from `checkDirectoryUpdate`, `checkAnchorUpdate` and `SigningStatus.inOffice`; Refusal
 *   `malformed`
 */
export function coSignDirectory(
  { meshId, chainId }: MeshContext,
  signingStatus: SigningStatus,
  signatures: DeviceSignatures,
  body: Uint8Array,
  digestOf: DirectoryCheck,
): PartialAnswer {
  const { signer, committee } = signingStatus.governing();
  const separatorOf = (verifyingContract: Uint8Array): Uint8Array =>
    domainSeparator({ chainId, meshId, verifyingContract });
  const isOfSwarm: SwarmCheck = (digest, signature) => blstBls.verify(committee.keys.bls, digest, signature);
  return signer.partial(digestOf(body, separatorOf, signatures, isOfSwarm));
}

/** Verifies all signatures in a request, and returns the digest for the committee to sign. */
export type DirectoryCheck = (
  body: Uint8Array,
  separatorOf: (contract: Uint8Array) => Uint8Array,
  signatures: DeviceSignatures,
  isOfSwarm?: SwarmCheck,
) => Uint8Array;

export const ofRecords: DirectoryCheck = (body, ...rest) =>
  checkDirectoryUpdate(decodeDirectoryUpdate(body), ...rest).digest;

export const ofAnchors: DirectoryCheck = (body, separatorOf, signatures) =>
  checkAnchorUpdate(decodeAnchorUpdate(body), separatorOf, signatures);
