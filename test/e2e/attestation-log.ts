/** A cheap look at the log of attestation records, for waits: reading it with proofs takes dozens of requests. */
import { AttestationLog__factory } from "../../typechain-types/factories/AttestationLog__factory.js";
import { attestationLogOf } from "../../src/committee/client/ledger.js";
import { untilRead } from "./devices.js";
import type { ScenarioMesh } from "./harness.js";
import { eventually } from "./waiting.js";

/** Resolves when a batch that the ledger got after `block` is final. */
export async function untilBatchAfter(mesh: ScenarioMesh, block: number): Promise<void> {
  const log = AttestationLog__factory.connect(attestationLogOf(mesh.mesh), mesh.ledger.endpoint.provider);
  const { blockNumber } = await eventually("the log has another batch", async () =>
    (await log.queryFilter(log.filters.RecordsAppended(), block)).find((batch) => batch.blockNumber > block),
  );
  await untilRead(mesh, blockNumber);
}
