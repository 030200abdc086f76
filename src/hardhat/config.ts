/** Hooks for the section `swarmkeep` and the network `swarm`. Every Hardhat command runs them, so they import little. */
import { resolve } from "node:path";

import type { HardhatUserConfig } from "hardhat/types/config";
import type { ConfigHooks, HardhatUserConfigValidationError } from "hardhat/types/hooks";

import { LIMITS } from "../local/limits.js";
import { meshSettingErrors, withMeshSettings } from "./network-setting.js";
import { SAMPLE_DEVICES } from "../local/sample-districts.js";
import type { SwarmkeepConfig } from "./type-extensions.js";

/** Name of the network by which scripts reach the node of `hardhat swarm`. */
export const NETWORK = "swarm";
export const HOST = "127.0.0.1";

const DEFAULTS: SwarmkeepConfig = {
  port: 8545,
  folder: ".swarmkeep.hardhat",
  validators: 4,
  spares: 1,
  epochSeconds: 60,
  devices: SAMPLE_DEVICES,
};

const isObject = (value: unknown): value is object =>
  typeof value === "object" && value !== null && !Array.isArray(value);

function problemOf(name: string, value: unknown): string | undefined {
  if (!Object.hasOwn(DEFAULTS, name)) return `Unknown setting; expected one of ${Object.keys(DEFAULTS).join(", ")}`;
  if (value === undefined) return undefined;
  if (name === "folder") return typeof value === "string" && value !== "" ? undefined : "Expected the path of a folder";
  const { minimum, maximum } = LIMITS[name as keyof typeof LIMITS];
  const isValid = typeof value === "number" && Number.isInteger(value) && value >= minimum && value <= maximum;
  return isValid ? undefined : `Expected a whole number from ${minimum} to ${maximum}`;
}

function sectionErrors(section: unknown = {}): HardhatUserConfigValidationError[] {
  if (!isObject(section)) return [{ path: ["swarmkeep"], message: "Expected an object" }];
  return Object.entries(section).flatMap(([name, value]) => {
    const message = problemOf(name, value);
    return message === undefined ? [] : [{ path: ["swarmkeep", name], message }];
  });
}

/** Returns the settings with their defaults. Hardhat extends a config before it validates it, so invalid ones are left out. */
function settingsOf({ swarmkeep }: HardhatUserConfig): SwarmkeepConfig {
  const given = Object.entries(isObject(swarmkeep) ? swarmkeep : {});
  const valid = given.filter(([name, value]) => value !== undefined && problemOf(name, value) === undefined);
  return { ...DEFAULTS, ...Object.fromEntries(valid) };
}

const urlOf = (config: HardhatUserConfig): string => `http://${HOST}:${settingsOf(config).port}`;

/** A project may give the network further settings, such as accounts, but it has to stay the node of `hardhat swarm`. */
function networkErrors(config: HardhatUserConfig): HardhatUserConfigValidationError[] {
  const network = config.networks?.[NETWORK];
  if (network?.type === "http" && network.url === urlOf(config)) return [];
  const message = `Expected the http network at ${urlOf(config)}, where \`hardhat swarm\` runs its node. Rename your network, or set swarmkeep.port`;
  return [{ path: ["networks", NETWORK], message }];
}

export default async (): Promise<Partial<ConfigHooks>> => ({
  async extendUserConfig(config, next) {
    const extended = await next(config);
    const network = Object.assign({ type: "http", url: urlOf(extended) } as const, extended.networks?.[NETWORK]);
    return { ...extended, networks: { ...extended.networks, [NETWORK]: network } };
  },

  async validateUserConfig(config) {
    const errors = sectionErrors(config.swarmkeep);
    return errors.length > 0 ? errors : [...networkErrors(config), ...meshSettingErrors(config)];
  },

  async resolveUserConfig(config, resolveVariable, next) {
    const resolved = await next(config, resolveVariable);
    const networks = withMeshSettings(config, resolved);
    const settings = settingsOf(config);
    return { ...resolved, networks, swarmkeep: { ...settings, folder: resolve(resolved.paths.root, settings.folder) } };
  },
});
