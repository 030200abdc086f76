/** Names of the mesh's contracts in Solidity, which pages show. The index, the API and paths use the short keys. */
import type { AnyContractName } from "../ledger/contracts.js";

export const SOLIDITY_NAMES: Readonly<Record<AnyContractName, string>> = {
  anchor: "TrustAnchor",
  registry: "ValidatorRegistry",
  ceremony: "KeyCeremony",
  groupKeys: "GroupKeys",
  fleets: "FleetRegistry",
  revocations: "RevocationList",
  rotation: "Rotation",
  shards: "ShardMap",
  generations: "Generations",
  recovery: "Recovery",
  measurement: "Measurement",
  reputation: "Reputation",
  rewards: "RewardPool",
  directory: "KeyDirectory",
  attestations: "AttestationLog",
};

/** Converts "shards" to "ShardMap". Any other text stays as it is. */
export function solidityName(key: string): string {
  return Object.hasOwn(SOLIDITY_NAMES, key) ? SOLIDITY_NAMES[key as AnyContractName] : key;
}

/** Converts "ShardMap" or "shards", in any case, to "shards"; undefined for the name of no contract. */
export function contractKey(name: string): AnyContractName | undefined {
  const keys = Object.keys(SOLIDITY_NAMES) as AnyContractName[];
  return keys.find((key) => [key, SOLIDITY_NAMES[key]].some((one) => one.toLowerCase() === name.toLowerCase()));
}
