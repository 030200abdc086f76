/** A registrar's withdrawal either takes effect for good, or is refused. */
import { expect } from "chai";
import { Wallet, id } from "ethers";

import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { BASE, FLEET, codesMessage, registrar } from "../../../est/node/est-world.js";
import { transferFleet } from "../../../ledger/support/events.js";
import { NOW } from "../../core/fixtures.js";
import { RecordMesh } from "../replication/record-mesh.js";
import { clientKey } from "./est-client.js";
import { RECORDS, RECORD_NAMES, codeMessage } from "./records.js";
import type { Message } from "./state.js";

const device = {
  index: BASE,
  firstKey: clientKey("device"),
  fleet: { fleetId: FLEET },
  enrolsBy: "first-boot code",
} as const;
const buyer = new Wallet(id("buyer"));

describe("a validator that gets a registrar's records out of order", () => {
  let mesh: RecordMesh;
  beforeEach(async () => void (mesh = await RecordMesh.found([1, 2, 3, 4])));
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  const send = ({ path, body }: Message) => codeOf(mesh.at(1).request(path, body));
  const isValid = (code: string, index = BASE) => mesh.at(1).est.codes.find(index, code, NOW) !== undefined;

  it("refuses a withdrawal that is dated before the record in force, of every kind", async () => {
    for (const name of RECORD_NAMES) {
      const give = (value: string, issued: number) =>
        send(RECORDS[name].message(device, value, { by: registrar, issued }));
      const value = name === "late renewal" ? String(NOW + 600) : "lamp";
      expect([await give(value, NOW), await give(value, NOW)], name).to.deep.equal(["done", "done"]);
      expect(await give("", NOW - 30), name).to.equal(
        name === "factory key" ? "factory-keys-outdated" : "record-outdated",
      );
      expect(await give("", NOW + 1), name).to.equal("done");
      expect(RECORDS[name].valueAt(mesh.at(1), device) ?? "", name).to.equal("");
    }
  });

  it("refuses a first-boot code that would not cancel the lost one", async () => {
    const give = (code: string, issued: number) => send(codeMessage(device, code, { by: registrar, issued }));
    expect([await give("lost", NOW), await give("lost", NOW)]).to.deep.equal(["done", "done"]);
    for (const issued of [NOW - 30, NOW]) expect(await give("new", issued)).to.equal("record-outdated");
    expect(isValid("new")).to.equal(false);
    expect(await give("new", NOW + 1)).to.equal("done");
    expect([isValid("lost"), isValid("new")]).to.deep.equal([false, true]);
    expect(await Promise.all([give("later", NOW + 3), give("earlier", NOW + 2)])).to.deep.equal([
      "done",
      "record-outdated",
    ]);
  });

  it("refuses a list of codes of which one would not be valid", async () => {
    const [{ codes }, { key }] = [mesh.at(1).est, device.firstKey];
    for (const code of "abcd") await codes.take(codesMessage([[BASE + 1, code, key]], { expiry: NOW + 900 }));
    const list = codesMessage([BASE, BASE + 1].map((index) => [index, "new", key]));
    expect(await codeOf(codes.take(list))).to.equal("too-many-codes");
    expect(isValid("new")).to.equal(false);
  });

  it("keeps a page withdrawn when its fleet returns to the registrar within seconds", async () => {
    const [{ projection }, { message }] = [mesh.world.signingStatus, RECORDS["late renewal"]];
    const transfer = ({ address }: { address: string }) => {
      projection.dateTransfer({ fleetId: BigInt(FLEET), grantId: 0n, registrar: address }, mesh.world.now);
      transferFleet(projection, FLEET, address);
    };
    const permission = (issued: number) => message(device, String(NOW + 9_000), { by: registrar, issued });
    const latest = permission(mesh.world.now + 60);
    expect(await send(latest)).to.equal("done");
    transfer(buyer);
    expect(await send(message(device, "", { by: buyer, issued: NOW }))).to.equal("done");
    await mesh.pass(1);
    transfer(registrar);
    expect(await send(latest)).to.equal("not-registrar");
    await mesh.pass(60);
    expect(await send(permission(mesh.world.now)), "a minute later").to.equal("done");
  });
});
