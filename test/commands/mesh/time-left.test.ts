import { expect } from "chai";

import { timeLeft } from "../../../src/commands/doctor/finding.js";
import { readEndings } from "../../../src/operator/mesh/mesh-deadlines.js";
import { failureOfMesh } from "../../../src/operator/mesh/mesh-status.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { openWorld } from "../../registrar/replacement/world.js";
import { withoutDiskSynchronisation } from "../../savings.js";

describe("commands while no validator answers", () => {
  withoutDiskSynchronisation();
  let world: Awaited<ReturnType<typeof openWorld>>;
  before(async () => (world = await openWorld()));
  after(() => world.close());

  it("warn of certificates that end before the list", async () => {
    await world.session.connected(async ({ ledger }) => {
      const status = { signing: { canSign: false }, newestHead: { issued: 0, expires: 1e9 } } as never;
      const { level, message } = timeLeft(failureOfMesh(status, await readEndings(ledger), 0)!, false, 0);
      expect(`${level} ${message}`).to.match(/^warning .* until devices fail .* certificates of fleet 1 /);
    });
  });

  it("point to a command that is in another group", async () => {
    expect((await swarmkeepInProcess(["status"])).stderr).to.contain("`swarmkeep mesh status`");
  });
});
