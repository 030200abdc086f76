/**
 * Finds and verifies the root CA's signature over a successor's genesis. The signature covers the successor's address,
 * so no other contract can reuse it. Anchors of release 4 and later store the signature. For older anchors it exists
 * only in the genesis transaction.
 */
import { p256 } from "@noble/curves/nist.js";
import { AbiCoder, type Provider, concat, dataSlice, keccak256 } from "ethers";

import { fromHex0x } from "../../base/encoding/hex.js";
import { domainSeparator, statementDigest } from "../../base/statements/eip712.js";
import { USUAL_RANGE } from "../block-ranges.js";
import { INTERFACES } from "../contracts.js";
import { LedgerError } from "../errors.js";
import { reportsPruning } from "../pruning.js";
import { ANCHOR_SLOTS } from "../storage-layout.js";
import { RELEASES, releaseOf } from "../compat/release.js";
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

/**
 * How many blocks after a deployment are searched for its genesis. The limit is needed because a forged contract can
 * claim any deployment block.
 */
const SEARCHED_BLOCKS = 128 * USUAL_RANGE;
/** Maximum number of byte strings in one transaction's calldata that are tried as the root CA's signature. */
const MAXIMUM_SIGNATURES = 16;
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

/**
 * The candidate signatures in a genesis transaction, and its block's timestamp. `out-of-reach` means that the search
 * hit its limit. A failed search never proves that the genesis is unsigned: nodes prune logs silently, and any account
 * can submit a genesis through a contract that hides the arguments.
 */
export type SubmittedGenesis =
  { readonly signatures: readonly string[]; readonly time: number } | "missing" | "out-of-reach";

/** Searches for the genesis transaction of a release 2 or 3 anchor, between its deployment and the move. */
export async function submittedGenesis(
  provider: Provider,
  anchor: string,
  deployedIn: number,
  movedIn = Infinity,
  searchedBlocks = SEARCHED_BLOCKS,
): Promise<SubmittedGenesis> {
  const last = Math.min(movedIn, await provider.getBlockNumber());
  const topics = INTERFACES.anchor.encodeFilterTopics("GenesisAccepted", []);
  try {
    for (let fromBlock = deployedIn; fromBlock <= last; fromBlock += USUAL_RANGE) {
      if (fromBlock >= deployedIn + searchedBlocks) return "out-of-reach";
      const toBlock = Math.min(last, fromBlock + USUAL_RANGE - 1);
      const [log] = await provider.getLogs({ address: anchor, topics, fromBlock, toBlock });
      if (log === undefined) continue;
      // Read the transaction from its block, because nodes keep blocks longer than their transaction index.
      const block = await provider.getBlock(log.blockNumber, true);
      const sent = block?.prefetchedTransactions.find(({ hash }) => hash === log.transactionHash);
      return block && sent ? { signatures: signaturesIn(sent.data), time: block.timestamp } : "missing";
    }
  } catch (error) {
    if (!isUnavailable(error)) throw error;
  }
  return "missing";
}

function isUnavailable(error: unknown): boolean {
  // `too-large` also means unavailable: a forged contract's constructor can emit more logs than a node will return.
  if (error instanceof LedgerError) return error.code === "history-missing" || error.code === "too-large";
  // An ethers provider wraps the node's error.
  const code = (error as { error?: { code?: unknown } } | undefined)?.error?.code;
  return reportsPruning("eth_getLogs", code, String(error)) === true;
}

/**
 * Extracts the signature (r and s) from everything in the calldata that looks like a `submitGenesis` call, including
 * calls forwarded by another contract.
 */
function signaturesIn(input: string): readonly string[] {
  const selector = INTERFACES.anchor.getFunction("submitGenesis")?.selector.slice(2);
  const calls = [...input.matchAll(new RegExp(`${selector}(?=\\w{64}(\\w{128}))`, "g"))];
  return calls.slice(0, MAXIMUM_SIGNATURES).map(([, signature]) => `0x${signature}`);
}
