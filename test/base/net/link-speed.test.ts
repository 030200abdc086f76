import { mock } from "node:test";

import { expect } from "chai";

import { LinkSpeed } from "../../../src/base/net/link-speed.js";

/** Returns the simulated seconds after which requests with a limit of 10 s to silent servers end. */
function waits(handshakes: readonly number[], silent: number, isPatient = false, link = new LinkSpeed()): number[] {
  const ends: number[] = [];
  mock.timers.enable({ apis: ["setTimeout"] });
  try {
    for (const [i, milliseconds] of handshakes.entries()) link.record(`known ${i}`, milliseconds);
    for (let i = 0; i < silent; i++)
      link.after(10_000, { server: `silent ${i}`, isPatient }, (waited) => ends.push(waited / 1000));
    for (let step = 0; step < 200; step++) mock.timers.tick(500);
    return ends;
  } finally {
    mock.timers.reset();
  }
}

describe("time limits of clients", () => {
  it("stay short for one silent server, whichever is asked first", () => {
    for (const known of [[], [20], [20, 20, 20], [20, 20, 9_000]]) expect(waits(known, 1)).to.deep.equal([10]);
    expect(waits([20], 1, true)).to.deep.equal([10]);
  });

  it("stay short during a health check, even if all servers are silent", async () => {
    const link = new LinkSpeed();
    expect(await link.promptly(async () => waits([], 3, false, link))).to.deep.equal([10, 10, 10]);
    expect(waits([], 3, false, link)).to.deep.equal([70, 70, 70]);
  });

  it("grow while most servers are slow or silent, up to a bound", () => {
    expect(waits([2_000, 2_000, 2_000], 1)).to.deep.equal([18]);
    expect(waits([20], 3)).to.deep.equal([70, 70, 70]);
    expect(waits([], 1, true)).to.deep.equal([70]);
  });
});
