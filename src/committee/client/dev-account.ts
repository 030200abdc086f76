/** Funds for accounts on a development chain, from an unlocked account of its node or from a well-known one. */
import { HDNodeWallet } from "ethers";

import * as v from "../../base/encoding/schema.js";
import { readAnswer } from "../../ledger/answers.js";
import type { Endpoint } from "../../ledger/endpoint.js";
import { LedgerError } from "../../ledger/errors.js";
import { LOCAL_CHAIN_ID, LOCAL_MNEMONIC } from "../../ledger/local-node.js";
import { pause } from "../../base/runtime/clock.js";
import type { MeshFile } from "../../base/runtime/mesh-file.js";
import { withSender } from "./ledger.js";
import { openCommandEndpoints } from "../../ledger/endpoints/group.js";

/** Sends `wei` from the node's first account to each of `accounts`. @throws LedgerError `unsendable` on any other chain. */
export async function fundFromNode(endpoint: Endpoint, accounts: readonly string[], wei: bigint): Promise<void> {
  const unlocked = readAnswer(v.strings, await endpoint.send("eth_accounts").catch(() => []), endpoint.label);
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

/** Pays from the well-known development mnemonic, because geth has unlocked accounts only in its development mode. */
async function fundFromMnemonic(endpoint: Endpoint, accounts: readonly string[], value: bigint): Promise<void> {
  await withSender(endpoint, HDNodeWallet.fromPhrase(LOCAL_MNEMONIC), (sender) =>
    Promise.all(accounts.map((to) => sender.send({ to, data: "0x", value, action: `fund ${to}` }))),
  );
}

/**
 * Sends one ether to an empty account if the mesh runs on a local development chain.
 * @returns whether the account is now funded on such a chain
 */
export async function fundLocally({ rpc, chainId }: MeshFile, account: string): Promise<boolean> {
  if (chainId !== LOCAL_CHAIN_ID) return false;
  const endpoint = openCommandEndpoints({ rpc, chainId });
  try {
    if (BigInt(String(await endpoint.send("eth_getBalance", [account, "latest"]))) === 0n) {
      await fundFromNode(endpoint, [account], 10n ** 18n);
    }
    return true;
  } finally {
    endpoint.close();
  }
}
