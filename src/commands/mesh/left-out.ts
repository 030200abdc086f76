/** The root's certificates that validators leave out, in `swarmkeep mesh status`. */
import type { MeshLedger } from "../../committee/client/ledger.js";
import { LedgerError } from "../../ledger/errors.js";
import { IF_STOLEN, readLeftOut } from "../../operator/mesh/root-state.js";

export async function leftOutStatus(ledger: MeshLedger) {
  try {
    const found = await readLeftOut(ledger);
    return {
      report: found.length === 0 ? undefined : found,
      lines: found.map((one) => `LEFT OUT     ${one}. ${IF_STOLEN}`),
    };
  } catch (error) {
    if (!(error instanceof LedgerError)) throw error;
    return { report: undefined, lines: [`left out     unknown: ${error.message}`], failure: error };
  }
}
