/** A registrar's private data in the explorer: who gets it, and how users' texts are shown. */
import { get } from "node:http";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";
import type { Browser, Page } from "playwright-core";

import { writeMeshFile } from "../../src/base/runtime/mesh-file.js";
import { SwarmkeepError } from "../../src/base/statements/errors.js";
import {
  DEVICE_STATES,
  type DeviceReport,
  type DeviceState,
  type FleetAnswers,
  type FleetSummary,
} from "../../src/fleet/answers/answers.js";
import type { Found } from "../../src/explorer/found.js";
import type { Page as List } from "../../src/explorer/lines.js";
import { RegistrarAccess } from "../../src/explorer/registrar-access.js";
import type { RunningExplorerServer } from "../../src/explorer/server.js";
import type { Inventory, InventoryLine } from "../../src/explorer/views/inventory/view.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { TEST_MESH } from "../base/runtime/test-mesh-file.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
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
import { type OpenStage, StagedMesh, openStage } from "./staged.js";
import { expectNoSecret } from "../secrets.js";

const PAGES = fileURLToPath(new URL("../../dist/pages", import.meta.url));
/** Times on pages are relative to the reader's clock. Heads are at multiples of 10 s. */
const NOW = 10 * Math.floor(Date.now() / 10_000);
const MARKUP = '<img src=x onerror="document.title=1">';
const NAMES = ["Harbour lamp", MARKUP, "W".repeat(700), "\u202egnp.exe", "مصباح الميناء 7", "=1+1"];
const REMEDY = "Give the genuine device a new key with `swarmkeep fleet replace index:5`, which revokes both of these.";
const STATES: readonly DeviceState[] = ["active", "overdue", "never-enrolled", "revoked", "expired", "active"];

function deviceOf(index: number): DeviceReport {
  const state = STATES[index] ?? "active";
  const last = NOW - (state === "expired" ? 9_000 : state === "overdue" ? 3_300 : 600);
  const certificates = Array.from({ length: state === "never-enrolled" ? 0 : 7 }, (_, i) => {
    const notBefore = last - 2_400 * i;
    return { serial: `${index}${i}`.padStart(32, "4f"), kind: "est", notBefore, expires: notBefore + 3_600 };
  });
  const refusal = {
    time: NOW - 60,
    code: "bad-scope",
    reason: `the scope ${MARKUP} is not that of its fleet`,
    remedy: "Request a scope within grp:city.",
    isProven: index === 1,
    isConfirmed: true,
  };
  return {
    index,
    fleet: 1,
    batch: "lamps",
    serialNumber: index === 2 ? "S".repeat(300) : `SN-${String(400 + index).padStart(4, "0")}`,
    mac: `02:00:5e:10:00:${index.toString(16).padStart(2, "0")}`,
    name: NAMES[index] ?? `Lamp ${index}`,
    columns: { Site: "Pier 4", [index === 2 ? "H".repeat(200) : "<b>Owner</b>"]: NAMES[index] ?? "" },
    state,
    certificate: certificates[0] ?? null,
    certificates,
    lastIssued: certificates[0]?.notBefore ?? null,
    lastRenewal: certificates[0]?.notBefore ?? null,
    lastRefusal: index === 1 || index === 2 ? refusal : null,
    ...(index === 5 && {
      clone: { keys: ["a", "b"].map((digit) => digit.repeat(64)), renewed: [last - 60, last], remedy: REMEDY },
    }),
    revocation: null,
    attestation: { state: "not-required", attested: null, deadline: null },
    shards: null,
    predecessor: null,
    successor: null,
  };
}

function answersOf(devices: readonly DeviceReport[]): FleetAnswers {
  const found = (device: DeviceReport | undefined, code = "no-such-device"): DeviceReport => {
    if (device === undefined) throw new SwarmkeepError("not one device", { kind: "usage", code, advice: "Ask again." });
    return device;
  };
  const counts = DEVICE_STATES.map((state) => [state, devices.filter((one) => one.state === state).length]);
  const states = Object.fromEntries(counts) as FleetSummary["states"];
  return {
    now: NOW,
    warnings: () => ["seat 4 did not answer"],
    fleets: async () => [{ fleet: 1, scopes: ["grp:city"], batches: [], devices: devices.length, states, cloned: 1 }],
    countStates: async () => states,
    countRefused: async () => devices.filter(({ lastRefusal }) => lastRefusal !== null).length,
    devices: () => expect.fail("the explorer must not read every device"),
    async *firstDevices({ states: wanted, refused = false, cloned = false, search = "", from = 0 }) {
      for (const one of devices.slice(from)) {
        const fits = (wanted?.includes(one.state) ?? true) && (!refused || one.lastRefusal !== null);
        if (fits && (!cloned || one.clone) && `${one.serialNumber} ${one.name}`.includes(search)) yield one;
      }
    },
    fleetNames: () => new Map([[1, "lamps"]]),
    known: async (indexes) => indexes.flatMap((index) => devices[index] ?? []),
    search: async ([text = ""], limit) =>
      devices.filter((one) => /\D/.test(text) && `${one.serialNumber} ${one.name}`.includes(text)).slice(0, limit),
    find: async (text) =>
      found(
        devices.find(({ serialNumber }) => serialNumber === text),
        text === "002" ? "ambiguous-device" : undefined,
      ),
    report: async (index) => found(devices[index]),
  };
}

describe("a registrar's data in the explorer", function () {
  this.timeout(600_000);
  const devices = Array.from({ length: 60 }, (_, index) => deviceOf(index));
  let answers = answersOf(devices);
  let time = 0;
  const registrar = new RegistrarAccess(
    (work) => work(answers),
    () => (time += 100),
  );
  let stage: OpenStage;
  let open: RunningExplorerServer;
  let server: RunningExplorerServer;

  before(async () => {
    const T = NOW - 100;
    const mesh = new StagedMesh()
      .found(T)
      .handOver(T + 10)
      .certify(T + 21)
      .registerFleets(T + 22, 2, 60);
    stage = await openStage(mesh.revoke(T + 30, [3]).heads(T + 40, T + 90));
    [open, server] = await Promise.all([stage.serve(PAGES), stage.serve(PAGES, { registrar })]);
  });
  beforeEach(() => {
    answers = answersOf(devices);
    time += 1e6;
  });
  after(async () => {
    await Promise.all([open?.close(), server?.close(), registrar.close(), removeScratchFolders()]);
    stage?.close();
  });

  const ask = (path: string, key: string = server.key, at = server): Promise<Response> =>
    fetch(`${at.url}/api${path}`, { headers: { authorization: `Bearer ${key}` } });
  const read = async <T>(path: string, key?: string): Promise<T> => (await (await ask(path, key)).json()) as T;
  const PRIVATE = ["/inventory", "/inventory/devices", "/inventory/devices/0", "/inventory/names"];

  it("does not exist without a registrar's folder", async () => {
    for (const path of PRIVATE) expect((await ask(path, server.key, open)).status, path).to.equal(404);
    for (const path of ["/status", "/routes", "/search?q=SN-0400"]) {
      expect(await (await ask(path, server.key, open)).text(), path).not.to.match(/inventory|SN-/i);
    }
  });

  it("needs the key and a loopback name, is not shared with other origins, and has no download", async () => {
    for (const path of PRIVATE) {
      for (const key of ["", `${server.key}x`]) expect((await ask(path, key)).status, path).to.equal(403);
      const { status, headers } = await ask(path);
      expect([status, headers.get("cache-control"), headers.get("access-control-allow-origin")]).to.deep.equal([
        200,
        "no-store",
        null,
      ]);
      for (const format of ["csv", "json"]) expect((await ask(`${path}?format=${format}`)).status).to.equal(400);
    }
    expect(await read("/search?q=SN-0400", "")).to.deep.equal({ items: [] });
    expect(await (await ask("/devices/0")).text()).not.to.contain("SN-");
    const headers = { host: "other.example", authorization: `Bearer ${server.key}` };
    const status = await new Promise((resolve, reject) => {
      get(`${server.url}/api/inventory`, { headers }, (response) => resolve(response.resume().statusCode)).on(
        "error",
        reject,
      );
    });
    expect(status).to.equal(421);
  });

  it("lets a holder of the access key change nothing", async () => {
    const headers = { authorization: `Bearer ${server.key}`, "content-type": "application/json" };
    for (const path of PRIVATE) {
      for (const method of ["POST", "PUT", "PATCH", "DELETE"]) {
        const { status } = await fetch(`${server.url}/api${path}`, { method, headers, body: "{}" });
        expect(status, `${method} ${path}`).to.equal(404);
      }
    }
  });

  it("is refused on other addresses than loopback, before the folder is opened", async () => {
    const { stderr } = await swarmkeepInProcess(["explorer", "--registrar-data", "absent", "--listen", "0.0.0.0:8480"]);
    expect(stderr).to.contain("private-on-network");
  });

  it("leaves a second explorer on its port with the option that chooses another", async () => {
    const file = join(await scratchFolder(), "mesh.json");
    await writeMeshFile(file, { ...TEST_MESH, rpc: [open.url] });
    const words = ["explorer", "--mesh", file, "--in-memory", "--listen", new URL(open.url).host];
    const { stderr } = await swarmkeepInProcess(words);
    expect(stderr).to.contain("port-in-use").and.contain("--listen HOST:PORT");
  });

  it("has as many devices in each list as its number says", async () => {
    const { counts } = await read<Inventory>("/inventory");
    expect(counts).to.deep.equal({
      active: 56,
      overdue: 2,
      "never-enrolled": 1,
      refused: 2,
      cloned: 1,
      held: 0,
      revoked: 1,
    });
    for (const [state, count] of Object.entries(counts)) {
      const first = await read<List<InventoryLine>>(`/inventory/devices?state=${state}`);
      const rest =
        first.next === undefined
          ? undefined
          : await read<List<InventoryLine>>(`/inventory/devices?state=${state}&cursor=${first.next}`);
      const indexes = [...first.items, ...(rest?.items ?? [])].map(({ index }) => index);
      expect([indexes.length, new Set(indexes).size], state).to.deep.equal([count, count]);
    }
  });

  it("gives no number, instead of 0, if the validators did not return their record", async () => {
    answers = answersOf(devices.map((one) => (one.state === "revoked" ? one : { ...one, state: "unknown" })));
    expect((await read<Inventory>("/inventory")).counts).to.include({ overdue: null, refused: null, revoked: 1 });
  });

  it("is found by the search, where an ambiguous number is not taken for an index", async () => {
    const paths = async (text: string) => (await read<List<Found>>(`/search?q=${text}`)).items.map(({ path }) => path);
    expect(await paths("SN-0417")).to.deep.equal(["/devices/17"]);
    expect(await paths("Harbour")).to.deep.equal(["/devices/0"]);
    expect(await paths("Pier")).to.deep.equal(["/inventory?q=Pier"]);
    expect(await paths("Lamp"), "more than fit").to.include.members(["/inventory?q=Lamp", "/fleets/1", "/devices/6"]);
    expect((await paths("002"))[0]).to.equal("/inventory?q=002");
  });

  it("shares answers between requests, and closes them after their last one", async () => {
    const steps: string[] = [];
    let clock = 0;
    const access = new RegistrarAccess(
      async (work) => {
        const number = steps.filter((step) => step.startsWith("open")).length;
        steps.push(`open ${number}`);
        await work(answers);
        steps.push(`close ${number}`);
      },
      () => clock,
    );
    await access.use(async () => {
      await access.use(async () => undefined);
      clock = 11;
      await access.use(async () => undefined);
      expect(steps).to.deep.equal(["open 0", "open 1"]);
    });
    await access.close();
    expect(steps.slice(2)).to.deep.equal(["close 0", "close 1"]);
  });

  describe("in a browser", () => {
    let browser: Browser;
    before(async function () {
      skipWithoutBrowser(this);
      browser = await startBrowser();
    });
    after(() => browser?.close());

    const shows = (page: Page, text: string): Promise<void> =>
      until(page, `document.querySelector('main').innerText.includes(${JSON.stringify(text)})`);

    it("names the option that adds the inventory", async () => {
      const { page } = await openPage(await browser.newContext({ viewport: DESK }), open.url);
      await page.goto(`${open.url}/inventory`);
      await shows(page, "start it with swarmkeep explorer --registrar-data FOLDER.");
    });

    it("opens with the printed address, and shows long and hostile names as text", async () => {
      const { page, complaints, strays } = await openPage(await browser.newContext({ viewport: DESK }), server.url);
      await page.goto(`${server.url}/inventory`);
      await shows(page, "needs the key of this explorer");
      await picture(page, "inventory-no-key");
      const refused = page.waitForResponse((response) => response.url().includes("/inventory/devices/1"));
      await page.goto(`${server.url}/devices/1`);
      await refused;
      await settled(page);
      expect(await page.locator("main").innerText(), "a public page").not.to.contain("needs the key");
      for (const [name, path, text] of [
        ["inventory", `/inventory?order=#key=${server.key}`, MARKUP],
        ["inventory-refused", "/inventory?state=refused", "Request a scope within grp:city."],
        ["inventory-device", "/devices/1", "<b>Owner</b>"],
        ["inventory-cloned", "/inventory?state=cloned", "SN-0405"],
        ["inventory-device-cloned", "/devices/5", "swarmkeep fleet replace index:5"],
        ["inventory-device-long", "/devices/2", "Unproven"],
      ] as const) {
        await page.goto(`${server.url}${path}`);
        await shows(page, text);
        await settled(page);
        expectNoSecret(page.url(), [server.key]);
        expect(await page.locator("main img, main b, main [download]").count(), name).to.equal(0);
        expect(await page.locator("main").innerText(), name).not.to.contain("\u202e");
        expect(await overflow(page), name).to.be.at.most(0);
        if (name === "inventory" || name === "inventory-device") expect(await accessProblems(page)).to.deep.equal([]);
        await picture(page, name);
        await page.setViewportSize(PHONE);
        await drawn(page);
        expect(await overflow(page), `${name} on a phone`).to.be.at.most(0);
        await picture(page, `${name}-phone`);
        await page.setViewportSize(DESK);
      }
      expect([...complaints, ...strays]).to.deep.equal([]);
    });
  });
});
