/** Reads the deadlines of a mesh for commands. */
import type { Deadline } from "../../base/statements/deadlines.js";
import { type StateLedger, readMeshState } from "../../committee/client/mesh-state.js";
import { ledgerDeadlines } from "../../ca/core/ledger-deadlines.js";

/**
 * Returns the expiry deadlines of the root certificate, of grants and of shards.
 * @throws LedgerError as `readMeshState`
 */
export async function readDeadlines(ledger: StateLedger): Promise<Deadline[]> {
  const { projection, records } = await readMeshState(ledger, { contracts: ["shards"] });
  return ledgerDeadlines(projection, records);
}
