/** The deadlines in `swarmkeep mesh status`. */
import { LedgerError } from "../../ledger/errors.js";
import { type Deadline, describeDeadline, remedyOf, reportOf, stateOf } from "../../base/statements/deadlines.js";
import { nowSeconds } from "../shared/trust.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { readEndings } from "../../operator/mesh/mesh-deadlines.js";
import { JOINT_DEADLINES } from "../../shards/ledger/joint-deadlines.js";
import { mostUrgent } from "../../ca/core/ledger-deadlines.js";

/** @param ofDocuments the deadlines of the P-256 issuer and the root CRLs, which are printed separately */
export async function deadlineStatus(ledger: MeshLedger, ofDocuments: readonly Deadline[]) {
  const now = nowSeconds();
  const lineOf = (one: Deadline): string =>
    stateOf(one, now) === "valid"
      ? `deadline     ${describeDeadline(one, now)}`
      : `DEADLINE     ${describeDeadline(one, now)}. ${remedyOf(one)}`;
  try {
    const { deadlines, fleets } = await readEndings(ledger, JOINT_DEADLINES);
    const found = mostUrgent(deadlines, now);
    return {
      endings: { deadlines: [...deadlines, ...ofDocuments], fleets },
      report: mostUrgent([...found, ...ofDocuments], now).map((one) => reportOf(one, now)),
      lines: found.map(lineOf),
    };
  } catch (error) {
    // Report the failure instead of throwing: the rest of the status needs neither old blocks nor a validator.
    if (!(error instanceof LedgerError)) throw error;
    return { endings: undefined, report: undefined, lines: [`deadline     unknown: ${error.message}`], failure: error };
  }
}
