/** Checks that a registrar's fleets are tightened. */
import { shellWord } from "../../base/statements/shell.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { grantsAndFleets } from "../../fleet/grants.js";
import { tighteningsOf, untightenedRisk } from "../../fleet/tightening.js";
import { type Finding, advised, ok } from "./finding.js";

/** @param path of the registrar's folder */
export async function checkTightenedFleets(ledger: MeshLedger, account: string, path: string): Promise<Finding[]> {
  const own = [...(await grantsAndFleets(ledger)).fleets.values()].filter(({ registrar }) => registrar === account);
  const states = await tighteningsOf(
    ledger,
    own.map(({ fleetId }) => Number(fleetId)),
  );
  return own.map(({ fleetId, policy }) => {
    const isTightened = states.get(Number(fleetId));
    if (isTightened === true) return ok("fleets", `fleet ${fleetId} is tightened`);
    // The check `signing` reports an outage, during which no fleet can be tightened.
    if (isTightened === undefined)
      return ok("fleets", `too few validators answer to show whether fleet ${fleetId} is tightened`);
    return advised(
      "fleets",
      `fleet ${fleetId} is not tightened: ${untightenedRisk({ joinMethods: Number(policy.joinMethods) })}`,
      `Run \`swarmkeep fleet tighten --fleet ${fleetId} --data ${shellWord(path)}\`.`,
    );
  });
}
