/** Ends the registrar's holds of devices. */
import { readMeshState } from "../../committee/client/mesh-state.js";
import { changeHolds, changeListing } from "../listing-changes.js";
import type { RegistrarSession } from "../session.js";
import type { ChangeResult, DevicesRequest, PartRunner } from "./changes.js";

export type ReleaseResult = ChangeResult & {
  /** The indexes of the devices whose hold this call has ended. */
  readonly released: readonly number[];
  /** The named devices that verifiers still refuse, until they pass an attestation. A registrar cannot end that hold. */
  readonly heldForAttestation: readonly number[];
};

/**
 * Ends the holds of devices.
 * @throws SwarmkeepError `revoked` if one of them is revoked, `no-such-device`, `ambiguous-device`, `mesh-moving`;
 *   errors of the ledger
 * @example
 * ```ts
 * const { held } = await hold(session, { devices: ["SN-3"] });
 * (await release(session, { devices: ["SN-3"] })).released; // => held
 * (await release(session, { devices: ["SN-3"] })).transactions; // => []
 * ```
 */
export function release(
  session: RegistrarSession,
  request: DevicesRequest,
  runPart?: PartRunner,
): Promise<ReleaseResult> {
  return changeListing(session, "release", request, async (connection, indexes, author) => {
    const { bitmap } = (await readMeshState(connection.ledger, { contracts: ["attestations"] })).projection;
    const { changed, ...result } = await changeHolds(session, connection, {
      kind: "release",
      author,
      indexes,
      runPart,
    });
    return { released: changed, heldForAttestation: indexes.filter((index) => bitmap.isUnattested(index)), ...result };
  });
}
