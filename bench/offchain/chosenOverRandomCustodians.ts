/**
 * An Ed25519 signature by three of seven custodians that the client chooses, relative to one by three random ones. The custodians answer
 * after 20 to 400 ms, as across continents.
 */
import { join } from "node:path";

import { createKey } from "../../src/custody/client/custody-keys.js";
import { CustodianClient } from "../../src/custody/client/custodian-client.js";
import { ReputationStore } from "../../src/custody/client/reputation-store.js";
import { systemClock } from "../../src/base/runtime/clock.js";
import type { ShareOperations } from "../../src/custody/node/share-operations.js";
import { keysClient, newKey, startCustodians } from "../../test/custody/client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "../../test/base/runtime/scratch.js";
import type { OffchainFigure } from "../figure.js";
import { timeRatio } from "../ratio.js";

/** Milliseconds before each custodian answers a request. */
const DELAYS = [300, 40, 200, 20, 400, 60, 120] as const;
const THRESHOLD = 3;

export const chosenOverRandomCustodians: OffchainFigure = {
  operation: "chosenOverRandomCustodians",
  unit: "x the time with random custodians: a signature by three of seven that answer after 20 to 400 ms",
  goal: 0.5,
  best: undefined,
  source: undefined,
  measure,
};

/** Reports equal trust and random latencies, so that each operation picks random custodians and waits for them. */
class RandomOrder extends ReputationStore {
  override async standings(custodians: readonly Uint8Array[]): ReturnType<ReputationStore["standings"]> {
    return custodians.map(() => ({ trust: 1, latency: 1_000 + Math.random(), deviation: 0 }));
  }
}

async function measure(): Promise<number> {
  const path = await scratchFolder();
  const client = await keysClient(join(path, "client"));
  const servers = await startCustodians(path, DELAYS.length, [client.pin]);
  const { identity } = client.folder;
  const random = new CustodianClient(identity, new RandomOrder(join(path, "none"), identity.pin));
  try {
    const record = await createKey(client, "key", newKey(servers, THRESHOLD, identity.pin));
    for (const [i, { custodian }] of servers.entries()) delay(custodian?.operations as ShareOperations, DELAYS[i] ?? 0);
    const message = new Uint8Array(64);
    const signWith = (custodians: CustodianClient) => async (count: number) => {
      for (let i = 0; i < count; i++) await custodians.sign(record, message);
    };
    return await timeRatio({
      count: 3,
      turns: 7,
      measured: signWith(client.custodians),
      unit: signWith(random),
    });
  } finally {
    random.close();
    client.close();
    for (const server of servers) await server.stop();
    await removeScratchFolders();
  }
}

function delay(operations: ShareOperations, milliseconds: number): void {
  const [commit, sign] = [operations.commit.bind(operations), operations.sign.bind(operations)];
  operations.commit = async (...request) => {
    await systemClock.sleep(milliseconds);
    return commit(...request);
  };
  operations.sign = async (...request) => {
    await systemClock.sleep(milliseconds);
    return sign(...request);
  };
}
