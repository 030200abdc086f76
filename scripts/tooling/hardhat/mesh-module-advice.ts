/**
 * Hardhat plugin that names the next step if `ignition deploy` lacks the parameters of the module Mesh. They come from
 * a root CA, which a newcomer does not have yet.
 */
import type { DeploymentResult } from "@nomicfoundation/ignition-core";
import type { HardhatPlugin } from "hardhat/types/plugins";
import type { TaskOverrideActionFunction } from "hardhat/types/tasks";

import { override } from "./override.js";

/** Ignition's code for a module parameter without a value. */
const MISSING_PARAMETER = "HHE10725";

const ADVICE = `
The module Mesh needs the key of a root CA, and its contracts need validators. This script creates both, and deploys
the module with Ignition. Start \`npx hardhat node\`, and run in another terminal:

  npx hardhat run scripts/deploy-with-ignition.ts --network localhost
`;

const deploy: TaskOverrideActionFunction = async (args, _hre, runSuper) => {
  const result: DeploymentResult | null = await runSuper(args);
  const errors = result?.type === "VALIDATION_ERROR" ? result.errors["Mesh#TrustAnchor"] : [];
  if (errors?.some((error) => error.includes(MISSING_PARAMETER))) console.error(ADVICE);
  return result;
};

export const meshModuleAdvice: HardhatPlugin = {
  id: "swarmkeep:mesh-module-advice",
  tasks: [override("ignition deploy", deploy)],
};
