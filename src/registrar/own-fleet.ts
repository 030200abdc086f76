/** Finds the fleet that a request names. */
import { refused } from "../base/statements/errors.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { fleetIn, grantsAndFleets } from "../fleet/grants.js";
import type { Fleet } from "../ledger/projection.js";
import { type Confined, isWithin } from "./requests.js";
import type { RegistrarSession } from "./session.js";

/** @throws SwarmkeepError `no-such-fleet`, `not-registrar` */
export async function ownFleet(
  session: RegistrarSession,
  ledger: MeshLedger,
  request: Confined,
  fleet: number,
): Promise<Fleet> {
  const { fleets } = await grantsAndFleets(ledger);
  const registered = fleetIn({ fleets: isWithin(request, fleet) ? fleets : new Map() }, BigInt(fleet));
  if (registered.registrar.toLowerCase() !== session.account.toLowerCase()) {
    throw refused(
      "not-registrar",
      `${session.account} is not the registrar of fleet ${fleet}`,
      "Check the fleet's number, and use the folder of its registrar.",
    );
  }
  return registered;
}
