/** Chains that `swarmkeep mesh init --chain` supports, with the time that they take to finalise a block. */
import { type ChainPace, fittingTimes } from "../../base/statements/mesh-times.js";
import { LOCAL_PARAMETERS, type MeshParameters, PUBLIC_PARAMETERS } from "./parameters.js";

export interface Chain {
  /** The chain's EIP-155 identifier. */
  readonly chainId: bigint;
  /** Block time, and the delay until the chain's `finalized` tag covers a block. */
  readonly pace: ChainPace;
}

/**
 * Proof of stake with checkpoints: a block is final when the first checkpoint after it is, which takes two more epochs;
 * 2 to 3 epochs in total.
 */
function checkpoints(slotSeconds: number, slotsPerEpoch: number): ChainPace {
  return { blockSeconds: slotSeconds, finalitySeconds: 3 * slotsPerEpoch * slotSeconds };
}

/**
 * 13 to 19 minutes (developers.circle.com/cctp/v1/required-block-confirmations): slots of 12 s, 32 in an epoch
 * (github.com/ethereum/consensus-specs, presets/mainnet/phase0.yaml).
 */
const ETHEREUM = checkpoints(12, 32);
/**
 * Slots of 5 s, 16 in an epoch (github.com/gnosischain/configs, mainnet/config.yaml;
 * docs.gnosischain.com/about/networks/mainnet).
 */
const GNOSIS = checkpoints(5, 16);
/**
 * A block is final when Ethereum has finalised its data: after 15 to 30 minutes
 * (github.com/ethereum-optimism/docs, pages/stack/transactions/transaction-finality.mdx).
 */
const OP_STACK: ChainPace = { blockSeconds: 2, finalitySeconds: 1_800 };
/** Five blocks a second since the upgrade Denim (docs.base.org/base-chain/specs/upgrades/denim/overview). */
const BASE: ChainPace = { ...OP_STACK, blockSeconds: 0.2 };

export const CHAINS = {
  ethereum: { chainId: 1n, pace: ETHEREUM },
  sepolia: { chainId: 11_155_111n, pace: ETHEREUM },
  hoodi: { chainId: 560_048n, pace: ETHEREUM },
  gnosis: { chainId: 100n, pace: GNOSIS },
  chiado: { chainId: 10_200n, pace: GNOSIS },
  optimism: { chainId: 10n, pace: OP_STACK },
  "op-sepolia": { chainId: 11_155_420n, pace: OP_STACK },
  base: { chainId: 8_453n, pace: BASE },
  "base-sepolia": { chainId: 84_532n, pace: BASE },
} as const satisfies Record<string, Chain>;

/**
 * Parameters of `swarmkeep mesh init` by the name of a chain. `local` is a chain on this machine with one block a
 * second.
 */
export const CHAIN_PARAMETERS: Readonly<Record<keyof typeof CHAINS | "consortium" | "local", MeshParameters>> = {
  ...(Object.fromEntries(
    Object.entries(CHAINS).map(([name, { pace }]) => [name, fittingTimes(PUBLIC_PARAMETERS, pace)]),
  ) as Record<keyof typeof CHAINS, MeshParameters>),
  // Blocks are final at once, so a phase only has to outlast the restart of a member. A requested handover waits for
  // the probation, which is short so that a restored member signs within 30 minutes.
  consortium: { ...PUBLIC_PARAMETERS, committeeSize: 4, phaseSeconds: 300, tickSeconds: 5, probationHeads: 2 },
  local: LOCAL_PARAMETERS,
};

/**
 * Default if no chain is given: times for Ethereum also work on every faster chain, where they are only slow. Times
 * that are too short cause honest validators to be slashed.
 */
export const DEFAULT_CHAIN = "ethereum" satisfies keyof typeof CHAINS;

/** Returns a known chain; undefined for one that has to be measured. */
export function chainOf(chainId: bigint): (Chain & { readonly name: string }) | undefined {
  const found = Object.entries(CHAINS).find(([, chain]) => chain.chainId === chainId);
  return found && { name: found[0], ...found[1] };
}

/** Returns the largest usual gap, in blocks, between the newest block and the newest final block. */
export function deepestFinal({ finalitySeconds, blockSeconds }: ChainPace): number {
  return Math.round(finalitySeconds / blockSeconds);
}
