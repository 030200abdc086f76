// Deploys the contracts to a development node, and runs four validators and the explorer until Ctrl-C:
//   npx hardhat run scripts/deploy.ts --network localhost
import { network } from "hardhat";
import { exitWithError, runLocalMesh } from "swarmkeep/local";

const { networkConfig } = await network.create();
if (networkConfig.type !== "http") {
  console.error("Validators need a node that they can reach: run `npx hardhat node`, and add --network localhost.");
  process.exit(2);
}

await runLocalMesh({
  rpc: await networkConfig.url.getUrl(),
  folder: ".swarmkeep.hardhat",
  context: "hardhat",
  onReady({ anchor, explorer, statusCommand }) {
    console.log(`\nexplorer      ${explorer}`);
    console.log(`trust anchor  ${explorer}/address/${anchor}`);
    console.log("\nThe mesh runs until Ctrl-C. In another terminal:\n");
    console.log("  npx hardhat run scripts/device-agent.ts --network localhost");
    console.log(`  ${statusCommand}`);
  },
}).catch(exitWithError);
