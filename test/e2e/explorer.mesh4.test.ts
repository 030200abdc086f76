/** Scenario: a user opens the explorer of a running swarm in a browser. */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { brotliCompressSync } from "node:zlib";

import { expect } from "chai";
import type { Browser, BrowserContext, Page } from "playwright-core";

import { type RunningExplorer, startExplorer } from "../../src/explorer/explorer.js";
import type { Page as List } from "../../src/explorer/lines.js";
import type { DeviceDetail } from "../../src/explorer/views/fleets/view.js";
import type { InventoryDetail } from "../../src/explorer/views/inventory/view.js";
import type { Health } from "../../src/explorer/views/overview/view.js";
import type { DeviceReport, DeviceStatus, FleetSummary } from "../../src/fleet/answers/answers.js";
import { encodeCertificate } from "../../src/ca/core/certificate.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { revokeDevices } from "../../src/fleet/revocation.js";
import { KEY_TYPE, REVOCATION_REASON } from "../../src/base/statements/cose.js";
import {
  DESK,
  PHONE,
  drawn,
  skipWithoutBrowser,
  openPage,
  overflow,
  picture,
  accessProblems,
  settled,
  startBrowser,
  until,
} from "../explorer/browser.js";
import { Proxy } from "../ledger/support/proxy.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { type Device, type Fleet, makeFleet, openFrom } from "./devices.js";
import { repeated } from "./explorer-beside.js";
import { Comparison } from "./explorer-comparison.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { eventually } from "./waiting.js";

const PAGES = fileURLToPath(new URL("../../dist/pages", import.meta.url));
/** Maximum number of compressed bytes that the first view loads. */
const BUDGET = 300 * 1024;

describe("the explorer over a live swarm", () => {
  let mesh: ScenarioMesh;
  let fleet: Fleet;
  let device: Device | undefined;
  let base: number;
  let certificate: Uint8Array;
  let proxy: Proxy;
  let explorer: RunningExplorer;
  let browser: Browser;
  let context: BrowserContext;
  tellLogsOnFailure(() => mesh);

  before(async function () {
    skipWithoutBrowser(this);
    mesh = await sharedMesh("four");
    proxy = await new Proxy(mesh.node.url).start();
    explorer = await startExplorer({
      rpc: proxy.url,
      webSocket: mesh.node.webSocketUrl,
      anchor: mesh.mesh.anchor,
      chainId: mesh.mesh.chainId,
      port: 0,
      pages: PAGES,
    });
    fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 3 }]);
    base = fleet.batch.facts.base;
    device = await openFrom(fleet, 0);
    await device.agent.enrol();
    const { algorithm, payload, signature } = (await device.agent.certificate())!;
    certificate = encodeCertificate(algorithm, payload, signature);
    browser = await startBrowser();
    context = await browser.newContext({ viewport: DESK, colorScheme: "light" });
    await eventually("the explorer is up to date", async () => (explorer.status().phase === "live" ? true : undefined));
  });

  after(async () => {
    await browser?.close();
    await device?.agent.close();
    await explorer?.close();
    await proxy?.stop();
  });

  async function open(path: string, inside = context) {
    const watched = await openPage(inside, explorer.url);
    await watched.page.goto(`${explorer.url}${path}`);
    await settled(watched.page);
    return watched;
  }

  const views = (): readonly (readonly [string, string, RegExp])[] => [
    // There is no draw yet; the scenario of rotation shows one with all tiles.
    ["overview-early", "/", /The mesh (is healthy|works|needs attention)|The ledger shows no problem/],
    ["validators", "/validators", /in office|seat \d/],
    ["validator", `/validators/${mesh.validator(1).place.account}`, /Stake/],
    ["ceremonies", "/ceremonies", /key generation/],
    ["ceremony", "/ceremonies/1", /succeeded/],
    ["fleets", "/fleets", /left/],
    ["tenant", `/tenants/${mesh.registrar.address}`, /Grants, and their remaining budget/],
    ["device", `/devices/${base}`, /not revoked/],
    ["shards", "/shards", /Shard maps in force/],
    ["revocation", "/revocation", /Newest head/],
    ["certificates", "/certificates", /Keys of generation 1/],
    ["gas", "/gas", /Key ceremonies/],
    ["blocks", "/blocks", /Transactions/],
    ["block", "/blocks/1", /Hash/],
    ["transactions", "/transactions", /Description/],
    ["events", "/events", /Description/],
    ["address", `/addresses/${mesh.registrar.address}`, /Balance/],
    ["contracts", "/contracts", /Address/],
    ["contract", "/contracts/registry", /candidateCount/],
  ];

  it("each view has its content, loads no external resources, complies with its policy, and has no accessibility problem, on large and small screens", async function () {
    this.timeout(60_000 * views().length);
    const times: string[] = [];
    const { page, complaints, strays } = await openPage(context, explorer.url);
    for (const [name, path, text] of views()) {
      const begun = performance.now();
      await page.goto(`${explorer.url}${path}`);
      await settled(page);
      times.push(`${name} ${Math.round(performance.now() - begun)}`);
      await until(page, `${text}.test(document.querySelector('main').innerText)`);
      expect(await overflow(page), `${name} stands out sideways`).to.be.at.most(0);
      expect(await accessProblems(page), name).to.deep.equal([]);
      await picture(page, name);
      await page.setViewportSize(PHONE);
      await drawn(page);
      expect(await overflow(page), `${name} stands out sideways on a phone`).to.be.at.most(0);
      await page.setViewportSize(DESK);
      expect(complaints, name).to.deep.equal([]);
      expect(strays, name).to.deep.equal([]);
    }
    await page.close();
    // Printed, but not asserted, since other tests may use the processor.
    console.log(`      ms until a view has what it shows: ${times.join(", ")}`);
  });

  it("fits the width of a phone, and is readable in dark mode", async () => {
    const phone = await browser.newContext({ viewport: PHONE, colorScheme: "dark", isMobile: true });
    for (const [name, path] of [
      ["overview", "/"],
      ["device", `/devices/${base}`],
    ] as const) {
      const { page } = await open(path, phone);
      expect(await page.evaluate("innerWidth"), name).to.equal(PHONE.width);
      expect(await overflow(page), name).to.be.at.most(0);
      expect(await accessProblems(page), name).to.deep.equal([]);
      await picture(page, `${name}-phone`);
      await page.close();
    }
    await phone.close();
  });

  it("can be used with the keyboard only: skip link, search, choice, menu", async () => {
    const { page } = await open("/");
    await page.keyboard.press("Tab");
    expect(await page.evaluate("document.activeElement.textContent")).to.equal("Skip to the page");
    await page.keyboard.press("/");
    await page.keyboard.type(String(base));
    await until(page, `document.querySelector('#found').innerText.includes('Device ${base}')`);
    const options = await page.locator("#found [role=option]").allInnerTexts();
    const at = options.findIndex((option) => option.startsWith("Device"));
    for (let i = 0; i < at; i++) await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Enter");
    await page.waitForURL(`**/devices/${base}`);
    await settled(page);
    expect(await page.evaluate("document.activeElement.id")).to.equal("main");
    await page.close();
  });

  it("a dropped certificate is verified in the browser, and refused with the reason if it was changed", async () => {
    const { page, complaints } = await open("/certificates");
    const file = page.locator("input[type=file]");
    await file.setInputFiles({
      name: "certificate.cbor",
      mimeType: "application/octet-stream",
      buffer: Buffer.from(certificate),
    });
    await page.waitForSelector('[data-verdict="accepted"]');
    await picture(page, "certificate-valid");
    const changed = Buffer.from(certificate);
    changed[changed.length - 1] = (changed.at(-1) as number) ^ 1;
    await file.setInputFiles({ name: "changed.cbor", mimeType: "application/octet-stream", buffer: changed });
    await page.waitForSelector('[data-verdict="bad-signature"]');
    await page.fill("#object", Buffer.from(certificate).toString("base64"));
    await page.getByRole("button", { name: "Verify", exact: true }).click();
    await page.waitForSelector('[data-verdict="accepted"]');
    // The same device's certificate for TLS software, with its chain, and the mesh's own.
    const { chain, ca } = (await device!.agent.tlsFiles())!;
    for (const [pem, kind] of [
      [chain, /X.509 certificate of a device/],
      [ca, /X.509 certificate of the mesh/],
    ] as const) {
      await file.setInputFiles({ name: "file.pem", mimeType: "application/x-pem-file", buffer: Buffer.from(pem) });
      await until(page, `${kind}.test(document.querySelector('[data-verdict="accepted"]')?.innerText)`);
    }
    await picture(page, "certificate-x509");
    for (const hostile of [
      Buffer.alloc(200_000, 0x9f),
      Buffer.from("d2".repeat(400), "hex"),
      Buffer.from("<svg onload=alert(1)>"),
    ]) {
      await file.setInputFiles({ name: "<img src=x>.bin", mimeType: "application/octet-stream", buffer: hostile });
      await page.waitForSelector('[data-verdict="unknown-object"]');
    }
    await file.setInputFiles({
      name: "large.bin",
      mimeType: "application/octet-stream",
      buffer: Buffer.alloc(300_000),
    });
    await page.waitForSelector(".failed");
    // If two files are dropped in sequence, the result is that of the last, even if the first takes longer.
    await file.setInputFiles({
      name: "list.crl",
      mimeType: "application/octet-stream",
      buffer: Buffer.alloc(240_000, 0x9f),
    });
    await file.setInputFiles({ name: "ca.pem", mimeType: "application/x-pem-file", buffer: Buffer.from(ca) });
    await until(
      page,
      `/X.509 certificate of the mesh/.test(document.querySelector('[data-verdict="accepted"]')?.innerText)`,
    );
    expect(complaints).to.deep.equal([]);
    await page.close();
  });

  it("a revocation appears immediately, with its time and transaction", async () => {
    const index = base + 1;
    const { page } = await open(`/devices/${index}`);
    await until(page, "/not revoked/.test(document.querySelector('main').innerText)");
    const request = { indexes: [index], reason: REVOCATION_REASON.keyCompromise };
    const { receipt } = await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, async (sender) =>
      revokeDevices(mesh.ledger, await mesh.clients(), sender, mesh.registrar, request),
    );
    const hash = receipt.transactionHash;
    await until(page, "/Permanently revoked/.test(document.querySelector('main').innerText)");
    expect(await page.locator(`a[href="/transactions/${hash}"]`).count()).to.be.at.least(1);
    await picture(page, "device-revoked");
    await page.locator(`a[href="/transactions/${hash}"]`).first().click();
    await until(
      page,
      "/ordered by the registrar .*, signed by the committee/.test(document.querySelector('main').innerText)",
    );
    await picture(page, "transaction");
    await page.close();
  });

  it("an unavailable node is reported, known data stays visible, and updates continue when it returns", async () => {
    const { page } = await open("/validators");
    await proxy.stop();
    await page.waitForSelector('[data-phase="rpc-gone"]');
    expect(await page.locator("main [role=row]").count()).to.be.above(3);
    await picture(page, "node-gone");
    await proxy.start();
    await page.waitForSelector('[data-phase="live"]');
    await page.close();
  });

  describe("with faults, and a registrar's folder, compared with the commands", () => {
    let compared: Comparison;
    let made: { readonly base: number; readonly fleetId: number };
    before(async () => {
      compared = await Comparison.open(mesh);
      made = await compared.makeDevices();
    });
    after(() => compared?.close());

    /** Opens a page with the explorer's key, and waits for a text. */
    async function showing(path: string, text: RegExp, name: string): Promise<Page> {
      const { page } = await openPage(context, compared.url);
      await page.goto(`${compared.url}${path}#key=${compared.key}`);
      await until(page, `${text}.test(document.querySelector('main')?.innerText)`);
      await settled(page);
      await picture(page, name);
      return page;
    }

    it("devices, their certificates, refusals and revocations are those of `fleet devices` and `fleet show`", async () => {
      const { base: first, fleetId } = made;
      await repeated(async () => {
        const { devices } = await compared.command<{ devices: DeviceStatus[] }>(
          "fleet",
          "devices",
          "--fleet",
          String(fleetId),
        );
        expect(devices.map(({ state }) => state)).to.deep.equal([
          "active",
          "revoked",
          "never-enrolled",
          "revoked",
          "never-enrolled",
        ]);
        expect(devices[4]?.lastRefusal).not.to.equal(null);
        // Another validator may note the same refusal later.
        const settledPart = ({ lastRefusal, ...rest }: DeviceStatus) => ({ ...rest, refusal: lastRefusal?.code });
        await compared.agrees<List<DeviceStatus>>(`/inventory/devices?fleet=${fleetId}`, ({ items }) =>
          expect(items.map(settledPart)).to.deep.equal(devices.map(settledPart)),
        );
        const shown = await compared.command<DeviceReport>("fleet", "show", "SN-0400");
        expect(shown.certificates).to.have.length(1);
        await compared.agrees<InventoryDetail>(`/inventory/devices/${first}`, ({ device: one }) =>
          expect(one).to.deep.equal(shown),
        );
        for (const { index, state } of devices) {
          await compared.agrees<DeviceDetail>(`/devices/${index}`, ({ revoked }) =>
            expect(revoked).to.equal(state === "revoked"),
          );
        }
      });
      await compared.agrees<DeviceDetail>(`/devices/${first + 3}`, ({ changes }) =>
        expect(changes[0]).to.include({ origin: "registrar", registrar: mesh.registrar.address.toLowerCase() }),
      );
      await (
        await showing(`/devices/${first + 1}`, /SN-0401[^]*Ordered by the device itself/, "device-revoked-itself")
      ).close();
      await (await showing(`/inventory?fleet=${fleetId}`, /SN-0404/, "inventory-live")).close();
    });

    it("committee, validators, fleets, heads and totals are those of `mesh status` and `fleet list`", async () => {
      await repeated(async () => {
        const status = await compared.status("--check");
        const { fleets } = await compared.command<{ fleets: FleetSummary[] }>("fleet", "list");
        await compared.expectMesh(status, fleets);
      });
      await compared.expectRequests(() => device!.agent.renew());
    });

    it("with two of four validators killed, pages and `mesh status` name them, and say that the mesh cannot sign", async () => {
      const killed = [await mesh.inSeat(2), await mesh.inSeat(4)];
      try {
        await Promise.all(killed.map((validator) => validator.kill()));
        const { code, stdout, stderr } = await swarmkeepInProcess([
          "mesh",
          "status",
          "--check",
          "--mesh",
          mesh.meshFile,
        ]);
        expect([code === 0, stderr.includes("cannot-sign")]).to.deep.equal([false, true]);
        expect(stdout)
          .to.match(/signing +NO/)
          .and.to.match(/seat 2 +DOWN/)
          .and.to.match(/seat 4 +DOWN/);
        const status = await compared.status();
        expect(status.signing.canSign).to.equal(false);
        const dead = status.members.filter(({ seat }) => seat === 2 || seat === 4);
        expect(dead.map(({ state, answers }) => `${state} ${answers}`)).to.deep.equal(["active false", "active false"]);
        await repeated(() =>
          compared.agrees<Health>("/health", ({ level, seats, words }) => {
            const down = seats.filter(({ isDown }) => isDown).map(({ seat }) => seat);
            expect([level, down]).to.deep.equal(["bad", [2, 4]]);
            expect(words).to.contain("The committee cannot sign");
          }),
        );
        for (const [path, name] of [
          ["/", "overview-down"],
          ["/validators", "validators-down"],
        ] as const) {
          const page = await showing(path, /cannot sign[^]*\bdown\b/, name);
          await until(page, "document.querySelectorAll('main .badge.bad').length === 2");
          await page.close();
        }
      } finally {
        await Promise.all(killed.map((validator) => validator.restart()));
        await Promise.all(mesh.validators.map((validator) => validator.inOffice()));
      }
      await repeated(() =>
        compared.agrees<Health>("/health", ({ seats }) => expect(seats.some(({ isDown }) => isDown)).to.equal(false)),
      );
    });
  });

  it("the first view stays within its size limit", async () => {
    const fresh = await browser.newContext();
    const { page } = await openPage(fresh, explorer.url);
    const names: string[] = [];
    page.on("response", (response) => names.push(new URL(response.url()).pathname));
    await page.goto(explorer.url);
    await settled(page);
    const files = readdirSync(PAGES, { recursive: true, encoding: "utf8" });
    const loaded = files.filter((name) => names.includes(`/${name}`) || name === "index.html");
    const bytes = loaded.reduce((sum, name) => sum + brotliCompressSync(readFileSync(join(PAGES, name))).length, 0);
    expect(loaded.length).to.be.above(2);
    expect(bytes).to.be.below(BUDGET);
    await fresh.close();
  });
});
