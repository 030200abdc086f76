/** Assigns each call of the mesh's contracts to a gas spending category, by contract and function. */
import type { AnyContractName } from "../ledger/contracts.js";

const BY_METHOD: Readonly<Record<string, string>> = {
  submitGenesis: "founding",
  certifyKeys: "certifying the keys",
  renewNaming: "governance",
  nameSuccessor: "governance",
  admit: "governance",
  admitDevice: "joining and leaving",
  giveGrant: "governance",
  requestHandover: "governance",
  register: "joining and leaving",
  update: "joining and leaving",
  addStake: "joining and leaving",
  exit: "joining and leaving",
  withdraw: "joining and leaving",
  unjail: "joining and leaving",
  reportEquivocation: "punishing",
  registerFleet: "registering devices",
  appendBatch: "registering devices",
  revoke: "revoking devices",
  hold: "revoking devices",
  release: "revoking devices",
  postHead: "revocation heads",
  postCheckpoint: "checkpoints",
};

/** The fallback category per contract, for functions that `BY_METHOD` does not list. */
const BY_CONTRACT: Readonly<Record<string, string>> = {
  ceremony: "key ceremonies",
  rotation: "draws",
  groupKeys: "draws",
  measurement: "measuring",
  reputation: "measuring",
  rewards: "rewards",
  shards: "shard maps",
  directory: "keys in custody",
  attestations: "attestation",
};

export const DEPLOYMENT = "founding";

/** Purposes of costs that do not recur while a mesh runs. */
export const ONE_OFF = [
  DEPLOYMENT,
  "certifying the keys",
  "governance",
  "joining and leaving",
  "registering devices",
] as const;

export function purposeOf(contract: AnyContractName | undefined, method: string | undefined): string {
  return BY_METHOD[method ?? ""] ?? BY_CONTRACT[contract ?? ""] ?? (contract === undefined ? "other" : words(contract));
}

/** Converts "shardMaps" to "shard maps". */
export function words(name: string): string {
  return name.replace(/([a-z0-9])([A-Z])/g, "$1 $2").toLowerCase();
}
