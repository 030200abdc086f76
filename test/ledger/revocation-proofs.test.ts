/** Callers that wait for each other's proofs. mesh.medium.test.ts has the proofs of a real chain. */
import { setImmediate as nextTurn } from "node:timers/promises";

import { expect } from "chai";

import { LedgerError } from "../../src/ledger/errors.js";
import { RevocationProofs } from "../../src/ledger/revocation-proofs.js";
import type { VerifiedHeader } from "../../src/ledger/state-proof.js";
import { FakeClock, pause } from "../../src/base/runtime/clock.js";

function world() {
  const clock = new FakeClock();
  const requests: { block: number; resolve(values: bigint[]): void; reject(error: Error): void }[] = [];
  const storage = (_address: string, _slots: readonly bigint[], { number }: VerifiedHeader) =>
    new Promise<bigint[]>((resolve, reject) => requests.push({ block: number, resolve, reject }));
  const proofs = new RevocationProofs({ storage }, (milliseconds, signal) => pause(milliseconds, signal, clock));
  const at = (number: number) =>
    proofs.words("list", [0], { number, stateRoot: `root ${number}` } as VerifiedHeader).then(
      ([word]) => word?.revoked,
      (error: LedgerError) => error.code,
    );
  return { clock, requests, at, asked: () => requests.map(({ block }) => block) };
}

describe("concurrent requests for storage proofs of the revocation list", () => {
  it("passes the error of a failed proof request only to callers that asked for the same block", async () => {
    const { requests, at, asked } = world();
    const answers = Promise.all([at(1), at(1), at(2)]);
    requests[0]!.reject(new LedgerError("history-missing", "too old"));
    await nextTurn();
    expect(asked()).to.deep.equal([1, 2]);
    requests[1]!.resolve([7n, 0n]);
    expect(await answers).to.deep.equal(["history-missing", "history-missing", 7n]);
  });

  it("sends queued proof requests in parallel after waiting 2 s for a slow endpoint", async () => {
    const { clock, requests, at, asked } = world();
    const answers = Promise.all([1, 2, 3, 4].map(at));
    await clock.advance(1_500);
    requests[0]!.resolve([1n, 0n]);
    await nextTurn();
    expect(asked()).to.deep.equal([1, 2]);
    await clock.advance(500);
    expect(asked()).to.deep.equal([1, 2, 3, 4]);
    for (const { block, resolve } of requests) resolve([BigInt(block), 0n]);
    expect(await answers).to.deep.equal([1n, 2n, 3n, 4n]);
  });
});
