/**
 * A mesh without daemons, for the tests of contracts that trust its devices: the package export `swarmkeep/testing`.
 *
 * In the examples, `provider` is that of a Hardhat network: `const { provider } = await network.create()`. `address` is
 * that of your contract.
 */
export { deployTestMesh, type TestMesh } from "../testing/mesh.js";
export type { TestDevice, TestDeviceOptions, TestMessageOptions } from "../testing/device.js";
export type { TestProvider } from "../testing/chain.js";
export { SwarmkeepError } from "../base/statements/errors.js";

// Types and constants that the exports above refer to. test/api.medium.test.ts finds missing ones.
export type { FleetRegistry } from "../../typechain-types/FleetRegistry.js";
export type { Generations } from "../../typechain-types/Generations.js";
export type { GroupKeys } from "../../typechain-types/GroupKeys.js";
export type { KeyCeremony } from "../../typechain-types/KeyCeremony.js";
export type { Measurement } from "../../typechain-types/Measurement.js";
export type { Recovery } from "../../typechain-types/Recovery.js";
export type { Reputation } from "../../typechain-types/Reputation.js";
export type { RevocationList } from "../../typechain-types/RevocationList.js";
export type { RewardPool } from "../../typechain-types/RewardPool.js";
export type { Rotation } from "../../typechain-types/Rotation.js";
export type { ShardMap } from "../../typechain-types/ShardMap.js";
export type { TrustAnchor } from "../../typechain-types/TrustAnchor.js";
export type { ValidatorRegistry } from "../../typechain-types/ValidatorRegistry.js";
export type { ErrorKind, ErrorOptions } from "../base/statements/errors.js";
export type { ContractName, MeshAddresses, MeshContracts } from "../ledger/contracts.js";
export { REVOCATION_REASON } from "../base/statements/cose.js";
export type { RevocationReasonName } from "../base/statements/revocation-reason.js";
export type { CertificateArgument, MessageArgument } from "../ca/client/contract-arguments.js";
