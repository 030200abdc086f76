/** Registrars before version 0.4.0 uploaded channel keys without naming the validator that they were for. */
import type { KeyCount } from "../../ca/core/messages.js";

/**
 * Splits a validator's keys of a batch into those that count as its own, and the rest. Keys without a recipient may be
 * another member's. They count only if the batch is not marked as released, as is the case if such a registrar sent it.
 */
export function countedKeys(count: KeyCount | undefined, isReleased: boolean): { held: number; unconfirmed: number } {
  const { all = 0, addressed = 0 } = count ?? {};
  const held = isReleased ? addressed : all;
  return { held, unconfirmed: Math.max(0, all - held) };
}
