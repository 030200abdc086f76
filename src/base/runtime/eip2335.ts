/** The library for keystores of EIP-2335. The build bundles this file with its packages, which take 6 MB if they are installed. */
export { Keystore, isValidKeystore } from "@chainsafe/bls-keystore";
