/**
 * A process with the code of a validator that does what its start needs of the ledger: it opens the mesh, reads the
 * state, stores the next snapshot, and finds the block of the due head. It prints its origin and resident memory.
 * Arguments: mesh file, folder.
 */
import { join } from "node:path";

import "../../src/daemon/daemon.js";
import { AttestationLogState } from "../../src/attestation/ledger/attestation-log-state.js";
import { blockTime } from "../../src/ledger/block-time.js";
import { MeshRecords } from "../../src/ledger/mesh-records.js";
import { Projection } from "../../src/ledger/projection.js";
import { type EncodedSnapshot, SNAPSHOT_FILE } from "../../src/ledger/snapshot.js";
import { StateFollower } from "../../src/ledger/state-follower.js";
import { TickClock } from "../../src/ledger/ticks.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { silentLogger as log } from "../../src/base/runtime/log.js";
import { collectGarbage, limitHeapGrowth, limitYoungGeneration } from "../../src/base/runtime/memory.js";
import { readMeshFile } from "../../src/base/runtime/mesh-file.js";
import { HistoryMark } from "../../src/committee/node/chain/history-mark.js";
import { openFollowedMesh } from "../../src/committee/node/chain/mesh-source.js";
import { ShardMapState } from "../../src/shards/ledger/shard-map-state.js";
import { openEndpoints, sameAddress } from "../../src/ledger/endpoints/group.js";

limitYoungGeneration();
limitHeapGrowth();
const [meshFile = "", folder = ""] = process.argv.slice(2);
const mesh = await readMeshFile(meshFile);
const { signal } = new AbortController();
const mark = new HistoryMark(join(folder, "finalised.json"));
const { source, places } = await openFollowedMesh(mesh, [openEndpoints(mesh, { webSocketOf: sameAddress })], mark, {
  signal,
  log,
});
const projection = new Projection().register(MeshRecords).register(ShardMapState).register(AttestationLogState);
let snapshot: EncodedSnapshot | undefined;
const follower = new StateFollower({
  source,
  places,
  mesh,
  projection,
  bls: blstBls,
  path: join(folder, SNAPSHOT_FILE),
  onSnapshot: (stored) => (snapshot = stored),
});
for await (const { upToDate, through } of follower) {
  if (!upToDate) continue;
  const genesisBlock = projection.genesis?.blockNumber ?? 0;
  const start = await blockTime(projection, source, genesisBlock);
  await blockTime(projection, source, projection.takeovers.at(-1)?.blockNumber ?? 0);
  const parameters = { start, tickSeconds: 30, headSeconds: 600, headLifetimeSeconds: 3_600 };
  await new TickClock(parameters, genesisBlock, (number) => source.knownTime(number)).newestDueHead(
    0,
    through,
    () => false,
  );
  break;
}
source.close();
// Collect garbage as a validator does after startup, and wait for background threads to release the memory.
collectGarbage();
await new Promise((resolve) => setTimeout(resolve, 3_000));
const facts = { origin: follower.start?.origin, block: snapshot?.block, bytes: snapshot?.content.length };
console.log(
  JSON.stringify({ ...facts, resident: process.memoryUsage.rss(), words: projection.bitmap.touchedWords().length }),
);
