/** Scenario: the command of the guide to microcontrollers. It fails by itself at the first step that goes wrong. */
import { expect } from "chai";

import { QEMU } from "../embedded/chip/emulator.js";
import { run, withTool } from "../tools.js";

withTool(QEMU, "emulated chips", () =>
  describe("emulated chips", () => {
    it("join, publish, authenticate each other offline, learn of a revocation from a third device, and outlast a re-key", async () => {
      const { code, stdout, stderr } = await run("npm", ["run", "--silent", "--ignore-scripts", "chips"], "", 900);
      expect(code, stdout + stderr).to.equal(0);
      const [, joined, published, offline, , revoked, , awake] = stdout.split(/^\d\. /m);
      expect(joined)
        .to.match(/chip A +is device \d+, certified/)
        .and.to.match(/chip B +is device \d+, certified/);
      expect(published).to.match(/mosquitto +Received PUBLISH .*\/celsius'/);
      expect(offline).to.match(/chip A +accepted[^]*chip B +accepted[^]*Node device accepted/);
      expect(revoked).to.match(/chip A +accepted[^]*chip A +refused its neighbour \(head-rollback\)/);
      expect(awake).to.match(/chip A +is device \d+, certified .* generation 2/);
    }).timeout(1_800_000);
  }),
);
