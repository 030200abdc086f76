/** Tightens fleets without a command: a new one at its registration, and the others in the rounds of the daemon. */
import { SwarmkeepError } from "../base/runtime/errors.js";
import { describeLockOut, lockOutRemedy, lockedOutClients } from "../fleet/locked-out-clients.js";
import { untilBatchIsFinal } from "./final-batch.js";
import type { RegisterResult } from "./operations/register-types.js";
import { type TightenResult, tighten } from "./operations/tighten.js";
import type { RegistrarSession } from "./session.js";

/** @throws SwarmkeepError `clients-locked-out`; the errors of `tighten` and of `lockedOutClients` */
export function tightenUnlessLockingOut(session: RegistrarSession, fleet: number): Promise<TightenResult> {
  const confirm = async (): Promise<void> => {
    const clients = await session.connected(({ ledger }) => lockedOutClients(ledger, session.registrar.wallet, fleet));
    if (clients.length === 0) return;
    throw new SwarmkeepError(describeLockOut(fleet, clients), {
      kind: "refused",
      code: "clients-locked-out",
      advice: lockOutRemedy(fleet),
      details: { fleet },
    });
  };
  return tighten(session, { fleet, confirm });
}

/**
 * Tightens the fleet that a batch has founded, once validators can know it.
 * @returns a warning if that fails, since the batch is registered by now
 */
export async function tightenFounded(
  session: RegistrarSession,
  batch: string,
  { fleet, gasUsed }: Pick<RegisterResult, "fleet" | "gasUsed">,
): Promise<string[]> {
  try {
    // Without a committee, the wait would be in vain.
    await session.connected(({ validators }) => validators());
    await untilBatchIsFinal(session, batch);
    // A fleet that was registered just now has no clients.
    await (gasUsed === null ? tightenUnlessLockingOut(session, fleet) : tighten(session, { fleet }));
    return [];
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || error.code === "batch-reorganised") throw error;
    const remedy =
      error.code === "clients-locked-out" ? error.advice : "Repeat the registration, or start `swarmkeep fleet run`.";
    return [`fleet ${fleet} is not tightened yet: ${error.message}. ${remedy}`];
  }
}
