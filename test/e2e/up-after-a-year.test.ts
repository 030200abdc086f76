/** Scenario: a user continues the mesh of `swarmkeep up` after more than a year. */
import { join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { clockAhead } from "./mesh-clock.js";
import { pasted, succeed } from "./processes.js";
import { stopEveryUp, up } from "./up-process.js";

describe("swarmkeep up after a year", () => {
  after(async () => {
    await stopEveryUp();
    await removeScratchFolders();
  });

  it("renews the registrar's grant at the first start after its year, with its fleets, but not after a cancellation", async () => {
    const folder = join(await scratchFolder(), "mesh");
    const [port = 0] = await freePorts(6);
    const first = await up(["--data", folder, "--port", String(port)]);
    const steps = first.printed.split("\n").filter((line) => /^ {2}node /.test(line));
    for (const step of steps.slice(0, 3)) await pasted(step);
    await stopEveryUp();

    const later = clockAhead(400 * 86_400);
    const second = await up(["--data", folder], later);
    expect(second.printed).to.contain("grant 1 has expired; the committee gives another one for a year");
    const passphrase = ["--passphrase-file", join(folder, "passphrase")];
    const run = (role: string, ...words: string[]): Promise<string> =>
      succeed([...words, "--data", join(folder, role), ...passphrase], later);
    const fleetsByGrant = async () =>
      JSON.parse(await run("registrar", "fleet", "grants", "--json")).grants.map(
        ({ fleets }: { fleets: [] }) => fleets,
      );
    expect(await fleetsByGrant()).to.deep.equal([[], [1]]);
    expect(await run("devices/device-1", "device", "enroll")).to.contain("grp:local");

    const statement = ["--statement", join(await scratchFolder(), "cancel.json")] as const;
    await run("operator", "mesh", "cancel-grant", "--grant", "1", "2", "--out", statement[1]);
    const meshFile = ["--mesh", join(folder, "operator", "mesh.json")];
    for (const number of [1, 2, 3]) {
      await run(`validators/${number}`, "validator", "approve", ...statement, ...meshFile, "--yes");
    }
    await run("operator", "mesh", "cancel-grant", ...statement, "--yes");
    await stopEveryUp();
    const third = await up(["--data", folder, "--domain", "example.test", "--acme"], later);
    expect(third.printed)
      .to.contain("none is given, since a grant was cancelled")
      .and.to.contain("--acme have no effect");
    expect(await fleetsByGrant()).to.deep.equal([]);
  });
});
