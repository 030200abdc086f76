import { expect } from "chai";

import { expectSentence, swarmkeep } from "../cli/command-line.js";
import { expectNoSecret } from "../secrets.js";

describe("swarmkeep explorer", () => {
  it("refuses addresses with a wrong checksum", async () => {
    const [rpc, right, wrong] = ["http://127.0.0.1:9", `0x${"ab".repeat(20)}`, `0x${"aB".repeat(20)}`];
    for (const [anchor, directory, option] of [
      [wrong, right, "--anchor"],
      [right, wrong, "--key-directory"],
    ] as const) {
      const words = ["explorer", "--rpc", rpc, "--anchor", anchor, "--key-directory", directory];
      const outcome = await swarmkeep(words);
      expectSentence(outcome, "usage", "bad-address");
      expect(outcome.stderr).to.contain(`${option} must be an address`);
    }
  });

  it("refuses addresses of metrics with credentials, without repeating these", async () => {
    for (const credentials of ["ops:kingfisher", ":kingfisher", "kingfisher"]) {
      const outcome = await swarmkeep(["explorer", "--metrics", `http://${credentials}@127.0.0.1:9/metrics`]);
      expectSentence(outcome, "usage", "bad-url");
      expect(outcome.stderr).to.contain("http://127.0.0.1:9/metrics");
      expectNoSecret(outcome.stderr, ["kingfisher"]);
    }
  });
});
