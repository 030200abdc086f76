/**
 * Re-exports the library for EIP-2335 keystores. The build bundles its code into this module, so that users need not
 * install the package and its dependencies, which take 6 MB.
 */
export { Keystore, isValidKeystore } from "@chainsafe/bls-keystore";
