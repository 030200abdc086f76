/** Separate from `tools.ts`, which child processes load with the built sources, where `scripts` is missing. */
import { canShiftClock } from "../scripts/tooling/test-clock.mjs";

/** Defines a group of tests that need libfaketime. Without it they are skipped as in `withTool`, which fails the gate. */
export function withShiftedClock(title: string, define: () => void): void {
  if (canShiftClock()) describe(title, define);
  else it.skip(`${title}: install libfaketime to run these`);
}
