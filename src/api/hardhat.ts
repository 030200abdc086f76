/**
 * The plugin for Hardhat 3: the package export `swarmkeep/hardhat`. docs/begin/hardhat.md explains its tasks and its
 * settings.
 */
export { swarmkeep as default } from "../hardhat/plugin.js";
export type { NetworkMeshConfig, SwarmkeepConfig, SwarmkeepUserConfig } from "../hardhat/type-extensions.js";
