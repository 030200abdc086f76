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
export * from "./named/testing.js";
