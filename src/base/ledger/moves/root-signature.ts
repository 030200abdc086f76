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
import { endpointBehind } from "../endpoint.js";
import { LedgerError } from "../errors.js";
import { expectLogsServed } from "../node-history.js";
import { ANCHOR_SLOTS } from "../storage-layout.js";

/** A mesh and the node from which it is read. */
export interface MeshAtNode {
  readonly provider: Provider;
  readonly meshId: string;
  readonly chainId: bigint;
}

export interface SignedGenesis {
  readonly contractsHash: string;
  readonly parametersHash: string;
  /** r and s. */
  readonly signature: string;
}

/** Blocks after a deployment in which its genesis is sought. A look-alike can claim any block for its deployment. */
const SEARCHED_BLOCKS = 128 * USUAL_RANGE;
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

/** The signature in the transaction of a genesis, and the time of its block; `pruned` if the node cannot tell. */
export type SubmittedGenesis = { readonly signature: string; readonly time: number } | "none" | "pruned";

/** Seeks the genesis of an anchor of release 2 or 3 between the blocks of its deployment and of the move. */
export async function submittedGenesis(
  provider: Provider,
  anchor: string,
  deployedIn: number,
  movedIn = Infinity,
): Promise<SubmittedGenesis> {
  const last = Math.min(movedIn, await provider.getBlockNumber());
  if (deployedIn > last) return "none";
  const topics = INTERFACES.anchor.encodeFilterTopics("GenesisAccepted", []);
  try {
    for (let fromBlock = deployedIn; fromBlock <= last; fromBlock += USUAL_RANGE) {
      if (fromBlock >= deployedIn + SEARCHED_BLOCKS) return "pruned";
      const toBlock = Math.min(last, fromBlock + USUAL_RANGE - 1);
      const [log] = await provider.getLogs({ address: anchor, topics, fromBlock, toBlock });
      if (log === undefined) continue;
      // Nodes keep blocks longer than their index of transactions.
      const block = await provider.getBlock(log.blockNumber, true);
      const sent = block?.prefetchedTransactions.find(({ hash }) => hash === log.transactionHash);
      return block && sent ? { signature: signatureIn(sent.data), time: block.timestamp } : "pruned";
    }
    const endpoint = endpointBehind(provider);
    if (endpoint === undefined) return "pruned";
    await expectLogsServed(endpoint, deployedIn, last);
    return "none";
  } catch (error) {
    // The constructor of a look-alike can emit more than a node returns.
    if (error instanceof LedgerError && (error.code === "history-missing" || error.code === "too-large"))
      return "pruned";
    throw error;
  }
}

/** Returns the second and third argument of `submitGenesis`, also of a call that a contract has passed on. */
function signatureIn(input: string): string {
  const selector = INTERFACES.anchor.getFunction("submitGenesis")?.selector.slice(2);
  return `0x${new RegExp(`${selector}\\w{64}(\\w{128})`).exec(input)?.[1] ?? ""}`;
}
