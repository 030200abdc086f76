/** Passes a finalised block to the modules of a daemon. */
import type { Logger } from "../base/runtime/log.js";
import type { DaemonModule } from "../committee/node/module.js";
import type { FinalisedBlock } from "../committee/node/signing-status.js";

/**
 * Runs the step of each module in order. A failure is logged and does not skip the later modules: one that recurs with
 * every block would otherwise stop revocation heads too.
 */
export async function stepModules(
  modules: readonly Pick<DaemonModule, "onFinalised">[],
  finalised: FinalisedBlock,
  log: Logger,
): Promise<void> {
  for (const module of modules) {
    try {
      await module.onFinalised?.(finalised);
    } catch (error) {
      log.warn({ error }, "a step failed; trying again with the next block");
    }
  }
}
