import { expect } from "chai";

import { refused } from "../../../../src/base/statements/errors.js";
import { PATH } from "../../../../src/committee/core/api.js";
import type { Participation } from "../../../../src/committee/core/participation.js";
import { countedPeers } from "../../../../src/committee/node/measuring/duties.js";
import type { Peers } from "../../../../src/committee/node/network/peers.js";

describe("the duty to sign", () => {
  it("is not missed by a refusal that a client causes by repeating its request", async () => {
    const missed: string[] = [];
    for (const code of ["serial-taken", "request-used", "code-used", "clock-skew", "wrong-period", "not-in-office"]) {
      const peers = { post: () => Promise.reject(refused(code, code, "Try again.")) } as unknown as Peers;
      const participation = { count: () => missed.push(code) } as unknown as Participation;
      await countedPeers(peers, participation)
        .post(2, PATH.frostCommit, new Uint8Array())
        .catch(() => undefined);
    }
    expect(missed).to.deep.equal(["not-in-office"]);
  });
});
