/** The fixture for contract developers: a mesh and its first device. */
import type { MeshAddresses, MeshContracts } from "../base/ledger/contracts.js";
import { foundTestMesh } from "./founding.js";
import { TestChain, type TestProvider } from "./chain.js";
import { type TestDevice, type TestDeviceOptions, enrolDevice, termsOf } from "./device.js";

/** A mesh whose group key is in the memory of the test. It needs no closing. */
export interface TestMesh {
  /** Address of the TrustAnchor, which your contract passes to `DeviceMessages`. */
  readonly anchor: `0x${string}`;
  readonly addresses: MeshAddresses;
  /** Contracts of ethers for reading; `connect` one to a signer to send transactions. */
  readonly contracts: MeshContracts;
  /** The first device. */
  readonly device: TestDevice;
  /** Registers and certifies another device. Missing options are those of the first device. */
  addDevice(options?: TestDeviceOptions): Promise<TestDevice>;
}

/**
 * Deploys the contracts of a mesh on a development chain, and certifies a device. Starts no process and writes no file.
 * @param options terms of the first device, and the defaults for later ones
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
  const terms = termsOf(options);
  const mesh = await foundTestMesh(await TestChain.open(provider));
  const { addresses, contracts } = mesh;
  const addDevice = async (own: TestDeviceOptions = {}): Promise<TestDevice> => enrolDevice(mesh, termsOf(own, terms));
  return { anchor: addresses.anchor as `0x${string}`, addresses, contracts, device: await addDevice(), addDevice };
}
