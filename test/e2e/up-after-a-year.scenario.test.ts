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

  it("a local mesh needs no new grant after a year, and gives none after a cancellation", async () => {
    const folder = join(await scratchFolder(), "mesh");
    const [port = 0] = await freePorts(6);
    const first = await up(["--data", folder, "--port", String(port), "--acme"]);
    const steps = first.printed.split("\n").filter((line) => /^ {2}node /.test(line) && !line.includes("fleet acme"));
    for (const step of steps.slice(0, 3)) await pasted(step);
    const passphrase = ["--passphrase-file", join(folder, "passphrase")];
    let clock = {};
    const run = (role: string, ...words: string[]): Promise<string> =>
      succeed([...words, "--data", join(folder, role), ...passphrase], clock);
    await run("operator", "mesh", "root", "spare", "--fast-keystore");
    await stopEveryUp();

    clock = clockAhead(400 * 86_400);
    const second = await up(["--data", folder], clock);
    expect(second.printed).to.match(/grant +as before/);
    const fleetsByGrant = async () =>
      JSON.parse(await run("registrar", "fleet", "grants", "--json")).grants.map(
        ({ fleets }: { fleets: [] }) => fleets,
      );
    // The second grant is for the names of ACME, whose servers are the first fleet.
    expect(await fleetsByGrant()).to.deep.equal([[1, 2], []]);
    expect(await run("devices/device-1", "device", "enroll")).to.contain("grp:local");

    const withSpare = ["--spare", join(folder, "operator", "spare-root"), "--out", join(folder, "..", "root.json")];
    expect(await run("operator", "mesh", "root", "replace", ...withSpare)).to.contain("validator approve");

    const statement = ["--statement", join(await scratchFolder(), "cancel.json")] as const;
    await run("operator", "mesh", "cancel-grant", "--grant", "1", "2", "--out", statement[1]);
    const meshFile = ["--mesh", join(folder, "operator", "mesh.json")];
    for (const number of [1, 2, 3]) {
      await run(`validators/${number}`, "validator", "approve", ...statement, ...meshFile, "--yes");
    }
    await run("operator", "mesh", "cancel-grant", ...statement, "--yes");
    await stopEveryUp();
    const fourth = await up(["--data", folder, "--domain", "example.test", "--acme"], clock);
    expect(fourth.printed)
      .to.contain("none is given, since a grant was cancelled")
      .and.to.contain("so it gets no names or usages")
      .and.to.match(/ACME +left out: grant 1 was cancelled \(grant-cancelled\)/);
    expect(await fleetsByGrant()).to.deep.equal([]);
  });
});
