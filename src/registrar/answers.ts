/** Opens the data sources for queries about a registrar's devices. Used by commands and the explorer. */
import { deadlineSources } from "../attestation/client/deadline-sources.js";
import { attestationStanding } from "../attestation/client/attestation-standing.js";
import { seconds, systemClock } from "../base/runtime/clock.js";
import { type MeshLedger, withLedger } from "../committee/client/ledger.js";
import { shardStanding } from "../shards/client/registrar/shard-standing.js";
import { ShardMapState } from "../shards/ledger/shard-map-state.js";
import { openDeviceFinder } from "../fleet/answers/device-finder.js";
import { readFleetLedger } from "../fleet/answers/fleet-ledger.js";
import { KeptTallies } from "../fleet/answers/kept-tallies.js";
import { RegistrarAnswers } from "../fleet/answers/registrar-answers.js";
import { openValidatorsRecord } from "../fleet/answers/validators-record.js";
import type { RegistrarFolder } from "../fleet/registrar-folder.js";
import { nativeSignatures } from "../base/runtime/device-signatures.js";
import { rootsOf } from "../ca/client/roots/ledger-roots.js";
import { chainTrustOf } from "../ca/core/roots/document-kinds.js";
import { chainKind } from "../issuer/core/chain-kind.js";
import { fetchCompanyHistory } from "../operator/company/company-ends.js";
import { documentHolders, fetchDocument } from "../operator/issuer/document-holders.js";
import type { Confined } from "./requests.js";
import type { RegistrarSession } from "./session.js";

/**
 * Runs `work` with a query interface to the current state. Validators are contacted only if a query needs them.
 * @param tallies those that a daemon keeps in memory
 * @throws LedgerError; SwarmkeepError `batch-damaged`, `inventory-damaged`
 */
export function withFleetAnswers<T>(
  registrar: RegistrarFolder,
  work: (answers: RegistrarAnswers) => Promise<T>,
  tallies?: KeptTallies,
): Promise<T> {
  return withLedger(registrar.mesh, (ledger) => answer(ledger, registrar, {}, work, tallies));
}

/** Same as `withFleetAnswers`, on the connections of a session. */
export function withAnswers<T>(
  session: RegistrarSession,
  confined: Confined,
  work: (answers: RegistrarAnswers) => Promise<T>,
): Promise<T> {
  return session.connected(({ ledger }) => answer(ledger, session.registrar, confined, work));
}

async function answer<T>(
  meshLedger: MeshLedger,
  registrar: RegistrarFolder,
  { withinFleets }: Confined,
  work: (answers: RegistrarAnswers) => Promise<T>,
  tallies = new KeptTallies(registrar.folder.path, registrar.mesh.meshId, "command"),
): Promise<T> {
  const now = seconds(systemClock);
  const ledger = await readFleetLedger(meshLedger, registrar.address, [ShardMapState], withinFleets);
  const { current, certificates, overlapUntil } = rootsOf(
    { rootChanges: ledger.projection.rootChanges, time: now },
    registrar.mesh,
  );
  const trust = { ...chainTrustOf(registrar.mesh.meshId, certificates), overlapUntil };
  const kind = chainKind(trust, nativeSignatures);
  const record = openValidatorsRecord(meshLedger, registrar.wallet, ledger, {
    now,
    root: current.notAfter,
    earlierRoots: certificates.map(({ notAfter }) => notAfter).filter((end) => end < current.notAfter),
    company: async () => fetchCompanyHistory(trust, await documentHolders(meshLedger, "committee")),
    issuerChain: async () =>
      (await fetchDocument(kind, await documentHolders(meshLedger, "committee"), "quorum")).newest,
  });
  try {
    return await work(
      new RegistrarAnswers({
        now,
        ledger,
        record,
        tallies,
        finder: await openDeviceFinder(
          registrar.folder.path,
          (serial) => record.deviceOf(serial),
          async (indexes) => ledger.revokedAmong(indexes),
          withinFleets,
        ),
        attestation: (device) => attestationStanding(meshLedger, () => deadlineSources(meshLedger), device, now),
        shards: (device, scope) => shardStanding(ledger.projection.stateOf(ShardMapState), { ...device, scope }, now),
      }),
    );
  } finally {
    record.close();
  }
}
