import { expect } from "chai";
import { Wallet } from "ethers";

import { encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import {
  type SettingsRecord,
  encodeSettingsRecord,
  encodeSettingsRequest,
} from "../../../../src/ca/core/fleet-settings.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { PROFILES, nameOfProfile } from "../../../../src/ca/core/profiles/profile.js";
import { decodeFetchRequest, encodeFetchedRecords } from "../../../../src/ca/core/replication.js";
import { SettingsStore } from "../../../../src/ca/node/names/settings-store.js";
import { decodePartialAnswer } from "../../../../src/committee/core/api.js";
import { publicKeyStruct } from "../../../../src/ledger/points.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { BASE, FLEET, registrar } from "../../../est/node/est-world.js";
import { digestOf, settingsRecord, signedBy } from "../../../est/node/made-settings.js";
import { applierTo, registerFleet, transferFleet } from "../../../ledger/support/events.js";
import { withoutDiskSynchronisation } from "../../../savings.js";
import { seed } from "../../core/fixtures.js";
import { RecordMesh, away } from "../replication/record-mesh.js";

const NEXT_KEY = new Uint8Array(32).fill(1);
const fourTimes = (name: string): string[] => Array<string>(4).fill(name);

describe("the record of a fleet's settings", () => {
  let mesh: RecordMesh;
  /** An earlier record, and the one that has replaced it. */
  let wide: SettingsRecord, narrow: SettingsRecord;
  withoutDiskSynchronisation();
  const projection = () => mesh.world.signingStatus.projection;
  const profileAt = (number: number) => nameOfProfile(mesh.at(number).est.settings.of(FLEET).profile);
  const profiles = () => mesh.committee.map(profileAt);
  const upload = (record: SettingsRecord, ...numbers: readonly number[]) =>
    codeOf(
      Promise.all(numbers.map((one) => mesh.at(one).request(CA_PATH.fleetSettings, encodeSettingsRecord(record)))),
    );
  const ask = (settings: SettingsRecord, by: Pick<Wallet, "signingKey"> = registrar) => {
    const signature = signedBy(by, digestOf(settings));
    return mesh.at(1).request(CA_PATH.signSettings, encodeSettingsRequest({ ...settings, signature }));
  };
  /** Offers records to the first member as another validator would. */
  const offer = (records: readonly SettingsRecord[]) =>
    mesh.at(1).est.settings.store.merge(records.map(encodeSettingsRecord), mesh.world.now);

  function transfer(time: number, { address } = Wallet.createRandom()): void {
    projection().dateTransfer({ fleetId: BigInt(FLEET), grantId: 0n, registrar: address }, time);
    transferFleet(projection(), FLEET, address);
  }

  function rekey(): void {
    const blsKey = publicKeyStruct(blstBls.publicKey(NEXT_KEY));
    applierTo(projection())("groupKeys", "OfficeTaken", { ...projection().office, generation: 2n, blsKey });
  }

  beforeEach(async () => {
    mesh = await RecordMesh.found([1, 2, 3, 4]);
    wide = settingsRecord(mesh.world, PROFILES.peer, { issued: mesh.world.now - 1 });
    narrow = settingsRecord(mesh.world, PROFILES.client);
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  it("lets neither a member nor another registrar change a fleet's profile", async () => {
    const stranger = Wallet.createRandom();
    const { manifestRoot } = narrow;
    registerFleet(projection(), { fleetId: 2, base: 1_024, count: 1, manifestRoot, registrar: stranger.address });
    expect(await codeOf(ask(narrow, stranger))).to.equal("not-registrar");
    expect(await codeOf(ask({ ...narrow, manifestRoot: seed("other") }))).to.equal("unknown-device");
    const { partial } = decodePartialAnswer(await ask(narrow));
    const ofOtherFleet = settingsRecord(mesh.world, PROFILES.client, { fleetId: 2 }, stranger);
    const forgeries = [
      { signature: partial },
      { signature: ofOtherFleet.signature },
      { signature: wide.signature },
      { generation: 2 },
    ];
    for (const change of forgeries) expect(await upload({ ...narrow, ...change }, 1)).to.equal("bad-signature");
    expect([await upload(ofOtherFleet, 1), profileAt(1)]).to.deep.equal(["done", "peer"]);
  });

  it("refuses a replayed older record of settings, also if the next group key signs it again", async () => {
    await upload(narrow, 1);
    expect(await upload(wide, 1)).to.equal("record-outdated");
    rekey();
    await offer([{ ...wide, generation: 2, signature: blstBls.sign(NEXT_KEY, digestOf(wide)) }]);
    expect(profileAt(1)).to.equal("client");
  });

  it("refuses settings that a former registrar requests, has held back, or has dated ahead", async () => {
    const ahead = settingsRecord(mesh.world, PROFILES.peer, { issued: mesh.world.now + 61 });
    expect([await codeOf(ask(ahead)), await upload(ahead, 1)]).to.deep.equal(["clock-skew", "clock-skew"]);
    await mesh.pass(600);
    expect([await codeOf(ask(wide)), await upload(wide, 1)]).to.deep.equal(["clock-skew", "clock-skew"]);
    expect(await codeOf(ask(narrow))).to.equal("done");
    transfer(mesh.world.now);
    expect([await codeOf(ask(narrow)), await upload(narrow, 1)]).to.deep.equal(["not-registrar", "not-registrar"]);
  });

  it("takes no settings from a thief of the group key, and still takes the records that come with them", async () => {
    const thief = Wallet.createRandom();
    const forged = settingsRecord(mesh.world, PROFILES.server, { issued: narrow.issued + 1 }, thief);
    const ahead = settingsRecord(mesh.world, PROFILES.server, { issued: narrow.issued + 86_400 });
    expect(await upload(forged, 1)).to.equal("not-registrar");
    expect([(await offer([forged, ahead, narrow])).invalid, profileAt(1)]).to.deep.equal([2, "client"]);
  });

  it("takes a record without the registrar's signature only if the mesh has had undated transfers", async () => {
    const records = [
      narrow,
      settingsRecord(mesh.world, PROFILES.server, { issued: narrow.issued + 1 }, Wallet.createRandom()),
    ];
    for (const [isDated, expected] of [
      [true, "client"],
      [false, "server"],
    ] as const) {
      const folder = await scratchFolder();
      const settings = await SettingsStore.open({ ...mesh.world.issuing, folder, datesTransfers: async () => isDated });
      const read = () => codeOf(settings.store.merge(records.map(encodeSettingsRecord), mesh.world.now));
      expect([await read(), await read()]).to.deep.equal([isDated ? "not-registrar" : "done", "done"]);
      expect(nameOfProfile(settings.of(FLEET).profile)).to.equal(expected);
    }
  });

  it("keeps a profile that a registrar has signed while its fleet's transfer was not final", async () => {
    const { signingStatus, now } = mesh.world;
    const askAt = (timestamp: number) => (
      Object.assign(signingStatus.finalised ?? {}, { timestamp }),
      codeOf(ask(narrow))
    );
    expect([await askAt(narrow.issued - 3_601), await askAt(narrow.issued - 3_600)]).to.deep.equal([
      "ledger-away",
      "done",
    ]);
    await upload(narrow, 1);
    transfer(now - 3_600);
    await mesh.pass(61);
    await offer([settingsRecord(mesh.world, PROFILES.peer, { issued: narrow.issued + 1 })]);
    expect(profiles()).to.deep.equal(fourTimes("client"));
  });

  it("keeps a profile after a cancelled grant, a transfer and new members, although one member serves an older one", async () => {
    await upload(wide, 1, 2, 3, 4);
    await upload(narrow, 1, 2, 3);
    let lies = 0;
    mesh.network = async (call) => {
      if (call.to === 2) throw away();
      const fetched = call.path === CA_PATH.replicationRecords ? call.body : undefined;
      if (call.to !== 1 || !fetched || decodeFetchRequest(fetched).kind !== "fleet-settings") return call.answer();
      lies++;
      return encodeFetchedRecords([encodeSettingsRecord(wide)]);
    };
    applierTo(projection())("fleets", "GrantCancelled", { grantId: 1n });
    transfer(mesh.world.now);
    for (const number of mesh.committee) await mesh.at(number).est.settings.store.sweep(Infinity);
    await mesh.rotate([5, 6, 7, 8]);
    expect([profiles(), lies > 0]).to.deep.equal([fourTimes("client"), true]);
  });

  it("passes on the profile of a fleet whose grant is cancelled", async () => {
    await upload(narrow, 1);
    applierTo(projection())("fleets", "GrantCancelled", { grantId: 1n });
    await mesh.pass(61);
    expect(profiles()).to.deep.equal(fourTimes("client"));
  });

  it("lets neither a former registrar nor a thief of the group key override what the next registrar sets", async () => {
    const [heir, { now }] = [Wallet.createRandom(), mesh.world];
    transfer(now, heir);
    await mesh.pass(3_601);
    await upload(settingsRecord(mesh.world, PROFILES.client, {}, heir), 1);
    for (const issued of [now + 3_600, now + 3_602])
      await offer([settingsRecord(mesh.world, PROFILES.peer, { issued })]);
    expect(profileAt(1)).to.equal("client");
  });

  it("passes a profile to members that missed it, also under other group keys and at new contracts", async () => {
    const [apply, { genesis, fleets }] = [applierTo(projection()), projection()];
    const batch = fleets.get(1n)?.batches[0];
    await upload(narrow, 1);
    rekey();
    apply("anchor", "GenesisAccepted", { ...genesis });
    apply("fleets", "FleetAdopted", { fleetId: 1n, grantId: 1n });
    apply("fleets", "BatchAppended", { ...batch });
    await mesh.pass(3_600);
    expect(profiles()).to.deep.equal(fourTimes("client"));
  });

  it("keeps a profile after a restart, and when all members restore an earlier backup over their folders", async () => {
    await upload(wide, ...mesh.committee);
    for (const number of mesh.committee) await mesh.backUp(number);
    await upload(narrow, ...mesh.committee);
    await mesh.stop(1);
    mesh.running.set(1, await mesh.open(1));
    expect(profileAt(1)).to.equal("client");
    await mesh.stop(...mesh.committee);
    for (const number of mesh.committee) await mesh.restore(number, true);
    await mesh.follow(...mesh.committee);
    expect(profiles()).to.deep.equal(fourTimes("client"));
  });

  it("applies no settings to another fleet that gets the same number on a restored ledger", async () => {
    await upload(narrow, 1);
    registerFleet(projection(), { fleetId: FLEET, base: BASE, count: 1, registrar: registrar.address });
    expect([profileAt(1), await upload(narrow, 2)]).to.deep.equal(["peer", "unknown-device"]);
  });

  it("passes on a setting of a later version, but neither signs it nor falls back to peer", async () => {
    const later = settingsRecord(mesh.world, PROFILES.peer, { settings: encodeCbor(new Map([[99, 1]])) });
    expect([await codeOf(ask(later)), await upload(later, 1)]).to.deep.equal(["malformed", "done"]);
    await mesh.pass(61);
    expect(await codeOf(() => profileAt(4))).to.equal("members-outdated");
  });
});
