/** The task of `fleet run` that confirms the scopes of batches to the validators. */
import { pause } from "../../base/runtime/clock.js";
import { confirmBatchScopes } from "../../registrar/batch-scopes.js";
import type { DaemonTask } from "./daemon-task.js";
import { warn } from "../shared/warning.js";

/** Runs at the start and at each interval. A warning is not repeated while its cause lasts. */
export function scopesTask(intervalSeconds: number): DaemonTask {
  return async ({ context, session, signal }) => {
    const confirmed = new Set<number>();
    let known: readonly string[] = [];
    while (!signal.aborted) {
      // The task for channel keys reports an unreachable ledger.
      const warnings = await confirmBatchScopes(session, confirmed).catch(() => known);
      for (const warning of warnings) if (!known.includes(warning)) warn(context, warning);
      known = warnings;
      await pause(1_000 * intervalSeconds, signal);
    }
  };
}
