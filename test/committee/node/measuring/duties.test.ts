import { expect } from "chai";

import { refused } from "../../../../src/base/statements/errors.js";
import { PATH } from "../../../../src/committee/core/api.js";
import type { Participation } from "../../../../src/committee/core/participation.js";
import { countedPeers } from "../../../../src/committee/node/measuring/duties.js";
import type { Peers } from "../../../../src/committee/node/network/peers.js";

describe("the duty to sign", () => {
  it("does not count a refusal that a client can cause as a member's missed duty", async () => {
    const missed: string[] = [];
    const repeats = ["serial-taken", "request-used", "code-used", "clock-skew", "wrong-period", "too-many-requests"];
    const settings = ["renew-directly", "common-name-differs", "name-not-allowed", "grace-over"];
    for (const code of [...repeats, ...settings, "not-in-office"]) {
      const peers = { post: () => Promise.reject(refused(code, code, "Try again.")) } as unknown as Peers;
      const participation = { count: () => missed.push(code) } as unknown as Participation;
      await countedPeers(peers, participation)
        .post(2, PATH.frostCommit, new Uint8Array())
        .catch(() => undefined);
    }
    expect(missed).to.deep.equal(["not-in-office"]);
  });
});
