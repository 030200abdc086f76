/**
 * The module for Hardhat Ignition: the package export `swarmkeep/ignition`. In your own module,
 * `const { anchor } = m.useModule(Swarmkeep)` gives the TrustAnchor of the network's mesh. docs/begin/hardhat.md has an
 * example.
 */
export { swarmkeepModule as default } from "../hardhat/ignition/module.js";
