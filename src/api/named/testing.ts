/** Types and constants that the exports of `swarmkeep/testing` name. test/api.test.ts finds those that are missing. */
export type { FleetRegistry } from "../../../typechain-types/FleetRegistry.js";
export type { Generations } from "../../../typechain-types/Generations.js";
export type { GroupKeys } from "../../../typechain-types/GroupKeys.js";
export type { KeyCeremony } from "../../../typechain-types/KeyCeremony.js";
export type { Measurement } from "../../../typechain-types/Measurement.js";
export type { Recovery } from "../../../typechain-types/Recovery.js";
export type { Reputation } from "../../../typechain-types/Reputation.js";
export type { RevocationList } from "../../../typechain-types/RevocationList.js";
export type { RewardPool } from "../../../typechain-types/RewardPool.js";
export type { Rotation } from "../../../typechain-types/Rotation.js";
export type { ShardMap } from "../../../typechain-types/ShardMap.js";
export type { TrustAnchor } from "../../../typechain-types/TrustAnchor.js";
export type { ValidatorRegistry } from "../../../typechain-types/ValidatorRegistry.js";
export type { ErrorKind, ErrorOptions } from "../../base/statements/errors.js";
export type { ContractName, MeshAddresses, MeshContracts } from "../../base/ledger/contracts.js";
export { REVOCATION_REASON } from "../../base/statements/cose.js";
export type { RevocationReasonName } from "../../base/statements/revocation-reason.js";
export type { CertificateArgument, MessageArgument } from "../../ca/client/contract-arguments.js";
