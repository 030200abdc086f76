/** Opens all sources of a registrar's answers, also those of the optional parts, for commands and the explorer. */
import { deadlineSources } from "../../../attestation/cli/enforce.js";
import { attestationStanding } from "../../../attestation/client/attestation-standing.js";
import { seconds, systemClock } from "../../../base/runtime/clock.js";
import { withLedger } from "../../../committee/client/ledger.js";
import { shardStanding } from "../../../shards/client/registrar/shard-standing.js";
import { ShardBook } from "../../../shards/ledger/shard-book.js";
import { openDeviceFinder } from "../../client/registrar/answers/device-finder.js";
import { readFleetLedger } from "../../client/registrar/answers/fleet-ledger.js";
import { RegistrarAnswers } from "../../client/registrar/answers/registrar-answers.js";
import { openValidatorsRecord } from "../../client/registrar/answers/validators-record.js";
import type { RegistrarFolder } from "../../client/registrar/registrar-folder.js";

/**
 * Runs `work` with the answers of this moment. The validators are asked only when an answer needs them.
 * @throws LedgerError; SwarmkeepError `batch-damaged`, `inventory-damaged`
 */
export function withFleetAnswers<T>(
  registrar: RegistrarFolder,
  work: (answers: RegistrarAnswers) => Promise<T>,
): Promise<T> {
  return withLedger(registrar.mesh, async (meshLedger) => {
    const now = seconds(systemClock);
    const ledger = await readFleetLedger(meshLedger, registrar.address, [ShardBook]);
    const record = openValidatorsRecord(meshLedger, registrar.wallet, ledger);
    try {
      return await work(
        new RegistrarAnswers({
          now,
          ledger,
          record,
          finder: await openDeviceFinder(registrar.folder.path, (serial) => record.deviceOf(serial)),
          attestation: (device) => attestationStanding(meshLedger, () => deadlineSources(meshLedger), device, now),
          shards: (device, scope) => shardStanding(ledger.projection.stateOf(ShardBook), { ...device, scope }, now),
        }),
      );
    } finally {
      record.close();
    }
  });
}
