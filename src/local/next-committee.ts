/** Rotations of a local mesh that another process runs. */
import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";

import { SwarmkeepError } from "../base/runtime/errors.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { HANDOVER } from "../operator/proposals/kinds/handover.js";
import type { RegistrarSession } from "../registrar/session.js";
import { approveIn } from "./local-approvals.js";
import { nothingRunning, patiently, until, untilRead } from "./local-mesh.js";
import { awaitReady } from "./ready-file.js";

/** Time allowed after the end of an epoch: enough for a key ceremony to fail twice, and be repeated. */
const HANDOVER_SECONDS = 300;

/**
 * Waits until a committee of a later epoch is in office, and its members know it.
 * @param folder data folder of the mesh
 * @throws SwarmkeepError `no-rotation`, `mesh-not-running`, `too-slow`
 */
export async function awaitCommitteeAfter(ledger: MeshLedger, folder: string, epoch: bigint): Promise<void> {
  const running = nothingRunning();
  const seconds = (await epochSecondsOf(ledger, folder)) + HANDOVER_SECONDS;
  await until(running, `a committee after that of epoch ${epoch} is in office`, seconds, async () => {
    // The node can outlive the validators.
    await awaitReady(folder);
    return (await ledger.contracts.groupKeys.epoch()) > epoch;
  });
  await untilRead({ ledger, running });
}

/**
 * Has the committee end an epoch early, as `swarmkeep mesh handover` does, unless that epoch is already ending. The
 * registrar pays for the transaction, since its folder can be shared with the running mesh.
 * @throws SwarmkeepError `no-rotation`, `too-few-parts`
 */
export async function endEpoch(session: RegistrarSession, folder: string, epoch: bigint): Promise<void> {
  await session.connected(({ ledger }) => epochSecondsOf(ledger, folder));
  const validatorFolders = (await readdir(join(folder, "validators"), { withFileTypes: true })).flatMap((entry) =>
    entry.isDirectory() ? join(entry.parentPath, entry.name) : [],
  );
  // An attempt fails if the epoch's term is over meanwhile.
  await patiently(() =>
    session.connected(async ({ ledger, validators }) => {
      const { rotation } = ledger.contracts;
      if ((await rotation.isFrozen()) || (await rotation.endedEpoch()) === epoch) return;
      const proposal = await HANDOVER.propose(ledger, { lifetime: "1h" }, (path) => readFile(path, "utf8"));
      if (proposal.epoch !== epoch) return;
      await approveIn(validatorFolders, HANDOVER.proposed(proposal));
      const signers = await validators();
      await session.sending({ ledger }, (sender) => HANDOVER.submit(ledger, signers, sender, proposal));
    }),
  );
}

/** @throws SwarmkeepError `no-rotation` */
async function epochSecondsOf({ contracts }: MeshLedger, folder: string): Promise<number> {
  const { epochSeconds } = await contracts.anchor.parameters();
  if (epochSeconds > 0n) return Number(epochSeconds);
  throw new SwarmkeepError(`the mesh in ${folder} was created without rotation`, {
    kind: "usage",
    code: "no-rotation",
    advice: "Create a new mesh with `npx hardhat swarm`, or with `swarmkeep up --fresh --spares 1 --rotate 1m`.",
    details: { folder },
  });
}
