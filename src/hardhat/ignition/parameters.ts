/** Adds the anchor to the parameters of a deployment. */
import type { DeploymentParameters, IgnitionModule } from "@nomicfoundation/ignition-core";

import { ANCHOR_PARAMETER, MODULE_ID } from "./names.js";

/** Returns whether a module is `swarmkeep/ignition` or uses it, also indirectly. Ignition itself refuses other values. */
export function usesMesh(module: Partial<IgnitionModule> | undefined): boolean {
  return module?.id === MODULE_ID || [...(module?.submodules ?? [])].some(usesMesh);
}

/** Keeps an anchor that the parameters give to the module. A value in `$global` is meant for other modules. */
export async function withAnchor(
  parameters: DeploymentParameters,
  getAnchor: () => Promise<string>,
): Promise<DeploymentParameters> {
  const own = parameters[MODULE_ID];
  return { ...parameters, [MODULE_ID]: { ...own, [ANCHOR_PARAMETER]: own?.[ANCHOR_PARAMETER] ?? (await getAnchor()) } };
}
