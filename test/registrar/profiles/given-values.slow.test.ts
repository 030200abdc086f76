/** A certificate gets only the cells and constants that its registrar has given. Stubs stand in for the validators. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { type OnboardRequest, add, onboard, replace, setProfile, showProfile } from "../../../src/api/registrar.js";
import { PROFILE_CELLS } from "../../../src/ca/core/names/device-page.js";
import { readProfile } from "../../../src/ca/core/profiles/profile.js";
import { openBatchFolder } from "../../../src/fleet/batch-folder.js";
import { InventoryWriter } from "../../../src/fleet/inventory/inventory-file.js";
import { saveInventory } from "../../../src/fleet/inventory/stored-rows.js";
import { storedSerials } from "../../../src/fleet/serial-file.js";
import { ownFleet } from "../../../src/registrar/own-fleet.js";
import { readFleetProfile, signProfile } from "../../../src/registrar/profiles/keeping.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { codeOf } from "../../errors.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { openWorld } from "../replacement/world.js";

const [COMPOSED, SEPARATE] = ["M\u00fcnster", "Mu\u0308nster"];
const withPlace = (text: { value: string } | { column: string; prefix?: string }) =>
  ({ extendedKeyUsages: ["clientAuth"], subject: [{ attribute: "L", ...text }] }) as const;
const TAGGED = withPlace({ column: "Asset tag" });

describe("the values of a profile", () => {
  withoutDiskSynchronisation();
  let world: Awaited<ReturnType<typeof openWorld>>;
  let session: typeof world.session;

  const run = (...words: string[]) => swarmkeepInProcess(["fleet", ...words, `--data=${session.folder}`]);
  const addList = (name: string, list: string, more: Partial<OnboardRequest> = {}) =>
    onboard(session, {
      name,
      scope: `grp:city/${name}`,
      grant: 1,
      allowOverlap: true,
      inventory: { path: "list.csv", content: Buffer.from(list) },
      ...more,
    });
  const cellsOf = async (fleet: number): Promise<string[]> =>
    [...(await storedSerials(session.folder, fleet, PROFILE_CELLS)).serials.values()].map((one) =>
      one.replace(/^.*\t/, ""),
    );

  async function fileWith(content: string): Promise<string> {
    const path = join(await scratchFolder(), "file");
    await writeFile(path, content);
    return path;
  }

  before(async () => ({ session } = world = await openWorld()));
  after(() => world.close());

  it("a profile takes no serial number, MAC address or name in place of a column that the list lacks", async () => {
    const list = "Serial number,MAC address,Name\nP-4,02:00:5e:00:00:01,pump\n";
    for (const column of ["Asset tag", "Device ID", "Modem serial", "S/N", "WiFi MAC", "Hostname", "Label"]) {
      const profile = withPlace({ column });
      for (const dryRun of [true, false])
        expect(await codeOf(addList("missing", list, { profile, dryRun })), column).to.equal("bad-profile-cell");
    }
  });

  it("a heading that resembles a label's word takes no column with another heading", async () => {
    const list = "Asset tag,WiFi MAC,Hostname\nP-4,02:00:5e:00:00:01,pump\n";
    for (const column of ["Serial", "MAC", "Name"]) {
      const request = { profile: withPlace({ column }), dryRun: true };
      expect(await codeOf(addList("similar", list, request)), column).to.equal("bad-profile-cell");
    }
  });

  it("an update puts no other column's cell under the heading that a profile names", async () => {
    const { fleet } = await addList("labels", "Serial,Label\nL-1,pump\n", { profile: withPlace({ column: "Label" }) });
    for (const dryRun of [true, false]) {
      const updating = addList("labels", "Serial,Hostname\nL-1,host\n", { update: true, dryRun });
      expect(await codeOf(updating)).to.equal("bad-profile-cell");
    }
    await addList("labels", "S/N,LABEL\nL-1,fan\n", { update: true });
    expect(await cellsOf(fleet)).to.deep.equal(["fan"]);
    for (const [row, cell] of [
      [{ columns: { Site: "Ulm" } }, "fan"],
      [{ name: "valve" }, "valve"],
    ] as const) {
      await onboard(session, { name: "labels", update: true, devices: [{ serialNumber: "L-1", ...row }] });
      expect(await cellsOf(fleet)).to.deep.equal([cell]);
    }
  });

  it("a profile takes a label under the list's own heading, and under the label's word", async () => {
    for (const [column, cell] of Object.entries({ "s/n": "P-4", serial: "P-4", Label: "pump", name: "pump" })) {
      const request = { profile: withPlace({ column }), dryRun: true };
      const result = await addList("own", "S/N,Label\nP-4,pump\n", request);
      expect(JSON.stringify(result), column).to.contain(`L=${cell}`);
    }
  });

  it("a fleet refuses every later list, row and profile that lacks the column", async () => {
    const { fleet } = await addList("tags", "Serial number,Asset tag\nT-1,AT-1\n", { profile: TAGGED });
    const [list, devices] = ["Serial number\nT-2\n", [{ serialNumber: "T-2" }]];
    for (const [what, attempt] of Object.entries({
      list: () => addList("tags", list),
      update: () => addList("tags", list, { update: true }),
      rows: () => onboard(session, { name: "tags", devices }),
      line: () => add(session, { fleet, devices }),
      profile: () => setProfile(session, { fleet, profile: withPlace({ column: "Device ID" }) }),
    }))
      expect(await codeOf(attempt()), what).to.equal("bad-profile-cell");
    const replaced = await run("inventory", "tags", await fileWith("Serial number\nT-1\n"), "--replace");
    expectSentence(replaced, "usage", "bad-profile-cell");
    expect(await cellsOf(fleet)).to.deep.equal(["AT-1"]);
  });

  for (const [name, kind] of Object.entries({ new: "with", old: "without" })) {
    it(`a batch ${kind} the headings of its labels keeps its cells through an update and a replacement`, async () => {
      const { fleet, tokens } = await addList(name, `Asset tag,Site\n${name}-1,Ulm\n`, { profile: TAGGED });
      if (name === "old") {
        // As version 0.7.0 wrote it.
        const writer = new InventoryWriter();
        writer.add([`${name}-1`, "", "", "Ulm"]);
        await saveInventory(await openBatchFolder(join(session.folder, "batches", name)), writer.finish(["Site"]));
      }
      const updated = await addList(name, `Serial,Site\n${name}-1,Bern\n`, { profile: TAGGED, update: true });
      expect([updated.changedCells, (await showProfile(session, { fleet })).warnings]).to.deep.equal([1, []]);
      expect(await setProfile(session, { fleet, profile: TAGGED })).to.include({ isChanged: false });
      await replace(session, { device: tokens[0]?.index as number });
      expect(new Set(await cellsOf(fleet))).to.deep.equal(new Set([`${name}-1`]));
      const guessing = { fleet, profile: withPlace({ column: "Device ID" }) };
      expect(await codeOf(setProfile(session, guessing))).to.equal("bad-profile-cell");
      expect(await codeOf(addList(name, `Serial\n${name}-2\n`))).to.equal("bad-profile-cell");
    });
  }

  it("the constants of a given profile are normalised as cells are", async () => {
    const { fleet } = await addList("spelled", "Serial\nS-1\n", { profile: withPlace({ value: ` ${SEPARATE}\0` }) });
    expect((await showProfile(session, { fleet })).profile).to.deep.equal(readProfile(withPlace({ value: COMPOSED })));
    const file = await fileWith(JSON.stringify(withPlace({ prefix: `${SEPARATE} `, column: "serial" })));
    expect((await run("profile", "spelled", file, "--dry-run")).stdout).to.contain(`L=${COMPOSED} S-1`);
    const spaced = await setProfile(session, { fleet, profile: withPlace({ value: "Bad\u00a0Ems" }), dryRun: true });
    expect(spaced.warnings.join()).to.contain("subject[0] has a no-break");
  });

  it("a signed profile keeps its spelling when its file is given again, until the file is corrected", async () => {
    const [{ fleet }, former] = [await addList("signed", "Serial\nG-1\n"), withPlace({ value: SEPARATE })];
    // As version 0.7.0 had it signed.
    await session.inTurn((turn) =>
      turn.connected(async (connection) => {
        const found = await readFleetProfile(turn, connection, await ownFleet(turn, connection.ledger, {}, fleet));
        await signProfile(turn, connection, found, readProfile(former));
      }),
    );
    await addList("signed", "Serial\nG-2\n", { profile: former });
    const { stdout, stderr } = await run("profile", "signed", await fileWith(JSON.stringify(former)), "--json");
    expect(JSON.parse(stdout), stderr).to.deep.include({ isChanged: false, profile: readProfile(former) });
    const corrected = await setProfile(session, { fleet, profile: withPlace({ value: COMPOSED }), dryRun: true });
    expect(corrected.isChanged).to.equal(true);
  });
});
