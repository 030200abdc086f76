/** The explorer's view of cancelled grants and transferred fleets. */
import { expect } from "chai";
import { ZeroAddress, getAddress, toBeHex } from "ethers";

import { forgetFleetsAbove } from "../../src/explorer/views/fleets/table.js";
import type { DeviceDetail, FleetDetail, GrantLine } from "../../src/explorer/views/fleets/view.js";
import { REGISTRAR } from "./large-chain.js";
import { type OpenStage, type StagedEvent, StagedMesh, openStage } from "./staged.js";

const T = 1_700_002_800;
const HEIR = `0x${"12".repeat(20)}`;

describe("a fleet that the explorer sees change hands", () => {
  let stage: OpenStage;
  const blocks = { registered: 0, cancelled: 0 };
  const fleet = (): Promise<FleetDetail> => stage.answer("/fleets/:fleet", { fleet: "1" });
  const grant = (number: string): Promise<GrantLine> => stage.answer("/grants/:grant", { grant: number });

  beforeEach(async () => {
    const mesh = new StagedMesh()
      .found(T)
      .handOver(T + 10)
      .certify(T + 21)
      .registerFleets(T + 22, 1, 25)
      .revoke(T + 23, [3]);
    const decide = (time: number, method: string, event: StagedEvent): number =>
      mesh.at(time, { from: mesh.operator, contract: event[0], method, events: [event] }).height;
    const given = {
      grantId: 2,
      registrar: getAddress(HEIR),
      scopes: ["grp:city"],
      indexes: 200,
      candidates: 0,
      expiry: T + 9_000,
    };
    blocks.registered = decide(T + 24, "giveGrant", ["fleets", "GrantGiven", given]);
    blocks.cancelled = decide(T + 25, "cancelGrant", [
      "fleets",
      "GrantCancelled",
      { grantId: 1, registrar: getAddress(REGISTRAR) },
    ]);
    decide(T + 26, "transferFleet", [
      "fleets",
      "FleetTransferred",
      { fleetId: 1, grantId: 2, registrar: getAddress(HEIR) },
    ]);
    const entries = `${toBeHex(0, 4)}${toBeHex(3n << 5n, 32).slice(2)}`;
    decide(T + 27, "revoke", ["revocations", "Revoked", { digest: toBeHex(1, 32), reason: 1, entries }]);
    stage = await openStage(mesh.appendBatch(T + 28, 1, 20).heads(T + 40, T + 60));
  });
  afterEach(() => stage.close());

  it("has its new and its former tenant, and charges the new grant by devices", async () => {
    const { registrar, grant: current, former } = await fleet();
    expect([registrar, current.grantId, current.left]).to.deep.equal([HEIR, 2, 180]);
    expect(former.map((one) => [one.registrar, one.grantId, one.ended.block])).to.deep.equal([
      [REGISTRAR, 1, blocks.cancelled],
    ]);
    expect(await grant("1")).to.include({ left: 0, cancelledBy: former[0]?.ended.hash });
  });

  it("names the registrar of the time for each revocation, and the operators for theirs", async () => {
    const changeOf = async (index: string) =>
      (await stage.answer<DeviceDetail>("/devices/:index", { index })).changes[0];
    expect(await changeOf("3")).to.include({ origin: "registrar", registrar: REGISTRAR });
    expect(await changeOf("5")).to.include({ origin: "proposal" });
  });

  it("returns to its earlier states if the chain drops these blocks", async () => {
    forgetFleetsAbove(stage.context.database, blocks.cancelled);
    expect(await fleet()).to.include({ registrar: ZeroAddress, grantId: 1 });
    forgetFleetsAbove(stage.context.database, blocks.registered);
    expect(await fleet()).to.deep.include({ registrar: REGISTRAR, grantId: 1, former: [] });
    expect(await grant("1")).not.to.have.property("cancelledBy");
  });
});
