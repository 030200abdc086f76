/** A registrar's answers about its devices, from an inventory, the ledger and the validators' record. */
import { expect } from "chai";

import { standingIn } from "../../../src/attestation/client/attestation-standing.js";
import { DeadlineTable } from "../../../src/attestation/core/attestation-deadlines.js";
import { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { certificateReference } from "../../../src/ca/record/notes.js";
import { deviceScreen } from "../../../src/commands/fleet/device-screen.js";
import { devicesText, filterOf } from "../../../src/commands/fleet/questions.js";
import { type DeviceFilter, STOPPED } from "../../../src/fleet/answers/answers.js";
import { openDeviceFinder } from "../../../src/fleet/answers/device-finder.js";
import { FleetMetrics } from "../../../src/fleet/answers/fleet-metrics.js";
import { storeSerials } from "../../../src/fleet/serial-file.js";
import type { LedgerEvent } from "../../../src/ledger/events.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { codeOf, errorOf } from "../../errors.js";
import { NOW, type World, answersOf, entryOf, event, issued, makeRegistrar, refusal } from "./registrar.js";

const WORLD: World = {
  certificates: [issued(0, 5_000), issued(0, 2_699), issued(1, 2_700), issued(2, 3_600), issued(3, 10)],
  refusals: [refusal(0, 3_000, "quota-exceeded"), refusal(1, 5, "clock-skew"), refusal(5, 5, "not-in-manifest", false)],
  events: [
    event("revocations", "Revoked", { reason: 1n, entries: entryOf(3) }, 7),
    event("revocations", "Held", { fleetId: 1n, entries: entryOf(4) }, 8),
  ],
};
const OUTAGE = new SwarmkeepError("1 of 3 validators answered", {
  kind: "network",
  code: "record-unavailable",
  advice: "Try again.",
});

describe("a registrar's answers", () => {
  let path: string;
  before(async () => void (path = await makeRegistrar()));
  after(removeScratchFolders);

  async function listed(filter: DeviceFilter, world = WORLD) {
    const rows = [];
    for await (const row of (await answersOf(path, world)).devices(filter)) rows.push(row);
    return rows;
  }
  const indexes = async (filter: DeviceFilter): Promise<number[]> => (await listed(filter)).map(({ index }) => index);
  const report = async (index: number, world = WORLD) => (await answersOf(path, world)).report(index);

  describe("find a device", () => {
    const find = async (text: string): Promise<number> => (await (await answersOf(path, WORLD)).find(text)).index;
    const finderOf = (folder: string) =>
      openDeviceFinder(
        folder,
        async () => undefined,
        async () => [],
      );

    it("by index, serial number, name, and MAC address in each spelling", async () => {
      const spellings = ["02:00:5E:00:00:0A", "02-00-5e-00-00-0a", "0200.5e00.000a", "02005E00000A", "2:0:5e:0:0:a"];
      for (const text of ["index:0", "SN-0417", " sn-0417 ", "pumpe su\u0308d", ...spellings]) {
        expect(await find(text), text).to.equal(0);
      }
      expect([await find("9000"), await find("5"), await find("index:513")]).to.deep.equal([4, 5, 513]);
    });

    it("by the serial of a certificate, as programs print it", async () => {
      const { serial } = issued(2, 3_600);
      const pairs = serial.toUpperCase().replace(/..(?!$)/g, "$&:");
      for (const text of [serial, serial.slice(4), `0x${serial}`, pairs, `00:${pairs}`, `cert:${serial}`]) {
        expect(await find(text), text).to.equal(2);
      }
      expect(await codeOf(find("b".repeat(32)))).to.equal("no-such-device");
    });

    it("and never read digits with leading zeros as an index if there are serial numbers", async () => {
      expect([await find("002"), await find("index:002")]).to.deep.equal([1, 2]);
      const { code, advice } = await errorOf(find("003"));
      expect([code, advice.includes("index:3")]).to.deep.equal(["ambiguous-device", true]);

      const bare = await makeRegistrar(false);
      expect(await (await finderOf(bare)).find("002")).to.include({ index: 2, by: "index" });
      await storeSerials(bare, 1, { issued: 1, serials: new Map([[4, "002"]]) });
      expect(await (await finderOf(bare)).find("002")).to.include({ index: 4, by: "serial" });
    });

    it("and refuse a text that fits two, with the words for each", async () => {
      const { code, message, advice } = await errorOf(find("4"));
      expect(code).to.equal("ambiguous-device");
      expect(message).to.equal(
        '"4" is the index of device 4 (9000, \\u001b[2Jevil\\u202e), and the serial number of device 3 (4, =1+1)',
      );
      expect(advice).to.contain("index:4 or serial:4");
      expect([await find("index:4"), await find("serial:4")]).to.deep.equal([4, 3]);
      expect((await errorOf(find("twin"))).advice).to.contain("index:1 or index:2");
    });

    it("by a label that a revoked device has given up, but not by one that a held device keeps", async () => {
      const listing = (name: "Revoked" | "Held", index: number) =>
        event("revocations", name, { reason: 1n, fleetId: 1n, entries: entryOf(index) }, 7);
      const found = async (text: string, events: readonly LedgerEvent[], folder = path) =>
        (await (await answersOf(folder, { events })).find(text)).index;
      const [first, second] = [listing("Revoked", 1), listing("Revoked", 2)];
      expect([await found("twin", [first]), await found("twin", [second])]).to.deep.equal([2, 1]);
      expect([await found("index:1", [first]), await found("002", [first])]).to.deep.equal([1, 1]);
      expect(await codeOf(found("twin", [listing("Held", 1)]))).to.equal("ambiguous-device");
      expect(await codeOf(found("twin", [first, second]))).to.equal("ambiguous-device");

      const bare = await makeRegistrar(false);
      await storeSerials(bare, 1, { issued: 1, serials: new Map([1, 2].map((index) => [index, "SN-7"])) });
      expect([await found("SN-7", [first], bare), await found("SN-7", [second], bare)]).to.deep.equal([2, 1]);
    });

    it("but none of a batch that is not registered, whose index is another registrar's", async () => {
      const finder = await finderOf(path);
      expect((await errorOf(finder.find("SN-9999"))).advice).to.contain("fleet register draft");
      expect(await finder.find("index:256")).to.include({ device: undefined });
      expect(await finder.find("twin", { batch: "draft" })).to.include({ index: 256 });
      for (const text of ["256", "SN-041", "", "name:SN-0417", "serial:0", "-1", "1e0", "9".repeat(16)]) {
        expect(await codeOf(find(text)), text).to.equal("no-such-device");
      }
    });
  });

  it("give each device one state, the same in lists, counts and reports", async () => {
    const rows = await listed({});
    expect(rows.map(({ index, state }) => `${index} ${state}`)).to.deep.equal([
      "0 active",
      "1 overdue",
      "2 expired",
      "3 revoked",
      "4 held",
      "5 never-enrolled",
      "512 never-enrolled",
      "513 never-enrolled",
    ]);
    for (const row of rows) expect(await report(row.index)).to.deep.include(row);
    const answers = await answersOf(path, WORLD);
    const [fleet, ...others] = await answers.fleets();
    expect(others).to.deep.equal([]);
    expect(fleet).to.deep.include({
      devices: 8,
      batches: [
        { name: "lamps", base: 0, count: 6 },
        { name: null, base: 512, count: 2 },
      ],
      states: { active: 1, overdue: 1, expired: 1, revoked: 1, held: 1, "never-enrolled": 3, unknown: 0 },
      cloned: 0,
    });
    expect(answers.warnings().join()).to.contain("draft is not registered");
  });

  it("read only a page's part of the record, and give the same devices as the whole list", async () => {
    const ranges: number[][] = [];
    const certificates = [issued(0, 10), issued(2, 10), issued(513, 10)];
    const answers = await answersOf(path, { certificates, onRead: (...range) => ranges.push(range) });
    const page = answers.firstDevices({ from: 1 }, 2);
    await page.next();
    expect((await page.next()).value).to.include({ index: 2, state: "active" });
    await page.return(undefined);
    expect(ranges).to.deep.equal([
      [1, 3],
      [1, 3],
    ]);
    for (const filter of [{}, { states: ["active" as const] }, { from: 3 }, { search: "0419" }]) {
      const [whole, paged]: [unknown[], unknown[]] = [[], []];
      for await (const device of answers.devices(filter)) whole.push(device);
      for await (const device of answers.firstDevices(filter, 1)) paged.push(device);
      expect(paged).to.deep.equal(whole).and.not.to.deep.equal([]);
    }
  });

  it("apply all filters together", async () => {
    const cases: readonly (readonly [DeviceFilter, number[]])[] = [
      [{ states: STOPPED }, [1, 2]],
      [{ states: ["never-enrolled"], batch: "lamps" }, [5]],
      [{ refused: true }, [1, 5]],
      [{ expiresWithin: 900 }, [1]],
      [{ search: "sn-0417" }, [0, 5]],
      [{ search: "KÖLN" }, [2, 3]],
      [{ search: "5e00.000b" }, [1]],
      [{ search: "2:0:5e:0:0:c" }, [2]],
      [{ where: [["site", "berlin"]], states: STOPPED }, [1]],
      [{ where: [["MAC", "02005E00000C"]] }, [2]],
      [{ where: [["serial", "002"]] }, [1]],
      [{ where: [["name", "twin"]], from: 2 }, [2]],
      [{ fleet: 1, from: 513 }, [513]],
    ];
    for (const [filter, wanted] of cases) expect(await indexes(filter), JSON.stringify(filter)).to.deep.equal(wanted);
    expect(await codeOf(indexes({ fleet: 2 }))).to.equal("unknown-fleet");
    expect(await codeOf(indexes({ batch: "draft" }))).to.equal("no-batch");
    expect(await codeOf(indexes({ where: [["constructor", ""]] }))).to.equal("no-such-column");
  });

  it("report certificates and the last renewal", async () => {
    const { certificates, lastRenewal } = await report(0);
    expect(certificates.map(({ expires }) => expires - NOW)).to.deep.equal([901, -1_400]);
    expect([lastRenewal, (await report(1)).lastRenewal]).to.deep.equal([NOW - 2_699, null]);

    const released = {
      certificates: [{ ...issued(0, 100), way: "unknown", expires: undefined }],
      begins: NOW,
    } as const;
    const answers = await answersOf(path, released);
    expect((await answers.report(0)).certificate).to.include({ kind: "unknown", expires: NOW - 100 + 600 + 3_600 });
    expect(answers.warnings().join()).to.contain("the record begins at 2027-01-15T08:00:00Z");
  });

  it("let no stranger hide the reason for which a device is still refused", async () => {
    const refusals = [refusal(0, 50, "clock-skew"), refusal(0, 5, "bad-signature", false)];
    expect((await report(0, { refusals })).lastRefusal).to.include({ remedy: "The remedy of clock-skew." });
    const { lastRefusal } = await report(0, { refusals, certificates: [issued(0, 20)] });
    expect(lastRefusal).to.include({ code: "bad-signature", isProven: false });
  });

  it("report the first revocation and the newest hold", async () => {
    const events = [
      event("revocations", "Revoked", { reason: 1n, entries: entryOf(0) }, 2),
      event("revocations", "Revoked", { reason: 0n, entries: entryOf(0) }, 3),
      ...[1, 2].map((index) => event("revocations", "Held", { fleetId: 1n, entries: entryOf(index) }, 4)),
      ...[1, 2].map((index) => event("revocations", "Released", { fleetId: 1n, entries: entryOf(index) }, 5)),
      event("revocations", "Held", { fleetId: 1n, entries: entryOf(1) }, 6),
      event("attestations", "AttestationHeld", { entries: entryOf(3) }, 7),
    ];
    const found = await Promise.all([0, 1, 2, 3].map(async (index) => (await report(index, { events })).revocation));
    expect(found).to.deep.equal([
      { kind: "revoked", reason: "keyCompromise", block: 2, time: NOW - 998 },
      { kind: "held", reason: null, block: 6, time: NOW - 994 },
      null,
      { kind: "held-for-attestation", reason: null, block: 7, time: NOW - 993 },
    ]);
  });

  it("report shards, and the exclusion of a device or its scope", async () => {
    const [fleetId, until] = [1n, BigInt(NOW - 1)];
    const times = { validFrom: BigInt(NOW - 9), validUntil: BigInt(NOW + 9), graceSeconds: 0n };
    const terms = { version: 1n, threshold: 2n, shards: 3n, ...times };
    const events = [
      event("shards", "MapRotated", { fleetId, subject: 0n, holders: "0x80", terms }),
      event("shards", "DeviceLimited", { fleetId, index: 1n, until }),
    ];
    const wanted = { version: 1, state: "active", threshold: 2, shards: 3, validUntil: NOW + 9 };
    expect([(await report(0)).shards, (await report(0, { events })).shards]).to.deep.equal([null, wanted]);
    expect((await report(1, { events })).shards?.state).to.equal("excluded");
    events.push(event("shards", "ScopeLimited", { fleetId, scope: "grp:city", until }));
    expect((await report(0, { events })).shards?.state).to.equal("excluded");
  });

  it("tell a failed attestation from a lapsed one", () => {
    const duty = { fleetId: 1, term: 1 };
    const table = new DeadlineTable().after(
      [NOW + 1, NOW, NOW - 60].map((deadline, index) => ({ ...duty, index, issued: NOW - 60, deadline })),
    );
    const states = [0, 1, 2, 3].map((index) => standingIn(table, index, duty, NOW).state);
    expect(states).to.deep.equal(["good", "lapsed", "failed", "never-attested"]);
    expect(standingIn(table, 0, { ...duty, term: 2 }, NOW).state).to.equal("never-attested");
  });

  it("claim nothing about certificates without the record", async () => {
    const world = { ...WORLD, failure: OUTAGE };
    const states = (await listed({ batch: "lamps" }, world)).map(({ state }) => state);
    expect(states).to.deep.equal(["unknown", "unknown", "unknown", "revoked", "held", "unknown"]);
    expect(await listed({ states: ["revoked"] }, world)).to.have.length(1);
    for (const filter of [{ states: STOPPED }, { states: ["never-enrolled"] }, { refused: true }] as const) {
      expect(await codeOf(listed(filter, world))).to.equal("record-unavailable");
    }
    const answers = await answersOf(path, world);
    expect(await answers.report(0)).to.include({ state: "unknown", serialNumber: "SN-0417" });
    expect(answers.warnings().join()).to.contain(OUTAGE.message);
  });

  it("warn of a clone in reports, lists and metrics, until it is revoked or its certificates end", async () => {
    const clone = (index: number, age: number) => {
      const all = [4, 3, 2, 1].map((i) => ({ ...issued(index, age + i), key: String(i % 2) }));
      return all.map((one, i) => {
        const { serial, notBefore } = all[i - 2] ?? issued(index, 9_000);
        const origin = {
          proof: "certificate",
          reference: certificateReference(serial, notBefore),
          isFresh: true,
        } as const;
        return { ...one, details: { ...origin, scope: "grp:city", hasStandardNames: false, names: [] } };
      });
    };
    const world = { ...WORLD, certificates: [...clone(0, 0), ...clone(1, 3_600), ...clone(3, 0), ...clone(4, 0)] };
    const answers = await answersOf(path, world);
    expect(deviceScreen(await answers.report(0), NOW)).to.match(
      /WARNING +two keys.*`swarmkeep fleet replace index:0`/s,
    );
    let table = "";
    for await (const part of devicesText(answers, filterOf({ cloned: true }), "table")) table += part;
    expect(table.match(/^\d+|\w+, CLONED/gm)).to.deep.equal(["0", "active, CLONED", "4", "held, CLONED"]);
    expect(answers.warnings().join()).to.contain("two keys keep renewing for 2 devices of fleet 1");
    const gauges = new FleetMetrics();
    await gauges.read(answers);
    expect(await gauges.metrics.text()).to.contain('swarmkeep_fleet_cloned_devices_count{fleet="1"} 2');
    expect(await codeOf(listed({ cloned: true }, { failure: OUTAGE }))).to.equal("record-unavailable");
  });

  it("warn of a second holder that more than f members report, until the device is revoked", async () => {
    const refusals = [0, 1, 3].map((index) => ({ ...refusal(index, 60, "second-holder"), isConfirmed: index !== 1 }));
    const answers = await answersOf(path, { ...WORLD, refusals });
    const [screen, doubtful] = [deviceScreen(await answers.report(0), NOW), deviceScreen(await answers.report(1), NOW)];
    expect(screen).to.match(/WARNING +a second holder .*60 s ago.*`swarmkeep fleet replace index:0`/s);
    expect(screen).not.to.contain("two keys");
    expect(doubtful).to.contain("unconfirmed").and.not.to.contain("WARNING");
    let table = "";
    for await (const part of devicesText(answers, filterOf({ cloned: true }), "table")) table += part;
    expect(table.match(/^\d+|\w+, CLONED/gm)).to.deep.equal(["0", "active, CLONED"]);
    expect(answers.warnings().join()).to.contain("for 1 device of fleet 1");
    const gauges = new FleetMetrics();
    await gauges.read(answers);
    expect(await gauges.metrics.text()).to.contain('swarmkeep_fleet_cloned_devices_count{fleet="1"} 1');
  });

  it("are metrics, which an outage does not set to zero", async () => {
    const gauges = new FleetMetrics();
    await gauges.read(await answersOf(path, WORLD));
    expect(await codeOf(gauges.read(await answersOf(path, { failure: OUTAGE })))).to.equal("too-few-validators");
    expect((await gauges.metrics.text()).match(/^swarmkeep.*/gm)).to.deep.equal([
      'swarmkeep_fleet_devices_count{fleet="1"} 8',
      'swarmkeep_fleet_overdue_devices_count{fleet="1"} 2',
      'swarmkeep_fleet_never_enrolled_devices_count{fleet="1"} 3',
      'swarmkeep_fleet_cloned_devices_count{fleet="1"} 0',
      "swarmkeep_fleet_key_check_errors_count 0",
      `swarmkeep_fleet_read_timestamp_seconds ${NOW}`,
    ]);
  });
});
