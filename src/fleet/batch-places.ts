/**
 * Matches a registrar's batch folders with the batches on the ledger. They can disagree after a restore or a killed
 * command.
 */
import { join } from "node:path";

import { toHex0x } from "../base/encoding/hex.js";
import type { Batch, Projection } from "../ledger/projection.js";
import { JOIN_METHOD } from "../base/statements/cose.js";
import { type BatchFacts, batchNames, openBatchFolder } from "./batch-folder.js";

/** Looks up a batch's fleet and batch numbers on the ledger, ignoring the numbers recorded in its folder. */
export function placeIn(projection: Projection, { base, manifestRoot }: BatchFacts): BatchFacts["registered"] {
  const found = projection.batchOf(BigInt(base));
  if (found?.manifestRoot !== toHex0x(manifestRoot) || Number(found.base) !== base) return undefined;
  return { fleetId: Number(found.fleetId), batch: Number(found.batch) };
}

/**
 * Returns the batches of an account that have no readable folder in `batches`, in fleets that allow pre-shared keys.
 */
export async function absentBatches(projection: Projection, account: string, batches: string): Promise<Batch[]> {
  const roots = new Set<string>();
  for (const name of await batchNames(batches)) {
    const batch = await openBatchFolder(join(batches, name)).catch(() => undefined);
    if (batch !== undefined) roots.add(toHex0x(batch.facts.manifestRoot));
  }
  return [...projection.fleets.values()]
    .filter(({ registrar }) => registrar.toLowerCase() === account.toLowerCase())
    .filter(({ policy }) => (Number(policy.joinMethods) & JOIN_METHOD.preSharedKey) !== 0)
    .flatMap((fleet) => fleet.batches.filter(({ manifestRoot }) => !roots.has(manifestRoot)));
}
