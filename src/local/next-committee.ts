/** Waits for a rotation of a local mesh that another process runs. */
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { nothingRunning, until, untilRead } from "./local-mesh.js";
import { awaitReady } from "./ready-file.js";

/** Time allowed after the end of an epoch: enough for a key ceremony to fail twice, and be repeated. */
const HANDOVER_SECONDS = 300;

/**
 * Waits until a committee of a later epoch is in office, and its members know it.
 * @param folder data folder of the mesh
 * @throws SwarmkeepError `no-rotation`, `mesh-not-running`, `too-slow`
 */
export async function awaitCommitteeAfter(ledger: MeshLedger, folder: string, epoch: bigint): Promise<void> {
  const { anchor, groupKeys } = ledger.contracts;
  const { epochSeconds } = await anchor.parameters();
  if (epochSeconds === 0n) {
    throw new SwarmkeepError(`the mesh in ${folder} was created without rotation`, {
      kind: "usage",
      code: "no-rotation",
      advice:
        "Create a new mesh: restart the node and run scripts/deploy.ts again, or use `swarmkeep up --fresh --spares 1 --rotate 1m`.",
      details: { folder },
    });
  }
  const running = nothingRunning();
  const seconds = Number(epochSeconds) + HANDOVER_SECONDS;
  await until(running, `a committee after that of epoch ${epoch} is in office`, seconds, async () => {
    // The node can outlive the validators.
    await awaitReady(folder);
    return (await groupKeys.epoch()) > epoch;
  });
  await untilRead({ ledger, running });
}
