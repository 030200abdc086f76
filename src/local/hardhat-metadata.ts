/** The answer of the chains of `up` to `hardhat_metadata`, without which Ignition deploys on no chain with their id. */
import { packageVersion } from "../base/runtime/version.js";
import { OWN_CLIENT } from "../ledger/development-chain.js";
import { LOCAL_CHAIN_ID } from "../ledger/local-node.js";

export const METADATA_METHOD = "hardhat_metadata";

export interface HardhatMetadata {
  readonly clientVersion: string;
  readonly chainId: number;
  readonly instanceId: string;
  readonly latestBlockNumber: number;
  readonly latestBlockHash: string;
}

/**
 * Ignition deletes its record of a deployment when `instanceId` changes. The hash of the genesis block survives a
 * restart, and differs after `up --fresh`, since that block has the time of the first start.
 */
export function hardhatMetadata(
  genesisHash: string,
  newest: { readonly number: number | string; readonly hash: string },
): HardhatMetadata {
  return {
    clientVersion: `${OWN_CLIENT}${packageVersion()}`,
    chainId: Number(LOCAL_CHAIN_ID),
    instanceId: genesisHash,
    latestBlockNumber: Number(newest.number),
    latestBlockHash: newest.hash,
  };
}
