/**
 * Hardhat's settings for the check of the committed contracts, and for the tests in Solidity, which need the compiler's
 * whole output. It has folders of its own, so that the other tests keep their artifacts and do not wait for it.
 */
import config from "../../hardhat.config.js";
import { committedContracts } from "./hardhat/committed-contracts.js";

export default {
  ...config,
  plugins: (config.plugins ?? []).filter((plugin) => plugin !== committedContracts),
  paths: { ...config.paths, artifacts: "cache/check/artifacts", cache: "cache/check" },
};
