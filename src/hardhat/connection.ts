/** The type of `connection.swarmkeep`. */
import type { MeshAddresses, MeshContracts } from "../ledger/contracts.js";
import type { OpenMesh } from "../local/library.js";
import type { TestDeviceOptions } from "../testing/device.js";
import type { TestMesh } from "../testing/mesh.js";

/**
 * The mesh on a network connection: that of the newest `deployTestMesh` that no snapshot has removed, or else the one
 * that the network's setting `swarmkeep` names. The networks `swarm` and `localhost` have that of `hardhat swarm`. Each
 * call checks that the mesh is on the connection's chain.
 */
export interface SwarmkeepConnection {
  /**
   * Returns the address of the mesh's current TrustAnchor, which your contract passes to `DeviceMessages`. Waits for a
   * local mesh that is still starting.
   * @throws SwarmkeepError `no-mesh-named`, `mesh-not-running`, `network-unreachable`, `wrong-chain`, `mesh-not-on-chain`
   */
  getAnchor(): Promise<`0x${string}`>;
  /** Returns the addresses of all the mesh's contracts. @throws the errors of `getAnchor` */
  getAddresses(): Promise<MeshAddresses>;
  /** Returns read-only ethers contracts. To send transactions, `connect` one to a signer. @throws the errors of `getAnchor` */
  getContracts(): Promise<MeshContracts>;
  /**
   * Opens the mesh of `hardhat swarm`, or of a context of `swarmkeep up`, to register and revoke devices.
   * @throws SwarmkeepError `no-local-mesh`, and the errors of `getAnchor`
   */
  openLocalMesh(): Promise<OpenMesh>;
  /** Deploys the fixture of `swarmkeep/testing`, which becomes this connection's mesh. @throws the errors of that fixture */
  deployTestMesh(options?: TestDeviceOptions): Promise<TestMesh>;
}
