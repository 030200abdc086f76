/** Erasing the registrar's copies of its devices' secrets. */
import { link, readFile, readdir, rename } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { refused } from "../../src/base/statements/errors.js";
import { checkDeliveredKeys } from "../../src/commands/doctor/delivered-keys.js";
import { decodeRecord, openBatchFolder } from "../../src/fleet/batch-folder.js";
import { withhold } from "../../src/fleet/channel-keys/keyed-batch.js";
import { eraseHandedOver, eraseKeys } from "../../src/fleet/delivered-keys.js";
import { type ErasureChoice, planErasure, servedDevices, servedIn } from "../../src/registrar/key-erasure.js";
import { wayOf } from "../../src/registrar/replacement/way.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { expectSentence, swarmkeep } from "../cli/command-line.js";
import { codeOf } from "../errors.js";
import { type World, answersOf, entryOf, event, issued, makeRegistrar } from "../fleet/answers/registrar.js";

const WORLD: World = {
  certificates: [issued(0, 10), { ...issued(1, 10), isUnconfirmed: true }, { ...issued(2, 10), way: "acme" }],
  events: [event("revocations", "Revoked", { reason: 1n, entries: entryOf(3) })],
};

describe("erasing delivered keys", () => {
  let path: string;
  beforeEach(async () => void (path = await makeRegistrar()));
  after(removeScratchFolders);

  const file = (...names: string[]): string => join(path, "batches", "lamps", "devices", "0", ...names);
  const plan = (choice: ErasureChoice = {}, world = WORLD) =>
    planErasure(join(path, "batches"), choice, async () => servedDevices(await answersOf(path, world)));
  const doctor = async () =>
    (await checkDeliveredKeys(path)).map(({ level, message, remedy }) => `${level} ${message} ${remedy}`).join();
  const command = (...words: string[]) =>
    swarmkeep(["fleet", "erase-keys", "--data", path, "--include-unenrolled", ...words]);

  it("erases only the keys of enrolled and revoked devices, and counts the others", async () => {
    expect(await doctor()).to.match(/^warning .* 7 private keys .*`swarmkeep fleet erase-keys --data /);
    const { erasable } = await plan();
    expect(erasable.map(({ index }) => index)).to.have.members([0, 3]);
    for (let i = 0; i < 2; i++) await eraseKeys(erasable);
    expect(await readdir(file())).to.have.members(["key-erased", "provisioning.json", "seal.json"]);
    expect((await plan()).erasable).to.deep.equal([]);
    expect(await doctor()).to.contain("5 private keys");
  });

  it("the daemon erases the keys of a new batch as its devices enrol, but no pre-shared key", async () => {
    const lamps = join(path, "batches", "lamps");
    expect(await eraseHandedOver(lamps, await servedIn(await answersOf(path, WORLD), "lamps", 6))).to.equal(2);
    expect((await openBatchFolder(lamps)).facts.erasesKeys).to.equal(true);
    await rename(file("..", "1", "identity.sealed"), file("..", "1", "psk.sealed"));
    expect(await eraseHandedOver(lamps)).to.equal(3);
    expect((await openBatchFolder(lamps)).facts).not.to.have.property("erasesKeys");
  });

  it("the daemon erases no key of a batch that an earlier version has provisioned", async () => {
    const batch = await openBatchFolder(join(path, "batches", "lamps"));
    const { erasesKeys: _, ...facts } = batch.facts;
    await batch.save(facts);
    expect(await eraseHandedOver(batch.path)).to.equal(0);
    expect(await doctor()).to.contain("7 private keys");
  });

  it("fails without the validators' record, unless it is to erase all keys", async () => {
    const outage = { failure: refused("record-unavailable", "no member answers", "Try again.") };
    expect(await codeOf(plan({}, outage))).to.equal("record-unavailable");
    expect((await plan({ includeUnenrolled: true, batch: "lamps" }, outage)).erasable).to.have.length(6);
  });

  it("keeps a pre-shared key unless it is included", async () => {
    await rename(file("identity.sealed"), file("psk.sealed"));
    await eraseKeys((await plan({ includeUnenrolled: true })).erasable);
    expect(await doctor()).to.match(/^ok .* 1 pre-shared key of .*cannot be changed/);
    await withhold(await openBatchFolder(join(path, "batches", "lamps")));
    expect(await doctor()).to.match(/^warning .*erase-keys --batch lamps --include-pre-shared/);
    await eraseKeys((await plan({ includePreShared: true })).erasable);
    expect(await doctor()).to.contain("no private keys");
  });

  it("spares a hard-linked copy, and still generates the key of a successor", async () => {
    const [copy, content] = [join(path, "..", "copy"), await readFile(file("identity.sealed"))];
    await link(file("identity.sealed"), copy);
    await eraseKeys((await plan()).erasable);
    expect(await readFile(copy)).to.deep.equal(content);
    const batch = await openBatchFolder(join(path, "batches", "lamps"));
    const device = { ...decodeRecord(await batch.records(), 0), index: 0 };
    expect(wayOf({ device, batch, factory: {} } as never, { device: "0" }).lot).to.include({ count: 1 });
  });

  it("needs a confirmation for a possible only copy, and completes an interrupted run", async () => {
    await rename(file("identity.sealed"), file(".erased.0123456789ab.tmp"));
    expectSentence(await command("--batch", "../lamps"), "usage", "bad-name");
    expect((await command()).stderr).to.contain("(not-confirmed)");
    expect((await command("--yes")).stdout).to.match(/^erased {2}6 keys\nEarlier backups/);
    expect(await readdir(file())).to.have.members(["provisioning.json", "seal.json"]);
  });
});
