import type { MultiVersionSolcUserConfig } from "hardhat/types/config";

export const PROFILE: MultiVersionSolcUserConfig;
