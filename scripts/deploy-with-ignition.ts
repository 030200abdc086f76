// Does the same as deploy.ts, but Hardhat Ignition deploys the contracts from this checkout's artifacts:
//   npx hardhat run scripts/deploy-with-ignition.ts --network localhost
import { config, network } from "hardhat";
import { exitWithError, runLocalMesh } from "swarmkeep/local";

import Mesh from "../deploy/modules/Mesh.js";

const { networkConfig, ignition } = await network.create();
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
  // Each mesh has its own nonce, and so its own journal in deploy/deployments.
  deployModule: (parameters) => {
    const deploymentId = `mesh-${parameters.nonce.slice(2, 10)}`;
    console.log(`  For the addresses: npx hardhat ignition status ${deploymentId}`);
    return ignition.deploy(Mesh, { parameters: { Mesh: parameters }, deploymentId });
  },
  onReady: ({ link }) =>
    console.log(`\nexplorer  ${link("/")} (keep this link private)\n\nThe mesh runs until Ctrl-C.`),
}).catch(exitWithError);
