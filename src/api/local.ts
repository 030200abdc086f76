/**
 * A mesh on this machine, for scripts: the package export `swarmkeep/local`. It is meant for development, since one
 * folder holds all keys and their passphrase. docs/begin/hardhat.md explains the scripts that use it.
 *
 * In the examples, `folder` is the data folder of the mesh.
 */
export {
  type AddedDevice,
  type FleetDevice,
  type FleetOptions,
  type LocalMeshAddresses,
  type NewCommittee,
  type OpenMesh,
  type RegisteredDevice,
  type RunLocalMeshOptions,
  type StartedMesh,
  exitWithError,
  openLocalMesh,
  runLocalMesh,
} from "../local/library.js";
export { DEVICE_STATES, type DeviceState } from "../fleet/answers/answers.js";
export type { LocalStatus } from "../local/local-status.js";
export { type SampleSwarmOptions, runSampleSwarm } from "../local/sample-swarm.js";
export type { DeployModule, ModuleParameters } from "../committee/client/module-deployer.js";
export { REVOCATION_REASON } from "../base/statements/cose.js";
export type { RevocationReasonName } from "../base/statements/revocation-reason.js";
