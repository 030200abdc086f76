/** The package's exports that need no Hardhat. hardhat-example.scenario.test.ts loads the others. */
import manifest from "../../package.json" with { type: "json" };

const FOR_HARDHAT = new Set(["./hardhat", "./ignition"]);

export const LIBRARY_EXPORTS: readonly string[] = Object.keys(manifest.exports).filter(
  (name) => !FOR_HARDHAT.has(name),
);
