/**
 * A shard map is proven again if it changed or after some blocks, once for concurrent requests, and again after a
 * failure.
 */
import { expect } from "chai";

import type { MapVersion } from "../../../src/shards/ledger/shard-map-state.js";
import type { VerifiedHeader } from "../../../src/ledger/state-proof.js";
import { MapProver } from "../../../src/shards/node/map-prover.js";

const version = (subject = 0n): MapVersion =>
  ({ fleetId: 1n, subject, map: {}, holders: "0x80", invalidated: false }) as unknown as MapVersion;
const at = (number: number): VerifiedHeader => ({ number }) as VerifiedHeader;

describe("proofs of shard maps", () => {
  it("reuses the storage proof of an unchanged shard map for a few blocks", async () => {
    let proofs = 0;
    const prover = new MapProver(async () => void proofs++);
    const versions = [version()];
    await Promise.all([1, 2, 3].map(() => prover.prove(versions, at(10))));
    await prover.prove([...versions], at(13));
    expect(proofs).to.equal(1);
    await prover.prove([version(8n)], at(13));
    expect(proofs).to.equal(2);
    await prover.prove([version()], at(13));
    expect(proofs).to.equal(3);
    await prover.prove(versions, at(17));
    expect(proofs).to.equal(4);
  });

  it("does not cache a failed proof of a shard map", async () => {
    let isLying = true;
    const prover = new MapProver(() => (isLying ? Promise.reject(new Error("lie")) : Promise.resolve()));
    const versions = [version()];
    const failed = await prover.prove(versions, at(10)).catch((error: Error) => error.message);
    expect(failed).to.equal("lie");
    isLying = false;
    await prover.prove(versions, at(10));
  });
});
