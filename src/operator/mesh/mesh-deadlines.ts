/** Reads the deadlines of a mesh for commands. */
import type { Deadline } from "../../base/statements/deadlines.js";
import type { StateLedger } from "../../committee/client/mesh-state.js";
import { crossCertificateOf } from "../../ca/client/roots/ledger-certificates.js";
import { ledgerDeadlines } from "../../ca/core/ledger-deadlines.js";
import { readCertifiedState } from "./root-state.js";
import { runningOverlap } from "../../ca/client/roots/ledger-overlap.js";

/**
 * Returns the expiry deadlines of the root certificate and its overlap, of grants and of shards.
 * @throws LedgerError as `readMeshState`
 */
export async function readDeadlines(ledger: StateLedger): Promise<Deadline[]> {
  const { projection, records } = await readCertifiedState(ledger, ["shards"]);
  return ledgerDeadlines(
    projection,
    records,
    crossCertificateOf(projection),
    runningOverlap(projection, projection.time),
  );
}
