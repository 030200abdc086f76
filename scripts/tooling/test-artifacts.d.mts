import type { SolidityBuildProfileConfig } from "hardhat/types/config";

export function unpackArchive(profile?: SolidityBuildProfileConfig): { changed: string[]; unchanged: string[] };
