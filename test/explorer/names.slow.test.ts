/** A registrar's names in all pages and searches, and the access key that opens them. */
import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";

import { expect } from "chai";
import type { Browser, BrowserContext, Page } from "playwright-core";

import { deviceOperator } from "../../src/base/statements/device-operator.js";
import type { Found } from "../../src/explorer/found.js";
import { RegistrarAccess } from "../../src/explorer/registrar-access.js";
import type { RunningExplorerServer } from "../../src/explorer/server.js";
import type { Names } from "../../src/explorer/views/inventory/view.js";
import { encodeHolders } from "../../src/shards/core/shard-map.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { type World, answersOf, entryOf, event, issued, makeRegistrar } from "../fleet/answers/registrar.js";
import { lastingPort } from "../ports.js";
import {
  DESK,
  PHONE,
  accessProblems,
  drawn,
  openPage,
  overflow,
  picture,
  settled,
  skipWithoutBrowser,
  startBrowser,
  until,
} from "./browser.js";
import { REGISTRAR, accountOf } from "./large-chain.js";
import { type OpenStage, type StagedEvent, StagedMesh, openStage } from "./staged.js";

const PAGES = fileURLToPath(new URL("../../dist/pages", import.meta.url));
const T = 10 * Math.floor(Date.now() / 10_000) - 100;
/** The registrar's names of device 0, device 1 and fleet 1. The fleets' public scope also ends with "lamps". */
const PRIVATE = /Pumpe|twin|(?<!\/)lamps/;
const CERTIFIED: World = { certificates: [issued(0, 10), issued(2, 10)] };

describe("a registrar's names in the explorer", function () {
  this.timeout(600_000);
  let stage: OpenStage;
  let registrar: RegistrarAccess;
  let server: RunningExplorerServer;
  let port: number;
  let world: World | Error;
  let time = 0;
  let searches = 0;

  before(async () => {
    const path = await makeRegistrar();
    registrar = new RegistrarAccess(
      async (work) => {
        if (world instanceof Error) throw world;
        const answers = await answersOf(path, world);
        const search = answers.search.bind(answers);
        answers.search = (...given) => (searches++, search(...given));
        return work(answers);
      },
      () => time,
    );
    const mesh = new StagedMesh()
      .found(T)
      .handOver(T + 10)
      .certify(T + 21)
      .registerFleets(T + 22, 2, 6)
      .revoke(T + 30, [3, 4, 5]);
    const terms = { version: 1, scheme: 1, threshold: 1, shards: 1, replicas: 1, validFrom: T, validUntil: T + 9_000 };
    const holders = encodeHolders([{ tlsPin: new Uint8Array(32), endpoint: "h.example:8443" }]);
    const events: StagedEvent[] = [
      ["revocations", "Held", { fleetId: 1, entries: entryOf(0) }],
      ["registry", "ValidatorAdmitted", { account: accountOf(77), operator: deviceOperator(1) }],
      ...[0, 2].map((subject): StagedEvent => ["shards", "MapRotated", { fleetId: 1, subject, terms, holders }]),
    ];
    stage = await openStage(mesh.at(T + 31, { from: REGISTRAR, contract: "shards", method: "rotate", events }));
    const record = "INSERT INTO attestationRecords VALUES (NULL, ?, 0, ?, ?, 1, 0, '', '0x00', ?, 1)";
    for (const device of [0, 256]) stage.database.run(record, device, T, T + 9_000, T);
    port = await lastingPort();
    server = await stage.serve(PAGES, { registrar, port });
  });
  beforeEach(() => know(CERTIFIED));
  after(async () => {
    await Promise.all([server?.close(), registrar?.close()]);
    stage?.close();
    await removeScratchFolders();
  });

  /** Replaces the registrar's view of the ledger and the validators. */
  function know(next: World | Error): void {
    [world, time] = [next, time + 100];
  }

  const ask = (path: string, key: string | null = server.key): Promise<Response> =>
    fetch(`${server.url}/api${path}`, { headers: key === null ? {} : { authorization: `Bearer ${key}` } });
  const read = async <A>(path: string, key?: string | null): Promise<A> => (await (await ask(path, key)).json()) as A;
  const items = async <A = Record<string, unknown>>(path: string, key?: string | null): Promise<A[]> =>
    (await read<{ items: A[] }>(path, key)).items;

  it("are served for the registrar's own fleets and devices, without asking validators", async () => {
    know({ onRead: () => expect.fail("names need no validator") });
    // A batch that is not registered claims the index 256.
    expect(await read("/inventory/names?devices=0,1,256,513")).to.deep.equal({
      labels: { "fleet 1": "lamps", "device 0": "Pumpe Süd", "device 1": "twin" },
    });
    const { labels } = await read<Names>("/inventory/names?devices=4");
    expect(labels["device 4"])
      .to.contain("evil")
      .and.not.match(/[\p{Cc}\p{Cf}]/u);
    expect((await ask(`/inventory/names?devices=${Array(21).fill(1).join()}`)).status).to.equal(400);
  });

  it("are found by the search, also in part", async () => {
    const found = async (text: string): Promise<string[]> =>
      (await items<Found>(`/search?q=${text}`)).map(({ title, path }) => `${title} ${path}`);
    expect(await found("LAMP")).to.deep.equal(["lamps (fleet 1) /fleets/1"]);
    expect(await found("pumpe")).to.deep.equal(["Pumpe Süd (device 0) /devices/0"]);
    expect(await found("twi")).to.deep.equal(["twin (device 1) /devices/1", "twin (device 2) /devices/2"]);
  });

  const SEARCHES = [
    ["/revocation/changes?q=pumpe", "kind", ["held"]],
    ["/revocation/changes?q=02-00-5E-00-00-0A", "kind", ["held"]],
    // Device 4 is inside a range, and 9000 is its serial number.
    ["/revocation/changes?q=evil", "kind", ["revoked"]],
    ["/revocation/changes?q=9000", "kind", ["revoked"]],
    ["/revocation/changes?q=pumpe+held", "kind", ["held"]],
    ["/revocation/changes?q=pumpe+revoked", "kind", []],
    ["/events?q=Pumpe+S%C3%BCd", "name", ["Held", "BatchAppended"]],
    ["/attestation/devices?q=SN-0417", "device", [0]],
    ["/shards?q=twin", "subject", ["2"]],
    ["/validators?q=twin", "account", [accountOf(77)]],
  ] as const;

  it("are found by the search within a list", async () => {
    for (const [path, field, expected] of SEARCHES)
      expect(
        (await items(path)).map((item) => item[field]),
        path,
      ).to.deep.equal(expected);
  });

  it("are searched once for all pages of a list, and again in newer data", async () => {
    searches = 0;
    for (const cursor of [9e9, 8e9, 7e9]) await items(`/events?q=pumpe&cursor=${cursor}`);
    expect(searches).to.equal(1);
    know(CERTIFIED);
    await items("/events?q=pumpe");
    expect(searches).to.equal(2);
  });

  it("reach no request without the key, not even after one with it", async () => {
    await items("/search?q=lamps");
    expect(await (await ask("/overview")).text()).to.contain("fleet 1 (lamps)");
    for (const key of [null, "an-old-key"]) {
      for (const path of [...SEARCHES.map(([one]) => one), "/search?q=lamps", "/search?q=pumpe"])
        expect(await items(path, key), path).to.deep.equal([]);
      for (const path of ["/labels", "/overview", "/health", "/swarm", "/fleets", "/inventory/names?devices=0"])
        expect(await (await ask(path, key)).text(), path).not.to.match(/Pumpe|\(lamps|"fleet 1":/);
    }
  });

  it("do not stop a search while the registrar's data is unavailable", async () => {
    know(new Error("the node is away"));
    expect(await items("/revocation/changes?q=held")).to.have.length(1);
    expect((await items<Found>("/search?q=fleet+1"))[0]?.path).to.equal("/fleets/1");
  });

  it("come with a status that tells a missing key from an old one", async () => {
    const standings = [null, "an-old-key", server.key].map((key) => read<{ access: string }>("/status", key));
    expect((await Promise.all(standings)).map(({ access }) => access)).to.deep.equal([
      "missing",
      "refused",
      "accepted",
    ]);
  });

  describe("in a browser", () => {
    let browser: Browser;
    let context: BrowserContext;
    let page: Page;
    let complaints: readonly string[];

    before(async function () {
      skipWithoutBrowser(this);
      browser = await startBrowser();
    });
    beforeEach(async () => {
      context = await browser.newContext({ viewport: DESK });
      ({ page, complaints } = await openPage(context, server.url));
    });
    afterEach(async () => {
      await context.close();
      expect(complaints).to.deep.equal([]);
    });
    after(() => browser?.close());

    const shows = (text: string): Promise<void> =>
      until(page, `document.body.innerText.replace(/\\s+/g, " ").includes(${JSON.stringify(text)})`);
    async function open(path: string, key?: string): Promise<void> {
      await page.goto(`${server.url}${path}${key === undefined ? "" : `#key=${key}`}`);
      await settled(page);
    }

    it("stand beside each fleet and device, only with the key", async () => {
      await open("/shards");
      expect(await page.innerText("main")).not.to.match(PRIVATE);
      await open("/shards", server.key);
      for (const [path, text] of [
        ["/shards", "device 1 (twin) of fleet 1 (lamps)"],
        ["/fleets", "1 (lamps)"],
        ["/fleets/1", "Fleet 1 (lamps)"],
        ["/attestation", "0 (Pumpe Süd)"],
        ["/attestation/0", "Attestation of device 0 (Pumpe Süd)"],
        ["/events", "holds device 0 (Pumpe Süd)"],
        ["/revocation", "device 0 (Pumpe Süd)"],
        ["/validators", "(twin) admitted"],
      ] as const) {
        await open(path);
        await shows(text);
        await picture(page, `names${path.replaceAll("/", "-")}`);
        await page.setViewportSize(PHONE);
        await drawn(page);
        expect(await overflow(page), path).to.be.at.most(0);
        await page.setViewportSize(DESK);
      }
      await page.fill("#search", "fleet 1");
      await shows("Fleet 1: lamps");
    });

    it("select the device of a proof", async () => {
      await open("/revocation", server.key);
      for (const [text, shown] of [
        ["pumpe", "Device 0 (Pumpe Süd)"],
        ["twin", "Give the index of one of these: twin (device 1), twin (device 2)."],
        ["nobody", "No device is known by this name."],
      ] as const) {
        await page.fill("#index", text);
        await page.press("#index", "Enter");
        await shows(shown);
      }
    });

    it("select no device by chance if several names begin with “Device”", async () => {
      const found = [1, 2].map((i) => ({ kind: "Device", title: `Device A${i} (device ${i})`, path: `/devices/${i}` }));
      await page.route("**/api/search?*", (route) => route.fulfill({ json: { items: found } }));
      await open("/revocation", server.key);
      await page.fill("#index", "Device A");
      await page.press("#index", "Enter");
      await page.locator("main form + *").waitFor();
      expect(await page.innerText("main form + *")).to.contain("Give the index of one of these");
    });

    it("select the same rows in a list's file as on its page", async () => {
      await open("/events?q=pumpe", server.key);
      await shows("holds device 0 (Pumpe Süd)");
      const [file] = await Promise.all([
        page.waitForEvent("download"),
        page.getByRole("link", { name: "CSV" }).click(),
      ]);
      expect(file.suggestedFilename()).to.equal("events.csv");
      expect(await readFile(await file.path(), "utf8")).to.contain("holds device 0");
    });

    it("come with the state that the rest of a device's page has, while the registrar's data is older", async () => {
      know({ ...CERTIFIED, events: [event("revocations", "Held", { fleetId: 1n, entries: entryOf(2) }, 8)] });
      await open("/devices/0", server.key);
      await shows("State held");
      await shows("Held by its registrar");
      await open("/devices/2");
      await shows("State active");
      await shows("not revoked");
    });

    it("stay after a link with an old key, which says so", async () => {
      await open("/fleets", server.key);
      await open("/devices/0", "an-old-key");
      await shows("This link's access key is old. The browser keeps its current key.");
      await shows("Device 0 · Pumpe Süd");
      await page.reload();
      await shows("Device 0 · Pumpe Süd");
      expect(await page.locator("[data-key]").count()).to.equal(0);
    });

    it("are hidden with a notice after a restart, and return in all tabs with a new link", async () => {
      await open("/devices/0", server.key);
      await shows("Device 0 · Pumpe Süd");
      await server.close();
      server = await stage.serve(PAGES, { registrar, port });
      await shows("This browser's access key is old. Names, certificates");
      await until(page, `!${PRIVATE}.test(document.body.innerText)`);
      expect(await accessProblems(page)).to.deep.equal([]);
      await page.fill("#search", "pumpe");
      await shows("No results. Names of fleets and devices need a current access key.");
      await picture(page, "key-old");
      const other = await context.newPage();
      await other.goto(`${server.url}/blocks#key=${server.key}`);
      await shows("Device 0 · Pumpe Süd");
      await shows("State held");
      expect(await page.locator("[data-key]").count()).to.equal(0);
    });

    it("let a reader dismiss an old key for good", async () => {
      await open("/fleets");
      await page.evaluate("localStorage.setItem('swarmkeep-key', 'an-old-key')");
      await page.reload();
      await page.getByRole("button", { name: "Dismiss" }).click();
      await page.locator("[data-key]").waitFor({ state: "detached" });
      expect(await page.evaluate("localStorage.getItem('swarmkeep-key')")).to.equal(null);
    });
  });
});
