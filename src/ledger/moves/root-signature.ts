/**
 * Finds and verifies the root CA's signature over a successor's genesis. The signature covers the successor's address,
 * so no other contract can reuse it. For anchors that do not store it, see `submitted-genesis.ts`.
 */
import { p256 } from "@noble/curves/nist.js";
import { AbiCoder, type Provider, concat, dataSlice, keccak256 } from "ethers";

import { fromHex0x } from "../../base/encoding/hex.js";
import { domainSeparator, statementDigest } from "../../base/statements/eip712.js";
import { INTERFACES } from "../contracts.js";
import { LedgerError } from "../errors.js";
import { ANCHOR_SLOTS } from "../storage-layout.js";
import { RELEASES, releaseOf } from "../release.js";
import { TrustAnchor__factory } from "../../../typechain-types/factories/TrustAnchor__factory.js";

/** A mesh and the node from which it is read. */
export interface MeshAtNode {
  readonly provider: Provider;
  readonly meshId: string;
  readonly chainId: bigint;
  /** Anchors that the mesh file trusts, so that no search for their signature is needed. */
  readonly confirmedAnchors?: readonly string[] | undefined;
  /**
   * An anchor that the mesh file declares not to have moved. The search for its successor's signature is kept short.
   */
  readonly unmovedAnchor?: string | undefined;
}

export interface SignedGenesis {
  readonly contractsHash: string;
  readonly parametersHash: string;
  /** r and s. */
  readonly signature: string;
}

const EMPTY_LIST = fromHex0x(keccak256(AbiCoder.defaultAbiCoder().encode(["bytes32[]"], [[]])));

/**
 * Calls an anchor's getter and returns the encoded result. Use it only on known code, since other code could revert.
 */
export function askAnchor(provider: Provider, anchor: string, getter: string): Promise<string> {
  return provider.call({ to: anchor, data: INTERFACES.anchor.encodeFunctionData(getter) });
}

/**
 * Returns the root key in force at an anchor of the mesh, uncompressed. The mesh id commits to the first key, and each
 * key has signed the next, so a node cannot substitute one.
 * @throws LedgerError `bad-answer`
 */
export async function rootKeyOf({ provider, meshId, chainId }: MeshAtNode, anchor: string): Promise<Uint8Array> {
  const [point, nonce] = await Promise.all([
    askAnchor(provider, anchor, "rootKey"),
    askAnchor(provider, anchor, "nonce"),
  ]);
  const foreign = (): LedgerError =>
    new LedgerError("bad-answer", `the node returns a root key for ${anchor} that is not that of mesh ${meshId}`);
  if (keccak256(concat([point, nonce])) !== meshId) throw foreign();
  let key = fromHex0x(concat(["0x04", point]));
  if (!RELEASES[await releaseOf(anchor, provider)].changesRoot) return key;
  const contract = TrustAnchor__factory.connect(anchor, provider);
  const [current, domain] = await Promise.all([contract.currentRoot(), contract.eip712Domain()]);
  const verifyingContract = fromHex0x(domain.verifyingContract);
  const separator = domainSeparator({ chainId, meshId: fromHex0x(meshId), verifyingContract });
  for (let number = 1n; number <= current.number; number++) {
    const { x, y, certificateHash, isSpare, r, s } = await contract.rootLink(number);
    const digest = statementDigest(separator, "RootSuccession", {
      number,
      x: fromHex0x(x),
      y: fromHex0x(y),
      certificateHash: fromHex0x(certificateHash),
      isSpare: Number(isSpare),
    });
    if (!p256.verify(fromHex0x(concat([r, s])), digest, key)) throw foreign();
    key = fromHex0x(concat(["0x04", x, y]));
  }
  return key;
}

export function isSignedBy(rootKey: Uint8Array, mesh: MeshAtNode, anchor: string, signed: SignedGenesis): boolean {
  const meshId = fromHex0x(mesh.meshId);
  const separator = domainSeparator({ chainId: mesh.chainId, meshId, verifyingContract: fromHex0x(anchor) });
  const digest = statementDigest(separator, "Genesis", {
    meshId,
    contractsHash: fromHex0x(signed.contractsHash),
    parametersHash: fromHex0x(signed.parametersHash),
    membersHash: EMPTY_LIST,
    registrarsHash: EMPTY_LIST,
  });
  const signature = fromHex0x(signed.signature);
  return signature.length === 64 && p256.verify(signature, digest, rootKey);
}

/** Reads the signed genesis from the storage slots used since release 4. Works on any address, whatever its code. */
export async function storedGenesis(provider: Provider, anchor: string): Promise<SignedGenesis> {
  const words = concat(await Promise.all(ANCHOR_SLOTS.signedGenesis.map((slot) => provider.getStorage(anchor, slot))));
  return {
    contractsHash: dataSlice(words, 0, 32),
    parametersHash: dataSlice(words, 32, 64),
    signature: dataSlice(words, 64),
  };
}
