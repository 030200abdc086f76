/** The fixture for contract developers: a mesh and its first device. */
import type { MeshAddresses, MeshContracts } from "../ledger/contracts.js";
import { foundTestMesh } from "./founding.js";
import { TestChain, type TestProvider } from "./chain.js";
import { type TestDevice, type TestDeviceOptions, enrolDevice, profileOf } from "./device.js";

/** A mesh whose group key is in the memory of the test. It needs no closing. */
export interface TestMesh {
  /** Address of the TrustAnchor, which your contract passes to `DeviceMessages`. */
  readonly anchor: `0x${string}`;
  readonly addresses: MeshAddresses;
  /** Read-only ethers contracts. To send transactions, `connect` a contract to a signer. */
  readonly contracts: MeshContracts;
  /** The first device. */
  readonly device: TestDevice;
  /** Registers and certifies another device. Options default to the first device's options. */
  addDevice(options?: TestDeviceOptions): Promise<TestDevice>;
}

/**
 * Deploys the contracts of a mesh on a development chain, and certifies a device. Starts no process and writes no file.
 * @param options settings for the first device, and the defaults for later devices
 * @throws SwarmkeepError `not-development-chain`, `hardfork-too-old`, `bad-provider`, `bad-test-value`, `deployment-failed`
 * @example
 * ```ts
 * const { contracts, device } = await deployTestMesh(provider, { scope: "grp:meters" });
 * const message = await device.sign(address, "0x2a");
 * message.certificate.scope; // => "grp:meters"
 * await device.revoke();
 * await contracts.revocations.isRevoked(device.index); // => true
 * ```
 */
export async function deployTestMesh(provider: TestProvider, options: TestDeviceOptions = {}): Promise<TestMesh> {
  const profile = profileOf(options);
  const mesh = await foundTestMesh(await TestChain.open(provider));
  const { addresses, contracts } = mesh;
  const addDevice = async (own: TestDeviceOptions = {}): Promise<TestDevice> =>
    enrolDevice(mesh, profileOf(own, profile));
  return { anchor: addresses.anchor as `0x${string}`, addresses, contracts, device: await addDevice(), addDevice };
}
