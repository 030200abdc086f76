/** Hardhat's tools on a chain of EthereumJS, if `SWARMKEEP_ETHEREUMJS` is a folder with @ethereumjs/vm. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

import { createHardhatRuntimeEnvironment } from "hardhat/hre";
import type { network } from "hardhat";

import config from "../../../hardhat.config.js";
import { LOCAL_MNEMONIC } from "../../../src/ledger/local-node.js";

export const ETHEREUMJS = process.env["SWARMKEEP_ETHEREUMJS"];

export interface IndependentChain {
  readonly url: string;
  readonly connection: Awaited<ReturnType<typeof network.create>>;
  stop(): Promise<void>;
}

export async function startEthereumJs(hardfork: string): Promise<IndependentChain> {
  const program = fileURLToPath(new URL("./ethereumjs-node.mjs", import.meta.url));
  const child = spawn(process.execPath, [program, String(ETHEREUMJS), hardfork], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const [url] = (await Promise.race([
    once(createInterface({ input: child.stdout }), "line"),
    once(child, "exit").then(() => Promise.reject(new Error("the chain of EthereumJS did not start"))),
  ])) as [string];
  const networks = {
    ...config.networks,
    ethereumjs: { type: "http", chainType: "l1", url, accounts: { mnemonic: LOCAL_MNEMONIC } },
  };
  const hre = await createHardhatRuntimeEnvironment({ ...config, networks } as typeof config);
  const connection = (await hre.network.create("ethereumjs")) as unknown as IndependentChain["connection"];
  for (const { address } of await connection.ethers.getSigners()) {
    await connection.networkHelpers.setBalance(address, 10n ** 24n);
  }
  return {
    url,
    connection,
    stop: async () => {
      await connection.close();
      child.stdin.end();
      await once(child, "exit");
    },
  };
}
