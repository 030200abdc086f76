/** Sums of fees. The database adds gwei, since wei exceed the range of its numbers. */
import type { Database } from "./database.js";

const GWEI = 10n ** 9n;

/** Sum of the fees of `transactions`, as a column `gwei`. */
export const FEES = "sum(gasUsed * (gasPrice / 1e9)) AS gwei";

export function inWei(gwei: number): bigint {
  return BigInt(Math.round(gwei)) * GWEI;
}

export function inGwei(wei: bigint): number {
  return Number(wei / GWEI);
}

/**
 * Costs of the mesh's transactions on a day.
 * @param day days since 1970, UTC
 * @param purposes by default all
 */
export function costOf(
  database: Database,
  day: number,
  purposes?: readonly string[],
): { readonly gas: number; readonly wei: bigint } {
  const some = purposes === undefined ? "" : `AND purpose IN (${purposes.map(() => "?").join(", ")})`;
  const sum = database.get<{ gas: number | null; gwei: number | null }>(
    `SELECT sum(gasUsed) AS gas, ${FEES} FROM transactions WHERE day = ? ${some}`,
    day,
    ...(purposes ?? []),
  );
  return { gas: sum?.gas ?? 0, wei: inWei(sum?.gwei ?? 0) };
}
