import { expect } from "chai";

import { newestCeremony } from "../../src/ledger/newest-ceremony.js";

type KeyCeremony = Parameters<typeof newestCeremony>[0];

/** A contract whose newest ceremony is the next of `numbers` with each call of `current`. */
function ceremonies(...numbers: readonly bigint[]): KeyCeremony {
  let calls = 0;
  const newest = (): bigint => numbers[Math.min(calls, numbers.length) - 1] as bigint;
  const current = async (): Promise<bigint> => {
    calls++;
    return newest();
  };
  const statusOf = async (number: bigint): Promise<unknown> => {
    // The next ceremony has begun since.
    const begun = numbers[Math.min(calls, numbers.length - 1)];
    if (number !== begun) throw new Error(`WrongCeremony(${number}, ${begun})`);
    return { phase: number };
  };
  return { current, statusOf } as unknown as KeyCeremony;
}

describe("the newest key ceremony", () => {
  it("returns the newest key ceremony even if another one begins during the request", async () => {
    expect(await newestCeremony(ceremonies(3n))).to.deep.equal({ number: 3n, status: { phase: 3n } });
    expect(await newestCeremony(ceremonies(3n, 4n, 5n))).to.deep.equal({ number: 5n, status: { phase: 5n } });
  });

  it("returns undefined before the first key ceremony", async () => {
    expect(await newestCeremony(ceremonies(0n))).to.equal(undefined);
  });

  it("fails instead of retrying if the ledger does not return a ceremony's status", async () => {
    const failing = { ...ceremonies(3n), statusOf: () => Promise.reject(new Error("no answer")) };
    const error = await newestCeremony(failing as unknown as KeyCeremony).catch((cause: unknown) => cause);
    expect(String(error)).to.equal("Error: no answer");
  });
});
