/**
 * Finds and verifies the root CA's signature over the genesis of a successor. It names the successor's address, so no
 * other contract can present it. Anchors keep it from release 4 on; earlier ones leave it in a transaction.
 */
import { p256 } from "@noble/curves/nist.js";
import { AbiCoder, type Provider, concat, dataSlice, keccak256 } from "ethers";

import { fromHex0x } from "../../encoding/hex.js";
import { domainSeparator, statementDigest } from "../../statements/eip712.js";
import { USUAL_RANGE } from "../block-ranges.js";
import { INTERFACES } from "../contracts.js";
import { LedgerError } from "../errors.js";
import { reportsPruning } from "../pruning.js";
import { ANCHOR_SLOTS } from "../storage-layout.js";

/** A mesh and the node from which it is read. */
export interface MeshAtNode {
  readonly provider: Provider;
  readonly meshId: string;
  readonly chainId: bigint;
  /** Anchors whose signature is not sought in the node's history. */
  readonly confirmedAnchors?: readonly string[] | undefined;
  /** An anchor for whose successor the search is short. */
  readonly unmovedAnchor?: string | undefined;
}

export interface SignedGenesis {
  readonly contractsHash: string;
  readonly parametersHash: string;
  /** r and s. */
  readonly signature: string;
}

/** Blocks after a deployment in which its genesis is sought. A look-alike can claim any block for its deployment. */
const SEARCHED_BLOCKS = 128 * USUAL_RANGE;
/** Candidates for the signature that are tried in one transaction. */
const MAXIMUM_SIGNATURES = 16;
const EMPTY_LIST = fromHex0x(keccak256(AbiCoder.defaultAbiCoder().encode(["bytes32[]"], [[]])));

/** Returns the encoded answer of a getter of an anchor. Only for known code: other code could make the call fail. */
export function askAnchor(provider: Provider, anchor: string, getter: string): Promise<string> {
  return provider.call({ to: anchor, data: INTERFACES.anchor.encodeFunctionData(getter) });
}

/**
 * Returns the root CA's key, uncompressed, from an anchor of the mesh. The mesh id commits to it.
 * @throws LedgerError `bad-answer`
 */
export async function rootKeyOf({ provider, meshId }: MeshAtNode, anchor: string): Promise<Uint8Array> {
  const [point, nonce] = await Promise.all([
    askAnchor(provider, anchor, "rootKey"),
    askAnchor(provider, anchor, "nonce"),
  ]);
  if (keccak256(concat([point, nonce])) === meshId) return fromHex0x(concat(["0x04", point]));
  throw new LedgerError("bad-answer", `the node returns a root key for ${anchor} that is not that of mesh ${meshId}`);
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

/** Reads the storage of any account as that of an anchor of release 4 or later. */
export async function storedGenesis(provider: Provider, anchor: string): Promise<SignedGenesis> {
  const words = concat(await Promise.all(ANCHOR_SLOTS.signedGenesis.map((slot) => provider.getStorage(anchor, slot))));
  return {
    contractsHash: dataSlice(words, 0, 32),
    parametersHash: dataSlice(words, 32, 64),
    signature: dataSlice(words, 64),
  };
}

/**
 * The possible signatures in the transaction of a genesis, and the time of its block. `out-of-reach`: the search ended
 * at its limit. No result proves that there is no signature: nodes drop logs without an error, and any account can
 * submit a genesis through a contract that hides the arguments.
 */
export type SubmittedGenesis =
  { readonly signatures: readonly string[]; readonly time: number } | "missing" | "out-of-reach";

/** Seeks the genesis of an anchor of release 2 or 3 between the blocks of its deployment and of the move. */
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
      // Nodes keep blocks longer than their index of transactions.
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
  // The constructor of a look-alike can emit more than a node returns.
  if (error instanceof LedgerError) return error.code === "history-missing" || error.code === "too-large";
  // A provider of ethers wraps the node's error.
  const code = (error as { error?: { code?: unknown } } | undefined)?.error?.code;
  return reportsPruning("eth_getLogs", code, String(error)) === true;
}

/** Returns the second and third argument of each possible `submitGenesis`, also of a call that a contract passes on. */
function signaturesIn(input: string): readonly string[] {
  const selector = INTERFACES.anchor.getFunction("submitGenesis")?.selector.slice(2);
  const calls = [...input.matchAll(new RegExp(`${selector}(?=\\w{64}(\\w{128}))`, "g"))];
  return calls.slice(0, MAXIMUM_SIGNATURES).map(([, signature]) => `0x${signature}`);
}
