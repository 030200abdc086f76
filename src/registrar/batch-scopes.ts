/**
 * Sends the scopes of batches that lie in another fleet's group. The folder cannot tell whether the validators have
 * them: a transfer of the fleet voids the pages, and a recovery may lose them.
 */
import { batchesInForeignGroups, giveBatchScopes } from "../fleet/batch-scope.js";
import type { RegistrarSession } from "./session.js";

/**
 * Takes a folder turn only if there is something to send.
 * @param confirmed the first indexes of the batches that need not be sent again. This call adds to it
 * @returns a warning for each fleet whose scopes the validators have not taken
 */
export function confirmBatchScopes(session: RegistrarSession, confirmed = new Set<number>()): Promise<string[]> {
  return session.connected(async ({ ledger, validators }) => {
    const warnings: string[] = [];
    for (const fleet of await batchesInForeignGroups(ledger, session.registrar)) {
      const batches = fleet.batches.filter(({ base }) => !confirmed.has(base));
      if (batches.length === 0) continue;
      const unsent = await session.inTurn(({ registrar }) =>
        giveBatchScopes(ledger, validators, registrar, { ...fleet, batches }),
      );
      if (unsent.length === 0) for (const { base } of batches) confirmed.add(base);
      warnings.push(...unsent);
    }
    return warnings;
  });
}
