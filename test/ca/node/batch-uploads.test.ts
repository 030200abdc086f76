import { expect } from "chai";

import { countForAddress } from "../../../src/base/net/request-rate.js";
import type { Exchange } from "../../../src/base/net/server.js";
import { TokenBuckets } from "../../../src/base/net/token-buckets.js";
import { refused } from "../../../src/base/statements/errors.js";
import { batchUploads } from "../../../src/ca/node/names/batch-uploads.js";
import type { Batch } from "../../../src/ledger/projection.js";
import { codeOf } from "../../errors.js";

const EXCHANGE = { peer: { address: "192.0.2.1" } } as Exchange;

/** A route whose address may send two uploads, on a ledger with batches of fleet 1. */
function route(batchCount: number) {
  const batches = Array.from({ length: batchCount }, () => ({ fleetId: 1n }) as Batch);
  const batchOf = (index: bigint): Batch | undefined => batches[Number(index / 256n)];
  const buckets = new TokenBuckets({ perSecond: 0.2, burst: 2, now: () => 0 });
  const admit = batchUploads({ projection: { batchOf }, limited: (exchange) => countForAddress(buckets, exchange) });
  const upload = (index: number, fleetId = 1): Promise<void> =>
    admit(EXCHANGE, async () => {
      if (batchOf(BigInt(index)) !== undefined) return { fleetId, index };
      throw refused("unknown-device", `device ${index} is unknown`, "Register the batch first.", { index });
    });
  return { batches, upload };
}

describe("a registrar's uploads to a validator", () => {
  it("are free once for each batch", async () => {
    const { upload } = route(30);
    for (let batch = 0; batch < 30; batch++) await upload(256 * batch);
    for (const index of [0, 1]) await upload(index);
    expect(await codeOf(upload(2))).to.equal("too-many-requests");
  });

  it("are counted for a batch of another fleet", async () => {
    const { upload } = route(3);
    for (const index of [0, 256]) await upload(index, 2);
    expect(await codeOf(upload(512, 2))).to.equal("too-many-requests");
  });

  it("wait for a batch that the validator has not read yet, but not for ever", async () => {
    const { batches, upload } = route(0);
    const early = upload(0);
    batches.push({ fleetId: 1n } as Batch);
    await early;
    expect(await codeOf(upload(256))).to.equal("unknown-device");
  });
});
