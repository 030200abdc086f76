// Settings of the Solidity compiler. They are apart from hardhat.config.ts because the committed contracts depend on
// them, and on nothing else in that file.
import { homedir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** All checkouts of a user share this folder, so that the same sources are compiled once. */
export const SOLC_CACHE =
  process.env.SWARMKEEP_SOLC_CACHE ??
  join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "swarmkeep-tests", "solc");

const solc = (runs) => ({
  version: "0.8.37",
  // The compiler is a package that the lock file pins; Hardhat downloads nothing.
  path: fileURLToPath(import.meta.resolve("solc/soljson.js")),
  // `osaka` is the first fork with both EIP-2537 (BLS12-381) and EIP-7951 (P-256).
  settings: { viaIR: true, optimizer: { enabled: true, runs }, evmVersion: "osaka" },
});

export const PROFILE = {
  compilers: [solc(200)],
  overrides: {
    // The compiler shortens each 32-byte constant to instructions that compute it, unless told that they run often:
    // field arithmetic on Ed25519 names its prime in every instruction, and takes a third less gas this way.
    "contracts/libraries/Ed25519.sol": solc(1_000_000),
    // The ceremony is near the size that a chain takes (EIP-170).
    "contracts/KeyCeremony.sol": solc(100),
  },
  // Hardhat's `production` would compile each file by itself, which changes the metadata in the bytecode.
  isolated: false,
};

/** Returns, as text, the settings of a build profile that determine the bytecode of a source file. */
export function settingsOf(path, profile) {
  const { version, settings } = profile.overrides[path] ?? profile.compilers[0];
  const entries = Object.entries(settings).filter(([name]) => name !== "outputSelection");
  return JSON.stringify([version, entries.toSorted()]);
}
