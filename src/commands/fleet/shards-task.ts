/** The task of `fleet run` that warns if the ledger's shards are not those that the registrar's folder has chosen. */
import { pause } from "../../base/runtime/clock.js";
import { withLedger } from "../../committee/client/ledger.js";
import { shardDifferences } from "../../shards/client/registrar/own-shards.js";
import { warningsOf } from "../../terminal/command.js";
import type { DaemonTask } from "./daemon-task.js";

/** Checks at the start and at each interval. A warning is not repeated while its cause lasts. */
export function shardsTask(intervalSeconds: number): DaemonTask {
  return async ({ context, registrar: { mesh, address, folder }, signal }) => {
    let known: ReadonlySet<string> = new Set();
    while (!signal.aborted) {
      // The task for channel keys reports an unreachable ledger.
      const found = await withLedger(mesh, (ledger) => shardDifferences(ledger, address, folder.file("shards"))).catch(
        () => undefined,
      );
      for (const one of found ?? []) if (!known.has(one.message)) warningsOf(context)(one);
      if (found !== undefined) known = new Set(found.map(({ message }) => message));
      await pause(1_000 * intervalSeconds, signal);
    }
  };
}
