// Does the work of `hardhat swarm` on a node that you run, without devices: deploys the contracts, and runs the
// validators and the explorer until Ctrl-C.
//   npx hardhat run scripts/deploy.ts --network localhost
import { config, network } from "hardhat";
import { exitWithError, runLocalMesh } from "swarmkeep/local";

const { networkConfig } = await network.create();
if (networkConfig.type !== "http") {
  console.error("Validators need a node that they can reach: run `npx hardhat node`, and add --network localhost.");
  process.exit(2);
}

const { folder, validators, spares, epochSeconds } = config.swarmkeep;
await runLocalMesh({
  rpc: await networkConfig.url.getUrl(),
  context: "hardhat",
  folder,
  validators,
  spares,
  epochSeconds,
  artifacts: [config.paths.artifacts, "ignition/deployments"], // the explorer decodes your own contracts
  onReady({ anchor, link, statusCommand }) {
    console.log(`\nexplorer      ${link("/")}`);
    console.log(`inventory     ${link("/inventory")}`);
    console.log(`trust anchor  ${link(`/address/${anchor}`)}`);
    console.log("Keep the links private: their key opens the inventory of your devices.");
    console.log("\nThe mesh runs until Ctrl-C. In another terminal:\n");
    console.log("  npx hardhat run scripts/swarm.ts --network localhost");
    console.log("  npx hardhat run scripts/device-agent.ts --network localhost");
    console.log("  npx hardhat run scripts/rotation.ts --network localhost");
    console.log(`  ${statusCommand}`);
  },
}).catch(exitWithError);
