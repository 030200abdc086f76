/** Migrates batches that a registrar before 0.4.0 stored: they lack the marker file that releases their keys. */
import { agreedByMoreThan } from "../../base/statements/quorum.js";
import { release } from "./keyed-batch.js";
import { type Holding, missingOf } from "./survey.js";

/**
 * Marks a batch as released, which allows this account to send its keys, if more than f members already store them.
 * That shows that this account has sent them.
 * @returns whether any batch was marked
 */
export async function releaseUnmarked(holdings: readonly Holding[], f: number, account: string): Promise<boolean> {
  const witnesses = holdings.filter((one) => !one.isReleased && missingOf(one) === 0);
  const sent = agreedByMoreThan(
    f,
    witnesses.map(({ keyed }) => keyed),
  );
  for (const { batch } of sent) await release(batch, account);
  return sent.length > 0;
}
