/** Suspends devices. */
import { changeHolds, changeListing } from "../listing-changes.js";
import type { RegistrarSession } from "../session.js";
import type { ChangeResult, DevicesRequest, PartRunner } from "./changes.js";

export type HoldResult = ChangeResult & {
  /** The indexes of the devices that this call has put on hold. */
  readonly held: readonly number[];
};

/**
 * Suspends devices until they are released. Verifiers refuse them from the next revocation head on.
 * @throws SwarmkeepError `revoked` if one of them is revoked, `no-such-device`, `ambiguous-device`; errors of the ledger
 * @example
 * ```ts
 * const { held } = await hold(session, { devices: ["SN-2"] });
 * (await hold(session, { devices: ["SN-2"] })).already; // => held
 * ```
 */
export function hold(session: RegistrarSession, request: DevicesRequest, runPart?: PartRunner): Promise<HoldResult> {
  return changeListing(session, "hold", request, async (connection, indexes, author) => {
    const { changed, ...result } = await changeHolds(session, connection, { kind: "hold", author, indexes, runPart });
    return { held: changed, ...result };
  });
}
