import hardhatEthers from "@nomicfoundation/hardhat-ethers";
import hardhatChaiMatchers from "@nomicfoundation/hardhat-ethers-chai-matchers";
import hardhatIgnitionEthers from "@nomicfoundation/hardhat-ignition-ethers";
import hardhatMocha from "@nomicfoundation/hardhat-mocha";
import hardhatNetworkHelpers from "@nomicfoundation/hardhat-network-helpers";
import hardhatTypechain from "@nomicfoundation/hardhat-typechain";
import hardhatVerify from "@nomicfoundation/hardhat-verify";
import { defineConfig, task } from "hardhat/config";
import { ArgumentType } from "hardhat/types/arguments";

import { PROFILE } from "./scripts/tooling/compiler-settings.mjs";
import { builtPlugin } from "./scripts/tooling/hardhat/built-plugin.js";
import { committedContracts } from "./scripts/tooling/hardhat/committed-contracts.js";
import { compiler } from "./scripts/tooling/hardhat/compiler.js";
import { meshModuleAdvice } from "./scripts/tooling/hardhat/mesh-module-advice.js";
import { mochaTests } from "./scripts/tooling/hardhat/mocha-tests.js";
import { quietNode } from "./scripts/tooling/hardhat/quiet-node.js";
import { solidityTests } from "./scripts/tooling/hardhat/solidity-tests.js";

const local = { chainType: "l1", hardfork: "osaka", chainId: 31337 } as const;

const bench = task("bench", "Measures the figures of docs/design/figures.md: all, or those named")
  .addVariadicArgument({
    name: "names",
    description: "gas, amsterdam, offchain, growth, or names of operations",
    type: ArgumentType.STRING,
    defaultValue: [],
  })
  .setAction(async () => ({ default: (await import("./bench/task.js")).bench }))
  .build();

export default defineConfig({
  tasks: [bench],
  plugins: [
    hardhatEthers,
    hardhatChaiMatchers,
    hardhatIgnitionEthers,
    hardhatMocha,
    hardhatNetworkHelpers,
    hardhatTypechain,
    hardhatVerify,
    builtPlugin, // swarmkeep/hardhat
    // Described in docs/internals/contracts.md.
    committedContracts,
    compiler,
    meshModuleAdvice,
    mochaTests,
    quietNode,
    solidityTests,
  ],
  // Ignition builds with `production`, everything else with `default`: the two are one, so that what is tested is deployed.
  solidity: { profiles: { default: PROFILE, production: PROFILE } },
  paths: {
    sources: "./contracts",
    tests: { mocha: "./test/contracts", solidity: "./test/contracts" },
    ignition: "./deploy",
  },
  // `committedContracts` runs TypeChain, also when nothing is compiled.
  typechain: { outDir: "./typechain-types", dontOverrideCompile: true },
  networks: {
    default: { type: "edr-simulated", ...local },
    // `hardhat node`: a block a second, so that deadlines and finality move on without transactions, and one for each
    // transaction. Those share a timestamp: otherwise each would put the chain's clock a second ahead of the real one.
    node: {
      type: "edr-simulated",
      ...local,
      mining: { auto: true, interval: 1000 },
      allowBlocksWithSameTimestamp: true,
    },
  },
  test: {
    mocha: { timeout: 600_000 },
    // Each call of an invariant's run is a transaction of its own: these many take seconds, the defaults most of an hour.
    solidity: { invariant: { runs: 16, depth: 64, failOnRevert: true } },
  },
});
