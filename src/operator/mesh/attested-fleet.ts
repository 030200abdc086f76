/** Undoes the choice of attested validators by a thief of the group keys (docs/protocol/attestation.md, section 8). */
import { AttestationLog__factory } from "../../../typechain-types/factories/AttestationLog__factory.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { RELEASES } from "../../ledger/release.js";
import { LedgerError } from "../../ledger/errors.js";
import type { TransactionSender } from "../../ledger/sender.js";

export type AttestedFleet = {
  /** The fleet in force; 0 if validators need no attestation. */
  readonly fleetId: bigint;
  /** False if the log is too old to undo a decision, so that the operators have to check the fleet. */
  readonly isRestored: boolean;
};

/** Returns undefined if no declared theft can have changed the fleet. @throws LedgerError */
export async function restoreAttestedFleet(
  ledger: MeshLedger,
  sender: TransactionSender,
): Promise<AttestedFleet | undefined> {
  const to = ledger.mesh.attestationLog;
  if (to === undefined || !RELEASES[await ledger.release()].disablesKeys) return undefined;
  const log = AttestationLog__factory.connect(to, ledger.endpoint.provider);
  if ((await ledger.contracts.recovery.suspectUntil()) === 0n || (await log.decisions()) === 0n) return undefined;
  try {
    const data = log.interface.encodeFunctionData("undoStolenDecisions");
    await sender.send({ to, data, action: "restore the fleet of attested validators" });
    return { fleetId: await log.validatorFleet(), isRestored: true };
  } catch (error) {
    if (!(error instanceof LedgerError) || error.code !== "reverted") throw error;
    // A log that lacks the function reverts without an error's name.
    if (error.details["error"] === "NothingToUndo") return undefined;
    return { fleetId: await log.validatorFleet(), isRestored: false };
  }
}
