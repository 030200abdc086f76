/** The plugin's additions to Hardhat's types. */
import type { SwarmkeepConnection } from "./connection.js";

/** The section `swarmkeep` of `hardhat.config.ts`. */
export interface SwarmkeepUserConfig {
  /** Port of the node on 127.0.0.1; 8545 by default, which the network `localhost` also uses. */
  port?: number;
  /** Folder for keys and logs, relative to the project's root; `.swarmkeep.hardhat` by default. */
  folder?: string;
  /** Members of the committee: 4 to 32; 4 by default. */
  validators?: number;
  /** Further validators, which a rotation can draw: 0 to 8; 1 by default. */
  spares?: number;
  /** Seconds until a committee is replaced, at least 60; 60 by default. */
  epochSeconds?: number;
  /** Sample devices: 0 to 200; 50 by default. */
  devices?: number;
}

/** The section with its defaults, as `hre.config.swarmkeep` has it. `folder` is an absolute path. */
export type SwarmkeepConfig = Required<SwarmkeepUserConfig>;

/**
 * The setting `swarmkeep` of a network, which names the mesh on its chain: by a context of `swarmkeep context`, or by
 * the path of a mesh file, relative to the project's root.
 */
export type NetworkMeshConfig = { context: string; mesh?: never } | { mesh: string; context?: never };

declare module "hardhat/types/network" {
  // oxlint-disable-next-line no-unused-vars -- all declarations of an interface need the same type parameters
  interface NetworkConnection<ChainTypeT extends ChainType | string = DefaultChainType> {
    swarmkeep: SwarmkeepConnection;
  }
}

declare module "hardhat/types/config" {
  interface HttpNetworkUserConfig {
    swarmkeep?: NetworkMeshConfig;
  }

  interface EdrNetworkUserConfig {
    swarmkeep?: NetworkMeshConfig;
  }

  interface HttpNetworkConfig {
    swarmkeep?: NetworkMeshConfig;
  }

  interface EdrNetworkConfig {
    swarmkeep?: NetworkMeshConfig;
  }

  interface HardhatUserConfig {
    swarmkeep?: SwarmkeepUserConfig;
  }

  interface HardhatConfig {
    swarmkeep: SwarmkeepConfig;
  }
}
