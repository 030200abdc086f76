/** Funds for accounts on a development chain, from an unlocked account of its node or from a well-known one. */
import { HDNodeWallet } from "ethers";

import type { Endpoint } from "../../base/ledger/endpoint.js";
import { LedgerError } from "../../base/ledger/errors.js";
import { LOCAL_CHAIN_ID, LOCAL_MNEMONIC } from "../../base/ledger/local-node.js";
import { pause } from "../../base/runtime/clock.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";
import { firstEndpoint, withSender } from "./ledger.js";

/** Sends `wei` from the node's first account to each of `accounts`. @throws LedgerError `unsendable` on any other chain. */
export async function fundFromNode(endpoint: Endpoint, accounts: readonly string[], wei: bigint): Promise<void> {
  const unlocked = (await endpoint.send("eth_accounts").catch(() => [])) as readonly string[];
  const from = unlocked[0];
  if (from === undefined && endpoint.chainId === LOCAL_CHAIN_ID) return fundFromMnemonic(endpoint, accounts, wei);
  if (from === undefined) {
    throw new LedgerError("unsendable", `${endpoint.label} has no unlocked account: it is not a development node`);
  }
  const value = `0x${wei.toString(16)}`;
  const hashes: unknown[] = [];
  for (const to of accounts) hashes.push(await endpoint.send("eth_sendTransaction", [{ from, to, value }]));
  for (const hash of hashes) {
    while ((await endpoint.send("eth_getTransactionReceipt", [hash])) === null) {
      await pause(100);
    }
  }
}

/** geth has no unlocked accounts, except in its development mode. */
async function fundFromMnemonic(endpoint: Endpoint, accounts: readonly string[], value: bigint): Promise<void> {
  await withSender(endpoint, HDNodeWallet.fromPhrase(LOCAL_MNEMONIC), (sender) =>
    Promise.all(accounts.map((to) => sender.send({ to, data: "0x", value, action: `fund ${to}` }))),
  );
}

/** Sends an ether to an account without funds if the mesh is on a chain of this machine. @returns whether it has funds there */
export async function fundLocally({ rpc, chainId }: MeshFile, account: string): Promise<boolean> {
  if (chainId !== LOCAL_CHAIN_ID) return false;
  const endpoint = await firstEndpoint(rpc, chainId);
  try {
    if (BigInt(String(await endpoint.send("eth_getBalance", [account, "latest"]))) === 0n) {
      await fundFromNode(endpoint, [account], 10n ** 18n);
    }
    return true;
  } finally {
    endpoint.close();
  }
}
