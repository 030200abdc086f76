/** `hardhat swarm`: Hardhat's node and a local mesh in one process. */
import { join } from "node:path";

import type { HardhatRuntimeEnvironment } from "hardhat/types/hre";
import type { JsonRpcServer } from "hardhat/types/network";
import type { NewTaskActionFunction } from "hardhat/types/tasks";

import { areFree } from "../../base/net/free-ports.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { parseCount } from "../../base/runtime/option-values.js";
import { type StartedMesh, runLocalMesh } from "../../local/library.js";
import { LIMITS } from "../../local/limits.js";
import { tuneForColdCode } from "../../local/start-tuning.js";
import { HOST, NETWORK } from "../config.js";
import { throwForHardhat } from "../plugin-error.js";
import { explainOtherMesh, markAsDisposable, renewFolder } from "./disposable-folder.js";

/** Starts the network `node` of the config, as `hardhat node` does. */
async function startNode({ network }: HardhatRuntimeEnvironment, port: number): Promise<JsonRpcServer> {
  // Hardhat's server does not report a failure to listen.
  if (!(await areFree([port]))) {
    throw new SwarmkeepError(`another program uses the port ${port}, such as \`hardhat node\` or \`hardhat swarm\``, {
      kind: "environment",
      code: "port-taken",
      advice: "Stop it, or set swarmkeep.port in hardhat.config.ts.",
      details: { port },
    });
  }
  // Validators need a block every second. Those for transactions share its timestamp, which keeps the clock right.
  const override = { mining: { auto: true, interval: 1_000 }, allowBlocksWithSameTimestamp: true };
  const server = await network.createServer({ network: "node", override }, HOST, port);
  await server.listen();
  return server;
}

function report(rpc: string, { anchor, link, statusCommand }: StartedMesh): void {
  console.log(`
explorer  ${link("/")}
network   ${NETWORK}, at ${rpc}
anchor    ${anchor}

Keep the explorer's links private: their key opens the inventory of your devices.
The swarm runs until Ctrl-C, and its chain ends with it. In another terminal:

  npx hardhat swarm add lamp-1
  npx hardhat swarm revoke lamp-1
  npx hardhat swarm rotate
  npx hardhat swarm status
  ${statusCommand}
`);
}

async function run(hre: HardhatRuntimeEnvironment, givenDevices: string | undefined): Promise<void> {
  const { swarmkeep, paths } = hre.config;
  const { port, folder, ...settings } = swarmkeep;
  const devices = parseCount(givenDevices ?? String(settings.devices), "--devices", LIMITS.devices.maximum);
  // Ignition's path is not in the types without its plugin.
  const deployments = join((paths as { ignition?: string }).ignition ?? "ignition", "deployments");
  const rpc = `http://${HOST}:${port}`;
  const node = await startNode(hre, port);
  tuneForColdCode();
  try {
    await renewFolder(folder);
    await runLocalMesh({
      ...settings,
      devices,
      rpc,
      folder,
      context: "hardhat",
      oneProcess: true,
      artifacts: [paths.artifacts, deployments],
      onSigning({ link }) {
        // Only now is the folder's mesh known to be on this task's node.
        markAsDisposable(folder);
        console.log(`\nexplorer  ${link("/")}\n`);
      },
      onReady: (mesh) => report(rpc, mesh),
    });
  } catch (error) {
    throw explainOtherMesh(folder, error);
  } finally {
    void node.close();
  }
}

const swarm: NewTaskActionFunction<{ devices: string | undefined }> = async ({ devices }, hre) => {
  await run(hre, devices).catch(throwForHardhat);
  // After Ctrl-C. Hardhat's server would stay open as long as a client keeps its WebSocket.
  process.exit();
};

export default swarm;
