/**
 * Detects that a serial number, MAC address or name may also belong to a device of a missing fleet, so that a
 * revocation or hold by that label has perhaps reached only a copy.
 */
import type { SwarmkeepError } from "../base/runtime/errors.js";
import { refused } from "../base/statements/errors.js";
import { type FoundDevice, deviceInWords } from "../fleet/answers/device-finder.js";
import { fleetsInWords, missingFleetRemedy, missingFleets } from "../fleet/missing-fleets.js";
import type { Confined } from "./requests.js";
import type { RegistrarSession } from "./session.js";

/** Returns the error to report once the devices are changed. It must not prevent that, since one may be stolen. */
export async function possibleCopy(
  session: RegistrarSession,
  devices: readonly FoundDevice[],
  { withinFleets }: Confined = {},
): Promise<SwarmkeepError | undefined> {
  const labelled = devices.filter(({ by }) => by !== "index" && by !== "cert");
  if (labelled.length === 0) return undefined;
  const missing = await session.connected(({ ledger }) => missingFleets(ledger, session));
  const [oldest] = missing;
  // A fleet can only repeat an earlier one.
  const copy = oldest && labelled.find(({ device }) => (device?.fleetId ?? 0) > oldest.fleetId);
  if (oldest === undefined || copy === undefined) return undefined;
  const earlier = missing.filter(({ fleetId }) => fleetId < (copy.device?.fleetId ?? 0));
  const where = withinFleets === undefined ? fleetsInWords(earlier) : "an earlier fleet";
  return refused(
    "fleet-missing",
    `${deviceInWords(copy)} may be only a copy: the real device is unchanged if it is in ${where}, which the registrar's folder lacks`,
    `${missingFleetRemedy(oldest)} If you mean only device ${copy.index}, name it as index:${copy.index}.`,
  );
}
