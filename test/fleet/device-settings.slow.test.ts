import { cp, readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet, getBytes, toBeHex } from "ethers";

import { encodeCbor } from "../../src/base/encoding/cbor.js";
import { pause } from "../../src/base/runtime/clock.js";
import { markAsRestored } from "../../src/base/runtime/data-folder.js";
import { refused } from "../../src/base/statements/errors.js";
import { quorumOf } from "../../src/base/statements/quorum.js";
import {
  COMMON_NAMES,
  DNS_NAMES,
  type DevicePage,
  IP_ADDRESSES,
  PAGE_DEVICES,
  type PageKind,
  SERIALS,
  decodeDevicePage,
  decodeDevicePages,
  encodeDevicePage,
} from "../../src/ca/core/names/device-page.js";
import type { RightsBesideHosts } from "../../src/ca/core/names/name-grants.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { type PagesQuery, decodePagesQuery } from "../../src/ca/record/stored-pages.js";
import { type BatchFolder, openBatchFolder } from "../../src/fleet/batch-folder.js";
import {
  MAXIMUM_PROBLEMS,
  type SettingsContext,
  type SettingsReport,
  checkDeviceSettings,
  updateDeviceSettings,
} from "../../src/fleet/device-settings.js";
import { provisionBatch } from "../../src/fleet/factory.js";
import { saveInventory } from "../../src/fleet/inventory/stored-rows.js";
import { InventoryWriter } from "../../src/fleet/inventory/inventory-file.js";
import { MAXIMUM_ADDITIONS, storeChange, storeSerials, storedSerials } from "../../src/fleet/serial-file.js";
import { FORMER_NAME, type LabelHeadings } from "../../src/fleet/inventory/labels.js";
import type { SettingChoices } from "../../src/fleet/settings-plan.js";
import { settingWarnings } from "../../src/registrar/settings.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { TEST_MESH } from "../base/runtime/test-mesh-file.js";
import { ed25519Holder } from "../ca/core/fixtures.js";
import { codeOf, errorOf } from "../errors.js";

const KINDS = [SERIALS, COMMON_NAMES, DNS_NAMES, IP_ADDRESSES];
const OWN = ["CN=*", "example.test", "10.0.0.0/16", "fd00::/32"];
const RIGHTS: RightsBesideHosts = {
  registrar: "own",
  permitted: [...OWN, "other.test", "10.1.0.0/16"],
  hosts: ["10.0.0.200"],
  grants: [
    ...OWN.map((space) => ({ grantId: 1, registrar: "own", space, expiry: 2 ** 32 })),
    ...["other.test", "10.1.0.0/16"].map((space) => ({ grantId: 2, registrar: "other", space, expiry: 2 ** 32 })),
  ],
};
const ALL = { serialNumbers: "inventory", commonNames: "{name}", dnsNames: "{Host}", addresses: "{IP}" } as const;
const WALLET = new Wallet(`0x${"11".repeat(32)}`);
const ACCOUNTS = [1, 2, 3, 4].map((seat) => toBeHex(seat, 20));
const { key } = ed25519Holder("settings");

/** @param rows `serial,name,Host,IP` */
function inventoryOf(rows: readonly string[], headings = ["Host", "IP"], labels?: LabelHeadings): Uint8Array {
  const writer = new InventoryWriter();
  for (const [serial = "", ...others] of rows.map((row) => row.split(","))) writer.add([serial, "", ...others]);
  return writer.finish(headings, labels);
}

/** A registrar's folder, and a committee whose first member keeps the pages that it gets. */
class Site {
  readonly revoked = new Set<number>();
  readonly uploads: (DevicePage & { readonly kind: PageKind })[] = [];
  member: "current" | "failing" = "current";
  /** Returns a member's answer to a question for pages. */
  show = (_seat: number, pages: DevicePage[]): Uint8Array[] | Promise<Uint8Array[]> => pages.map(encodeDevicePage);
  path: string;
  #base = 0;

  constructor(path: string) {
    this.path = path;
  }

  get #context(): SettingsContext {
    const requestTo =
      (seat: number) =>
      async ({ path, body }: { path: string; body: Uint8Array }) => {
        if (this.member === "failing") throw refused("overloaded", "it is busy", "Wait.");
        if (path === CA_PATH.storedPages)
          return { body: encodeCbor(await this.show(seat, this.#stored(decodePagesQuery(body)))) };
        const kind = KINDS.find((one) => one.path === path) as PageKind;
        if (seat === 1)
          this.uploads.push(...decodeDevicePages(body).map((page) => ({ ...decodeDevicePage(page, kind), kind })));
        return {};
      };
    const contracts = { groupKeys: { committee: async () => ACCOUNTS } };
    return {
      ledger: { contracts, separator: () => new Uint8Array(32) },
      registrar: { folder: { path: this.path }, wallet: WALLET },
      validators: async () => ({
        members: ACCOUNTS.map((account, i) => ({ seat: i + 1, account: getBytes(account) })),
        quorum: quorumOf(4),
        client: ({ seat }: { seat: number }) => ({ request: requestTo(seat) }),
      }),
      rights: async () => RIGHTS,
      isRevoked: (index: number) => this.revoked.has(index),
    } as never;
  }

  #stored({ kind, pages }: PagesQuery): DevicePage[] {
    return pages.flatMap((page) => this.uploads.findLast((one) => one.kind.name === kind && one.page === page) ?? []);
  }

  /** Backs up the folder, and restores it after `work`. */
  async losing(work: () => Promise<unknown>): Promise<void> {
    const backup = await scratchFolder();
    await cp(this.path, backup, { recursive: true });
    await work();
    await markAsRestored((this.path = backup), 1);
  }

  /** Returns the values that the member has, as `index=value`. */
  values(kind: PageKind): string {
    const pages = new Map(this.uploads.filter((one) => one.kind === kind).map((one) => [one.page, one.values]));
    const all = [...pages].flatMap(([page, values]) =>
      values.flatMap((value, i) => (value === "" ? [] : `${page * PAGE_DEVICES + i}=${value}`)),
    );
    return all.join(" ");
  }

  /** Checks, registers and names a batch, whose name is its first index. */
  async append(
    rows: readonly string[],
    fleetId = 1,
    headings?: string[],
    labels?: LabelHeadings,
  ): Promise<SettingsReport> {
    const base = this.#base;
    this.#base += 256;
    const batch = await provisionBatch(join(this.path, "batches", String(base)), {
      mesh: TEST_MESH,
      lots: [{ join: "csr", publicKeys: rows.map(() => key) }],
      base,
      deviceClass: 0,
      scope: "grp:city",
      lifetimeSeconds: 3_600,
      periodSeconds: 3_600,
      validators: [],
      accounts: [],
      deliveries: 0,
      inventory: inventoryOf(rows, headings, labels),
    } as never);
    const request = { fleetId, batch: String(base) };
    await checkDeviceSettings(this.#context, request);
    await batch.save({ ...batch.facts, registered: { fleetId, batch: 0 } });
    return updateDeviceSettings(this.#context, { ...request, isNew: true });
  }

  update(choices?: SettingChoices, fleetId = 1): Promise<SettingsReport> {
    return updateDeviceSettings(this.#context, { fleetId, ...(choices && { choices }) });
  }

  /** Repeats the registration of the first batch. */
  registerAgain(): Promise<SettingsReport> {
    return updateDeviceSettings(this.#context, { fleetId: 1, batch: "0" });
  }

  /** Replaces the inventory of the first batch. */
  async edit(rows: readonly string[]): Promise<SettingsReport> {
    const batch: BatchFolder = await openBatchFolder(join(this.path, "batches", "0"));
    await saveInventory(batch, inventoryOf(rows));
    return this.update();
  }
}

const [A, B] = ["A1,pump,Pump.Example.Test.,10.0.0.1", "B2,valve,valve.example.test,FD00:0::2"];

async function siteWith(choices?: SettingChoices, rows = [A, B]): Promise<Site> {
  const site = new Site(await scratchFolder());
  await site.append(rows);
  if (choices !== undefined) await site.update(choices);
  return site;
}

const problemsOf = ({ problems }: SettingsReport): string[] =>
  problems.map(({ setting, device }) => `${setting} ${device}`);

describe("the settings of a fleet's devices", () => {
  after(removeScratchFolders);

  it("keeps the common names of a former CA that are granted and free, and reports the others", async () => {
    const site = new Site(await scratchFolder());
    const moveIn = (...names: string[]) =>
      site.append(
        names.map((name) => `,label,${name}`),
        1,
        [FORMER_NAME],
      );
    const first = await moveIn("pump", "a.other.test", "two words", "", "PUMP");
    expect(problemsOf(first)).to.deep.equal(["commonNames 1", "commonNames 2", "commonNames 4"]);
    expect(problemsOf(await moveIn("valve", "Pump"))).to.deep.equal(["commonNames 257"]);
    await site.append([A]);
    await site.update();
    expect(site.values(COMMON_NAMES)).to.equal("0=pump 256=valve");
    await site.update({ commonNames: "n{index}" });
    await moveIn("fan");
    expect(site.values(COMMON_NAMES)).to.contain("768=n768");
  });

  it("fails a batch whose former names do not arrive, and sends them at each repetition", async () => {
    const site = new Site(await scratchFolder());
    site.member = "failing";
    expect(await codeOf(site.append([",,pump"], 1, [FORMER_NAME]))).to.equal("too-few-validators");
    site.member = "current";
    for (const uploads of [1, 2]) {
      await site.registerAgain();
      expect([site.uploads.length, site.values(COMMON_NAMES)]).to.deep.equal([uploads, "0=pump"]);
    }
  });

  it("sends every setting of a later batch, and no page of an earlier one", async () => {
    const site = await siteWith(ALL);
    const before = site.uploads.length;
    const report = await site.append(["C3,fan,fan.example.test,10.0.0.3"]);
    expect(report).to.deep.include({
      changed: { serialNumbers: 1, commonNames: 1, dnsNames: 1, addresses: 1, profileCells: 0 },
      problems: [],
    });
    expect(site.uploads.slice(before).map(({ page }) => page)).to.deep.equal([2, 2, 2, 2]);
    expect(KINDS.map((kind) => site.values(kind))).to.deep.equal([
      "0=A1 1=B2 256=C3",
      "0=pump 1=valve 256=fan",
      "0=pump.example.test 1=valve.example.test 256=fan.example.test",
      "0=10.0.0.1 1=fd00::2 256=10.0.0.3",
    ]);
    await site.update();
    expect(site.uploads).to.have.length(before + 4);
  });

  it("leaves the fleet's table unwritten for a new batch, whose values count in later checks", async () => {
    const site = await siteWith({ commonNames: "{name}" });
    const table = () => readFile(join(site.path, "common-names", "1.json"), "utf8");
    const before = await table();
    await site.append(["C3,fan"]);
    await site.append(["D4,door"]);
    expect((await errorOf(site.append(["E5,Door"]))).message).to.contain("devices 512 and 768");
    expect(await table()).to.equal(before);
    const copy = await scratchFolder();
    await cp(site.path, copy, { recursive: true });
    expect([...(await storedSerials(copy, 1, COMMON_NAMES)).serials.values()].join()).to.equal("pump,valve,fan,door");
  });

  it("merges the files of many batches, and ignores one that a crash has left behind", async () => {
    const [path, copy] = [await scratchFolder(), await scratchFolder()];
    async function change(page: number, value: string, lastPage = page): Promise<void> {
      const changed = new Map([[page * PAGE_DEVICES, value]]);
      await storeChange(path, 1, SERIALS, await storedSerials(path, 1), {
        changed,
        source: {},
        issued: page,
        lastPage,
      });
    }
    for (let page = 0; page <= MAXIMUM_ADDITIONS + 1; page++) {
      await change(page, `S${page}`);
      if (page === 1) await cp(join(path, "serials", "1+1.json"), join(copy, "1+1.json"));
    }
    expect(await readdir(join(path, "serials"))).to.deep.equal(["1.json"]);
    await change(1, "", MAXIMUM_ADDITIONS + 1);
    await cp(copy, join(path, "serials"), { recursive: true });
    const { serials } = await storedSerials(path, 1);
    expect([serials.size, serials.has(PAGE_DEVICES)]).to.deep.equal([MAXIMUM_ADDITIONS + 1, false]);
  });

  it("sends nothing for a fleet without settings", async () => {
    const site = await siteWith();
    await site.update();
    expect(site.uploads).to.deep.equal([]);
  });

  it("registers the serial numbers that a pattern needs, and reports a device without one", async () => {
    const site = await siteWith(undefined, [A, ",valve"]);
    const report = await site.update({ hostPatterns: ["{serial}.example.test"] });
    expect(problemsOf(report)).to.deep.equal(["serialNumbers 1", "hostPatterns 1"]);
    expect(problemsOf(await site.append(["C3", "D#4"]))).to.deep.equal(["serialNumbers 257", "hostPatterns 257"]);
    expect(site.values(SERIALS)).to.equal("0=A1 256=C3");
    expect(await codeOf(site.update({ serialNumbers: "inventory" }))).to.equal("bad-serials");
  });

  it("continues the serial numbers that an earlier version has stored", async () => {
    const site = await siteWith(undefined, [A]);
    await storeSerials(site.path, 1, { issued: 1, serials: new Map([[0, "A1"]]) });
    await site.append([B]);
    expect(site.values(SERIALS)).to.equal("256=B2");
  });

  it("does not bring back a serial number that an earlier version has removed", async () => {
    const site = await siteWith();
    await storeSerials(site.path, 1, { issued: 1, serials: new Map([[1, "B2"]]) });
    await site.update();
    expect(site.values(SERIALS)).to.equal("");
  });

  it("changes only the listed devices for a table of serial numbers, and keeps a removal", async () => {
    const site = await siteWith({ serialNumbers: new Map([[0, "X9"]]), commonNames: "cn-{serial}" });
    await site.append(["C3", "D4"]);
    await site.update({ serialNumbers: new Map([[256, ""]]) });
    await site.update();
    expect(site.values(SERIALS)).to.equal("0=X9 257=D4");
    expect(site.values(COMMON_NAMES)).to.equal("0=cn-X9 1=cn-B2 256=cn-C3 257=cn-D4");
    expect(await codeOf(site.update({ serialNumbers: new Map([[1, "x9"]]) }))).to.equal("bad-serials");
  });

  it("refuses a batch that repeats a value of a device, until that device is revoked", async () => {
    const site = await siteWith(ALL);
    const rows = ["a1,x,x.example.test", "X,PUMP,x.example.test", "X,x,pump.example.test", "X,x,,10.0.0.1"];
    for (const row of rows)
      expect((await errorOf(site.append([row]))).message, row).to.match(/devices 0 and \d+ would/);
    site.revoked.add(0);
    expect((await site.append([A])).problems).to.deep.equal([]);
    expect(KINDS.map((kind) => site.values(kind))).to.satisfy((all: string[]) =>
      all.every((one) => one.includes("1280=")),
    );
    expect((await site.update(ALL)).problems).to.deep.equal([]);
    expect((await errorOf(site.append([A]))).message).to.contain("devices 1280 and 1536");
  });

  it("keeps names and addresses apart across fleets, and from the names of patterns", async () => {
    const site = await siteWith({
      hostPatterns: ["{serial}.example.test", "d{index}.example.test"],
      addresses: "{IP}",
    });
    const others = async (row: string, choices: SettingChoices, fleetId: number): Promise<string> => {
      await site.append([row], fleetId);
      return codeOf(site.update(choices, fleetId));
    };
    expect(await others("X,x,a1.example.test", { dnsNames: "{Host}" }, 2)).to.equal("bad-host-name");
    expect(await others("X,x,d1.example.test", { dnsNames: "{Host}" }, 3)).to.equal("bad-host-name");
    expect(await others("X,x,,10.0.0.1", { addresses: "{IP}" }, 4)).to.equal("bad-host-name");
    expect(await others("B2", { hostPatterns: ["{serial}.example.test"] }, 5)).to.equal("bad-host-name");
    expect(await others("X,x,d9.example.test", { dnsNames: "{Host}" }, 6)).to.equal("done");
    expect((await errorOf(site.append(["D9"]))).message).to.contain("devices 1280 and 1536 would both be d9.example");
    expect((await errorOf(site.update({ dnsNames: "{Host}" }))).message).to.contain("2 patterns and a column");
  });

  it("refuses what validators would not certify, and names the value", async () => {
    const site = await siteWith({ dnsNames: "{Host}", addresses: "{IP}" });
    const long = `${"a".repeat(52)}.example.test`;
    const cases = {
      "bad-host-name": [
        "*.example.test,",
        "10.0.0.9,",
        "\u212a.example.test,",
        `${long},`,
        "a.swarm.internal,",
        ",10.0.0.0/24",
        ",010.0.0.9",
      ],
      "name-not-allowed": ["a.other.test,", "a.example.org,", ",10.1.0.9", ",10.0.0.200"],
    };
    for (const [code, rows] of Object.entries(cases)) {
      for (const cells of rows) {
        const error = await errorOf(site.append([`X,x,${cells}`]));
        expect([error.code, error.message.includes(cells.replace(",", "").slice(0, 30))], cells).to.deep.equal([
          code,
          true,
        ]);
      }
    }
    expect((await errorOf(site.update({ addresses: "{Adress}" }))).message).to.contain('no value for "Adress"');
  });

  it("a pattern takes a label only under the heading that its list had, or under the label's own word", async () => {
    const site = new Site(await scratchFolder());
    await site.append(["S-1,pump"], 1, [], ["Modem serial", "", "Label"]);
    for (const pattern of ["{Device ID}", "{Serial number}", "{Hostname}", "{serial}-{Asset tag}"])
      expect(await codeOf(site.update({ commonNames: pattern })), pattern).to.equal("bad-common-name");
    await site.update({ commonNames: "{modem serial}-{Label}-{serial}-{name}-{index}" });
    expect(site.values(COMMON_NAMES)).to.equal("0=S-1-pump-S-1-pump-0");
    expect(await codeOf(site.append(["S-2,fan"], 1, [], ["Serial number", "", "Label"]))).to.equal("bad-common-name");
  });

  it("a list without the column of host names is refused, and one with an empty cell is not", async () => {
    const [site, labels] = [new Site(await scratchFolder()), ["Serial", "", "Name"]];
    await site.append(["S-1,,a.example.test"], 1, ["Hostname"], labels);
    await site.update({ dnsNames: "{Hostname}" });
    await site.append(["S-2,,"], 1, ["Hostname"], labels);
    expect(await codeOf(site.append(["S-3,c.example.test"], 1, [], labels))).to.equal("bad-host-name");
    expect(site.values(DNS_NAMES)).to.equal("0=a.example.test");
  });

  it("a list without names is refused if host names come from {name}", async () => {
    const site = new Site(await scratchFolder());
    await site.append(["S-1,pump", "S-2,"], 1, [], ["Serial", "", "Label"]);
    await site.update({ dnsNames: "{name}.example.test" });
    expect(await codeOf(site.append(["S-3"], 1, [], ["Serial", "", ""]))).to.equal("bad-host-name");
    expect(site.values(DNS_NAMES)).to.equal("0=pump.example.test");
  });

  it("a batch without the headings of its labels keeps its names, and no new pattern guesses at it", async () => {
    const site = new Site(await scratchFolder());
    await site.append(["S-1,pump"], 1, [], ["Device ID", "", "Label"]);
    await site.update({ commonNames: "{Device ID}-{Label}" });
    await saveInventory(await openBatchFolder(join(site.path, "batches", "0")), inventoryOf(["S-1,pump"], []));
    for (const choices of [undefined, { commonNames: "{Device ID}-{Label}" }])
      expect((await site.update(choices)).problems).to.deep.equal([]);
    expect(site.values(COMMON_NAMES)).to.equal("0=S-1-pump");
    expect(await codeOf(site.update({ commonNames: "{Asset tag}" }))).to.equal("bad-common-name");
    await site.update({ commonNames: "m-{Serial number}" });
    expect(site.values(COMMON_NAMES)).to.equal("0=m-S-1");
  });

  it("the constants of a pattern are normalised as cells are", async () => {
    const site = new Site(await scratchFolder());
    await site.append(["S-1"]);
    await site.update({ commonNames: " \u212aiosk-{serial}\u00a0" });
    expect(site.values(COMMON_NAMES)).to.equal("0=Kiosk-S-1");
  });

  it("follows a changed inventory, in which devices may exchange or lose their values", async () => {
    const site = await siteWith(ALL);
    const report = await site.edit(["A1,valve,valve.example.test,", "B2,pump,pump.example.test,10.0.0.1"]);
    expect(problemsOf(report)).to.deep.equal(["addresses 0"]);
    expect(site.values(DNS_NAMES)).to.equal("0=valve.example.test 1=pump.example.test");
    expect([site.values(COMMON_NAMES), site.values(IP_ADDRESSES)]).to.deep.equal(["0=valve 1=pump", "1=10.0.0.1"]);
    await site.update({ dnsNames: false });
    await site.append(["C3,fan,fan.example.test"]);
    expect(site.values(DNS_NAMES)).to.equal("");
  });

  it("leaves a device its value if the new one is taken, and gives that value to no other", async () => {
    const rows = (...last: number[]): string[] => last.map((one) => `,,,10.0.0.${one}`);
    const site = await siteWith({ addresses: "{IP}" }, rows(1, 2, 3, 4));
    expect(problemsOf(await site.edit(rows(2, 3, 3, 5)))).to.deep.equal(["addresses 1", "addresses 0"]);
    expect(site.values(IP_ADDRESSES)).to.equal("0=10.0.0.1 1=10.0.0.2 2=10.0.0.3 3=10.0.0.5");
  });

  it("reports pages that the validators have not accepted, and sends them with the next update", async () => {
    const site = await siteWith({ commonNames: "{name}" });
    site.member = "failing";
    const { problems } = await site.append(["C3,fan"]);
    expect(problems.map(({ device, code }) => [device, code])).to.deep.equal([[null, "too-few-validators"]]);
    expect(await codeOf(site.update({ serialNumbers: "inventory" }))).to.equal("too-few-validators");
    site.member = "current";
    await site.append(["D4,door"]);
    expect(site.values(COMMON_NAMES)).to.equal("0=pump 1=valve 256=fan 512=door");
    expect(site.values(SERIALS)).to.equal("0=A1 1=B2 256=C3 512=D4");
  });

  it("dates a page later than its previous version, and new pages not ahead of the clock", async () => {
    const site = await siteWith({ commonNames: "n{index}" });
    for (let i = 0; i < 8; i++) await site.append([A]);
    expect(site.uploads.at(-1)?.issued).to.be.at.most(Date.now() / 1000);
    await site.update({ commonNames: false });
    await site.update({ commonNames: "m{index}" });
    const times = site.uploads.filter(({ page }) => page === 2).map(({ issued }) => issued);
    expect(new Set(times).size).to.equal(3);
  });

  it("warns once of all empty cells for addresses", async () => {
    const site = await siteWith({ addresses: "{IP}" });
    const warnings = settingWarnings(await site.append(Array.from({ length: 7 }, (_, i) => `E${i}`)));
    expect(warnings).to.deep.equal(["devices with an empty cell get no host name or address from it (empty cells: 7)"]);
  });

  it("counts all problems, and lists the first", async () => {
    const site = await siteWith({ addresses: "{IP}" });
    const { problems, problemCount } = await site.append(Array.from({ length: 150 }, () => "X"));
    expect([problems.length, problemCount]).to.deep.equal([MAXIMUM_PROBLEMS, 150]);
  });
});

describe("the settings in a restored folder", () => {
  after(removeScratchFolders);
  const [renamed, moved] = [A.replace("pump", "fan"), B.replace("valve", "tap")];

  /** Device 0 has got another common name since the backup. */
  async function outdatedSite(): Promise<Site> {
    const site = await siteWith(ALL);
    await site.losing(() => site.edit([renamed, B]));
    return site;
  }

  it("refuses to send a device's earlier name with the change of another, until the inventory has the later one", async () => {
    const site = await outdatedSite();
    const { code, message, details } = await errorOf(site.edit([A, moved]));
    expect([code, details["devices"]]).to.deep.equal(["folder-outdated", [{ index: 0, value: "fan" }]]);
    expect(message).to.match(/changes to the common names of fleet 1; at the validators, device 0 has "fan"$/);
    for (const commonNames of ["{name}", "n-{name}"]) expect(await codeOf(site.update({ commonNames }))).to.equal(code);
    expect([await codeOf(site.registerAgain()), site.values(COMMON_NAMES)]).to.deep.equal([code, "0=fan 1=valve"]);
    await site.edit([renamed, moved]);
    expect(site.values(COMMON_NAMES)).to.equal("0=fan 1=tap");
  });

  it("brings back no host name that was withdrawn", async () => {
    const site = await siteWith(ALL);
    await site.losing(() => site.edit(["A1,pump,,10.0.0.1", B]));
    const { message } = await errorOf(site.edit([A, B.replace("valve.example", "tap.example")]));
    expect([message.split(", ").at(-1), site.values(DNS_NAMES)]).to.deep.equal([
      "device 0 has none",
      "1=valve.example.test",
    ]);
  });

  it("takes a further correction of the same device, a new batch, and the removal of a setting", async () => {
    const [corrected, removed] = [await outdatedSite(), await outdatedSite()];
    await corrected.append(["C3,lamp,,"]);
    await corrected.edit([A.replace("pump", "vent"), B]);
    await removed.update({ commonNames: false });
    expect([corrected, removed].map((one) => one.values(COMMON_NAMES))).to.deep.equal(["0=vent 1=valve 256=lamp", ""]);
  });

  it("keeps the later name of a device that is on hold, also when the setting is removed", async () => {
    const sites = [await outdatedSite(), await outdatedSite()] as const;
    for (const { revoked } of sites) revoked.add(0);
    await sites[0].edit([A, moved]);
    await sites[1].update({ commonNames: false });
    expect(sites.map((one) => one.values(COMMON_NAMES))).to.deep.equal(["0=fan 1=tap", "0=fan"]);
  });

  it("sends its own newest page again to members that have lost it, long after the restore", async () => {
    const site = await siteWith(ALL);
    await writeFile(join(site.path, "restored.json"), JSON.stringify({ backedUpAt: 1, restoredAt: 2 }));
    await site.edit([renamed, B]);
    site.uploads.pop();
    await site.update({ commonNames: "{name}" });
    expect(site.values(COMMON_NAMES)).to.equal("0=fan 1=valve");
  });

  it("completes its own change that the validators have missed", async () => {
    const site = await siteWith(ALL);
    await site.losing(async () => undefined);
    site.show = (seat, pages) => {
      if (seat === 4) site.member = "failing";
      return pages.map(encodeDevicePage);
    };
    expect(problemsOf(await site.edit([renamed, B]))).to.deep.equal(["commonNames null"]);
    site.member = "current";
    site.show = (_, pages) => pages.map(encodeDevicePage);
    await site.edit([renamed, moved]);
    expect(site.values(COMMON_NAMES)).to.equal("0=fan 1=tap");
  });

  it("finds the later page at one member, and believes no page that a member has made up", async () => {
    const site = await outdatedSite();
    const older = site.uploads.find(({ kind }) => kind === COMMON_NAMES)!;
    const forged = { ...older, issued: older.issued + 100 };
    site.show = (seat, pages) => (seat === 3 ? pages : [seat === 1 ? forged : older]).map(encodeDevicePage);
    expect(await codeOf(site.edit([A, moved]))).to.equal("folder-outdated");
  });

  it("waits for t members that have the route, while another lacks it", async () => {
    const site = await outdatedSite();
    const older = site.uploads.find(({ kind }) => kind === COMMON_NAMES)!;
    site.show = (seat, pages) => {
      if (seat === 1) throw refused("not-found", "it has no such route", "Upgrade it.");
      return seat === 4 ? pause(50).then(() => pages.map(encodeDevicePage)) : [encodeDevicePage(older)];
    };
    expect(await codeOf(site.edit([A, moved]))).to.equal("folder-outdated");
  });

  it("sends nothing unless t members answer, even if the others pose as a version without the route", async () => {
    const site = await outdatedSite();
    const failing = (error: Error) => (seat: number, pages: DevicePage[]) => {
      if (seat > 2) throw error;
      return pages.map(encodeDevicePage);
    };
    site.show = failing(new Error("it is away"));
    expect((await site.edit([renamed, moved])).problems[0]?.message).to.match(/^2 of the 3 required .* it is away$/);
    expect(site.values(COMMON_NAMES)).to.equal("0=fan 1=valve");
    site.show = failing(refused("not-found", "it has no such route", "Upgrade it."));
    expect((await site.update()).problems[0]?.code).to.equal("too-few-validators");
    expect(site.values(COMMON_NAMES)).to.equal("0=fan 1=valve");
    site.show = (_seat, pages) => pages.map(encodeDevicePage);
    await site.update();
    expect(site.values(COMMON_NAMES)).to.equal("0=fan 1=tap");
  });
});
