/** Validates and resolves the setting `swarmkeep` of each network. */
import { resolve } from "node:path";

import type { HardhatConfig, HardhatUserConfig } from "hardhat/types/config";
import type { HardhatUserConfigValidationError } from "hardhat/types/hooks";

const EXPECTED = { context: "Expected the name of a context", mesh: "Expected the path of a mesh file" };

function problemOf(setting: unknown): { readonly field?: string; readonly message: string } | undefined {
  const entries = typeof setting === "object" && setting !== null ? Object.entries(setting) : [];
  const [[field, value] = [], ...further] = entries.filter(([, given]) => given !== undefined);
  if (further.length > 0 || (field !== "context" && field !== "mesh")) {
    return { message: 'Expected either { context: "NAME" } or { mesh: "PATH" }' };
  }
  return typeof value === "string" && value !== "" ? undefined : { field, message: EXPECTED[field] };
}

export function meshSettingErrors({ networks = {} }: HardhatUserConfig): HardhatUserConfigValidationError[] {
  return Object.entries(networks).flatMap(([name, network]) => {
    const problem = network?.swarmkeep === undefined ? undefined : problemOf(network.swarmkeep);
    if (problem === undefined) return [];
    const { field, message } = problem;
    return [{ path: ["networks", name, "swarmkeep", ...(field === undefined ? [] : [field])], message }];
  });
}

/** Returns the resolved networks with their settings. */
export function withMeshSettings(config: HardhatUserConfig, resolved: HardhatConfig): HardhatConfig["networks"] {
  return Object.fromEntries(
    Object.entries(resolved.networks).map(([name, network]) => {
      const setting = config.networks?.[name]?.swarmkeep;
      if (setting === undefined) return [name, network];
      const swarmkeep = setting.mesh === undefined ? setting : { mesh: resolve(resolved.paths.root, setting.mesh) };
      return [name, { ...network, swarmkeep }];
    }),
  );
}
