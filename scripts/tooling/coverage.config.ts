/** Hardhat's settings for `npm run coverage`. Instrumented code has folders of its own, which no other command reads. */
import config from "./check.config.js";
import { solidityTests } from "./hardhat/solidity-tests.js";

export default {
  ...config,
  // This plugin would build a second time, and each build instruments all sources anew.
  plugins: config.plugins.filter((plugin) => plugin !== solidityTests),
  paths: { ...config.paths, artifacts: "cache/coverage/artifacts", cache: "cache/coverage" },
  coverage: { skipFiles: ["contracts/test/**"] },
};
