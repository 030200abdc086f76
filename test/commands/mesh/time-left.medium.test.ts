import { expect } from "chai";

import { timeLeft } from "../../../src/commands/doctor/finding.js";
import { readEndings } from "../../../src/operator/mesh/mesh-deadlines.js";
import { failureOfMesh } from "../../../src/operator/mesh/mesh-status.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { openWorld } from "../../registrar/replacement/world.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { withSigners } from "../../../src/ca/client/signers.js";
import { openValidators } from "../../../src/ca/client/swarm-signature.js";
import { errorOf } from "../../errors.js";
import { freePorts } from "../../../src/base/net/free-ports.js";

describe("commands while no validator answers", () => {
  withoutDiskSynchronisation();
  let world: Awaited<ReturnType<typeof openWorld>>;
  before(async () => (world = await openWorld(undefined, { keepsFirstFleet: true })));
  after(() => world.close());

  it("give the lost quorum as the cause", async () => {
    await world.session.connected(async ({ ledger: real }) => {
      const entry = { endpoint: `127.0.0.1:${(await freePorts(1))[0]}`, tlsPin: `0x${"11".repeat(32)}` };
      const ledger = { ...real, contracts: { ...real.contracts, registry: { validator: async () => entry } as never } };
      for (const open of [() => openValidators(ledger), () => withSigners(ledger, async () => undefined)]) {
        const { code, message } = await errorOf(open());
        expect(`${code}: ${message}`, message).to.match(
          /^no-committee: the mesh has lost its quorum, .*refuses connections/,
        );
      }
    });
  });

  it("hold a device, and warn that no list shows it", async () => {
    const words = ["revoke", "--hold", "--device=index:1", "--data", world.session.registrar.folder.path];
    const { code, stdout, stderr } = await swarmkeepInProcess(words);
    expect([code, stdout.trim()], stderr).to.deep.equal([0, "held: 1"]);
    expect(stderr).to.match(/^warning: no new revocation list shows this.* not ready: .*\(cannot-sign\)/);
  });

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
