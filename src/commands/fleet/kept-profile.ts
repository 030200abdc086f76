/** Opens a batch for a command that gives its devices a means to enrol. */
import { type CertificateProfile, PROFILES } from "../../ca/core/profiles/profile.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { type BatchFolder, openBatchFolder } from "../../fleet/batch-folder.js";
import type { RegistrarFolder } from "../../fleet/registrar-folder.js";
import { batchPath } from "../../registrar/batches.js";
import { keepProfile } from "../../registrar/profiles/keeping.js";
import type { CommandContext } from "../../terminal/command.js";
import { withSession } from "../shared/sessions.js";
import { warn } from "../shared/warning.js";

interface KeptBatch {
  readonly registrar: RegistrarFolder;
  readonly ledger: MeshLedger;
  readonly batch: BatchFolder;
  readonly profile: CertificateProfile;
}

/** Runs `work` in one folder turn, once the profile of the batch's fleet is in force. */
export function withKeptProfile(
  context: CommandContext,
  name: string,
  work: (kept: KeptBatch) => Promise<void>,
): Promise<void> {
  return withSession(context, (session) =>
    session.inTurn((turn) =>
      turn.connected(async (connection) => {
        const batch = await openBatchFolder(batchPath(turn.registrar, name));
        const { registered } = batch.facts;
        const kept = registered && (await keepProfile(turn, connection, registered.fleetId));
        for (const warning of kept?.warnings ?? []) warn(context, warning);
        const profile = kept?.profile ?? PROFILES.peer;
        return work({ registrar: turn.registrar, ledger: connection.ledger, batch, profile });
      }),
    ),
  );
}
