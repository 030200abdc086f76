/** Sends the scopes of batches that the validators need and lack, as after an upload that failed. */
import { giveBatchScope, unconfirmedBatches } from "../fleet/batch-scope.js";
import type { RegistrarSession } from "./session.js";

/** Takes a folder turn only if there is something to send. @returns a warning for each scope that is still unsent */
export function confirmBatchScopes(session: RegistrarSession): Promise<string[]> {
  return session.connected(async ({ ledger, validators }) => {
    const warnings: string[] = [];
    for (const batch of await unconfirmedBatches(ledger, session.registrar))
      warnings.push(...(await session.inTurn(({ registrar }) => giveBatchScope(ledger, validators, registrar, batch))));
    return warnings;
  });
}
