/**
 * Checks that a chain has the mesh's anchor contract. Comparing chain ids is not enough, because a development chain
 * that was reset keeps its id but loses its contracts.
 */
import type { Endpoint } from "./endpoint.js";
import { LedgerError } from "./errors.js";

/**
 * @param deployedBlock first block that can have transactions of the mesh
 * @throws LedgerError `no-mesh` if there is no contract at the anchor's address, `behind` while the node synchronises
 */
export async function expectAnchor(endpoint: Endpoint, anchor: string, deployedBlock: number): Promise<void> {
  if ((await endpoint.send("eth_getCode", [anchor, "latest"])) !== "0x") return;
  const head = Number(await endpoint.send("eth_blockNumber"));
  const isSyncing = (await endpoint.send("eth_syncing").catch(() => false)) !== false;
  if (isSyncing) {
    throw new LedgerError("behind", `${endpoint.label} is at block ${head} and still synchronising`, { head });
  }
  const [found, expected] = [`chain ${endpoint.chainId} at ${endpoint.label}`, `the trust anchor ${anchor}`];
  const message =
    head < deployedBlock
      ? `${found} was reset: it ends at block ${head}, but the mesh was deployed after block ${deployedBlock}`
      : `${found} is not the mesh's chain, or was reset: there is no contract at ${expected}`;
  const advice = "Start the node with its previous data, or use the mesh file of a mesh on this chain.";
  throw new LedgerError("no-mesh", message, { anchor, head, deployedBlock }, undefined, advice);
}
