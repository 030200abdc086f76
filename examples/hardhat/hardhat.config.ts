import { fileURLToPath } from "node:url";

import matchers from "@nomicfoundation/hardhat-ethers-chai-matchers";
import ignition from "@nomicfoundation/hardhat-ignition-ethers";
import mocha from "@nomicfoundation/hardhat-mocha";
import networkHelpers from "@nomicfoundation/hardhat-network-helpers";
import typechain from "@nomicfoundation/hardhat-typechain";
import { defineConfig } from "hardhat/config";
import swarmkeep from "swarmkeep/hardhat";

export default defineConfig({
  plugins: [swarmkeep, ignition, matchers, mocha, networkHelpers, typechain],
  // The compiler comes from the package `solc`. Without `path`, Hardhat downloads a native one.
  solidity: { version: "0.8.37", path: fileURLToPath(import.meta.resolve("solc/soljson.js")) },
});
