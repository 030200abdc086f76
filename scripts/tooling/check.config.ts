/**
 * Hardhat's settings for the check of the committed contracts, and for the tests in Solidity, which need the compiler's
 * whole output. It has folders of its own, so that the other tests keep their artifacts and do not wait for it.
 */
import type { SolidityHooks } from "hardhat/types/hooks";
import type { HardhatPlugin } from "hardhat/types/plugins";

import config from "../../hardhat.config.js";

/**
 * Hardhat runs the compiler once for each override, and asks each run for the code of all files that it imports. This
 * asks only for the code that becomes an artifact.
 */
const invokeSolc: SolidityHooks["invokeSolc"] = (context, compiler, input, settings, next) => {
  const overrides = Object.entries(context.config.solidity.profiles["default"]?.overrides ?? {});
  const settingsOf = new Map(overrides.map(([path, own]) => [`project/${path}`, JSON.stringify(own)]));
  const thisOverride = [...settingsOf.values()].find((own) => own === JSON.stringify(settings));
  const { "": ofFiles = [], "*": ofContracts = [] } = input.settings.outputSelection["*"] ?? {};
  const outputSelection = Object.fromEntries(
    Object.keys(input.sources).map((name) => [
      name,
      settingsOf.get(name) === thisOverride ? { "": ofFiles, "*": ofContracts } : { "": ofFiles },
    ]),
  );
  return next(context, compiler, { ...input, settings: { ...input.settings, outputSelection } }, settings);
};

const compileOnce: HardhatPlugin = {
  id: "compile-once",
  hookHandlers: { solidity: async () => ({ default: async () => ({ invokeSolc }) }) },
};

export default {
  ...config,
  plugins: [...(config.plugins ?? []), compileOnce],
  paths: { ...config.paths, artifacts: "cache/check/artifacts", cache: "cache/check" },
};
