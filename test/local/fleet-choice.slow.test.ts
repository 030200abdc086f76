/** The fleet in which a local mesh adds a device by name, on a ledger in this process. */
import { expect } from "chai";

import { onboard } from "../../src/api/registrar.js";
import { fleetFor } from "../../src/local/fleet-choice.js";
import { codeOf } from "../errors.js";
import { openWorld } from "../registrar/replacement/world.js";
import { withoutDiskSynchronisation } from "../savings.js";

describe("the fleet for a device's name", () => {
  withoutDiskSynchronisation();
  let world: Awaited<ReturnType<typeof openWorld>>;
  before(async () => (world = await openWorld()));
  after(() => world.close());

  it("is refused if that device has another serial number, since adding it would create a second one", async () => {
    const { session } = world;
    const devices = [
      { serialNumber: "SN-1", name: "gate" },
      { serialNumber: "pump", name: "pump" },
    ];
    await onboard(session, { name: "yard", scope: "geo:u33", allowOverlap: true, devices });
    expect(await fleetFor(session, "Pump", undefined)).to.equal("yard");
    expect(await fleetFor(session, "lamp", undefined)).to.equal("devices");
    for (const given of [undefined, "yard"])
      expect(await codeOf(fleetFor(session, "gate", given))).to.equal("bad-name");
  });
});
