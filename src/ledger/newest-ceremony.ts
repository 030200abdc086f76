/** The newest key ceremony, the only one that the contract stores. */
import type { MeshContracts } from "./contracts.js";

type KeyCeremony = Pick<MeshContracts["ceremony"], "current" | "statusOf">;

export interface NewestCeremony {
  readonly number: bigint;
  readonly status: Awaited<ReturnType<KeyCeremony["statusOf"]>>;
}

/**
 * Returns the newest ceremony, or undefined if none has started. Retries if another starts between the two contract
 * calls.
 */
export async function newestCeremony(ceremony: KeyCeremony): Promise<NewestCeremony | undefined> {
  for (let number = await ceremony.current(); number !== 0n;) {
    try {
      return { number, status: await ceremony.statusOf(number) };
    } catch (error) {
      const newest = await ceremony.current();
      if (newest === number) throw error;
      number = newest;
    }
  }
  return undefined;
}
