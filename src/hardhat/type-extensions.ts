/** The plugin's additions to Hardhat's types. */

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

declare module "hardhat/types/config" {
  interface HardhatUserConfig {
    swarmkeep?: SwarmkeepUserConfig;
  }

  interface HardhatConfig {
    swarmkeep: SwarmkeepConfig;
  }
}
