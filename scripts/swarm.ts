// Fifty devices in four districts join, renew and authenticate one another until Ctrl-C, and one is revoked. Run it
// while deploy.ts is running:
//   npx hardhat run scripts/swarm.ts --network localhost
import { config } from "hardhat";
import { exitWithError, runSampleSwarm } from "swarmkeep/local";

const stop = new AbortController();
process.on("SIGINT", () => stop.abort());

await runSampleSwarm(config.swarmkeep.folder, { devices: 50, signal: stop.signal }).catch(exitWithError);
console.log("\nThe devices have stopped. The next run continues with them.");
