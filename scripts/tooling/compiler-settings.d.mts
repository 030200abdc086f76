import type { MultiVersionSolcUserConfig } from "hardhat/types/config";

export const PROFILE: MultiVersionSolcUserConfig;
export const SOLC_CACHE: string;
