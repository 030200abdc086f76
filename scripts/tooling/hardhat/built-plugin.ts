/**
 * Loads `swarmkeep/hardhat` from `dist`, as a user's project does: its tasks start the built program. A build that
 * compiles contracts runs Hardhat before `dist` exists, and needs no plugin.
 */
import { existsSync } from "node:fs";

import type { HardhatPlugin } from "hardhat/types/plugins";

const BUILT = new URL("../../../dist/src/api/hardhat.js", import.meta.url);

export const builtPlugin: HardhatPlugin = {
  id: "swarmkeep:built-plugin",
  npmPackage: null,
  dependencies: () => (existsSync(BUILT) ? [import(BUILT.href)] : []),
};
