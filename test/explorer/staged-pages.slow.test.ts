/** The pages in a browser, with a history that the test defines, without a chain. */
import { once } from "node:events";
import { createServer } from "node:http";
import { fileURLToPath } from "node:url";

import { expect } from "chai";
import type { Browser, BrowserContext, Page } from "playwright-core";

import { scopeOfNameSpace } from "../../src/ca/core/names/name-grants.js";
import type { RunningExplorerServer } from "../../src/explorer/server.js";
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
} from "./browser.js";
import { REGISTRAR, accountOf } from "./large-chain.js";
import { type OpenStage, StagedMesh, openStage } from "./staged.js";

const PAGES = fileURLToPath(new URL("../../dist/pages", import.meta.url));

describe("the explorer's pages of a staged mesh", () => {
  /** Times on pages are relative to the reader's clock. */
  const T = 10 * Math.floor(Date.now() / 10_000) - 900;
  const labels = new Map([
    [accountOf(3), "Harbour gateway"],
    [accountOf(4), "Old town"],
  ]);
  let stage: OpenStage;
  let server: RunningExplorerServer;
  let browser: Browser;
  let context: BrowserContext;

  before(async function () {
    skipWithoutBrowser(this);
    const mesh = new StagedMesh();
    mesh
      .found(T)
      .handOver(T + 10)
      .certify(T + 21)
      .heads(T + 30, T + 320)
      .draw(T + 325);
    const { ceremony } = mesh.startCeremony(T + 330, mesh.members);
    for (const seat of [1, 2, 3, 5, 7]) mesh.accept(T + 332, accountOf(seat), ceremony, 1);
    mesh.failAccept(T + 340, ceremony, 1).heads(T + 350, T + 890);
    stage = await openStage(mesh);
    stage.set({ now: T + 895 });
    server = await stage.serve(PAGES, { labels });
    browser = await startBrowser();
    context = await browser.newContext();
  });

  after(async () => {
    await browser?.close();
    await server?.close();
    stage?.close();
  });

  async function open(path: string): Promise<{ page: Page; complaints: readonly string[] }> {
    const watched = await openPage(context, server.url);
    await watched.page.goto(`${server.url}${path}`);
    await settled(watched.page);
    return watched;
  }

  const shows = (page: Page, text: RegExp): Promise<void> =>
    until(page, `${text}.test(document.querySelector('main').innerText)`);

  /** Opens a page of another history, for a reader in Tokyo. */
  async function withMesh(
    mesh: StagedMesh,
    path: string,
    look: (page: Page, url: string) => Promise<void>,
  ): Promise<void> {
    const other = await openStage(mesh);
    const served = await other.serve(PAGES, { labels });
    const reader = await browser.newContext({ viewport: DESK, timezoneId: "Asia/Tokyo" });
    try {
      const { page, complaints } = await openPage(reader, served.url);
      await page.goto(`${served.url}${path}`);
      await settled(page);
      await look(page, served.url);
      expect(complaints).to.deep.equal([]);
    } finally {
      await reader.close();
      await served.close();
      other.close();
    }
  }

  it("show a grant's names and usages in words, and their text as text", async () => {
    const spaces = ["example.com", "O=<img alt>", "O=süd, a.com", "URI=urn:example:plc:*", "usage=codeSigning"];
    const mesh = new StagedMesh().found(T).registerFleets(T + 10, 1, 5, ["grp:city", ...spaces.map(scopeOfNameSpace)]);
    await withMesh(mesh, "/grants/1", async (page, url) => {
      await shows(
        page,
        /all names in example.com\nthe organisation or group \(O\) "<img alt>"\n.*\n.*\nthe usage codeSigning/,
      );
      await picture(page, "grant-for-profiles");
      await page.goto(`${url}/fleets`);
      await shows(page, /\nO=<img alt>\nO=süd, a.com\n/);
      await page.goto(`${url}/events`);
      await shows(page, /give its devices names within example.com and "O=<img alt>" and "O=süd, a.com" and URI/);
    });
  });

  it("show the same state of the mesh on the overview, in the list of validators and in the tab's title", async () => {
    const verdict =
      /Validators not asked: last signature 3 s ago. The handover to epoch 2 has been stuck for 10 min: seats 4 \(0x000000…0004 Old town\) and 6 did/;
    for (const path of ["/", "/validators"]) {
      const { page, complaints } = await open(path);
      await shows(page, verdict);
      await shows(page, /0x000000…0003 Harbour gateway/);
      expect(await page.title()).to.match(/^! Handover stuck for 10 min · (Overview|Validators) · Swarmkeep explorer$/);
      expect(complaints).to.deep.equal([]);
      await page.close();
    }
  });

  for (const path of [
    "/",
    "/validators?sort=stake",
    "/events?q=accepted",
    "/revocation",
    "/fleets",
    "/ceremonies",
    "/ceremonies/2",
    "/trends?period=day",
    "/epochs",
    "/epochs/2",
    `/validators/${accountOf(3)}`,
    "/gas",
    "/blocks/1",
    "/contracts/registry",
    "/contracts/registry?tab=interface",
    "/certificates",
    "/api",
  ]) {
    it(`have no accessibility problem at ${path}, on large and small screens`, async () => {
      const { page, complaints } = await open(path);
      for (const summary of await page.locator("main details > summary").all()) await summary.click();
      await settled(page);
      for (const size of [PHONE, DESK]) {
        await page.setViewportSize(size);
        await drawn(page);
        expect(await accessProblems(page), `${size.width} pixels`).to.deep.equal([]);
        expect(await overflow(page), `wider than ${size.width} pixels`).to.be.at.most(0);
      }
      expect(complaints).to.deep.equal([]);
      await page.close();
    });
  }

  it("have labels in the headlines of ceremonies", async () => {
    for (const path of ["/ceremonies", "/ceremonies/2"]) {
      const { page } = await open(path);
      await shows(page, /aits for seats 1, 2, 3 \(0x000000…0003 Harbour gateway\), 4/);
      await page.close();
    }
  });

  it("say for what the mesh paid today, with one-off costs apart", async () => {
    const mesh = new StagedMesh().found(1_700_000_000).heads(1_700_000_010, 1_700_000_030);
    await withMesh(mesh, "/gas", async (page) => {
      await shows(page, /Recurring costs: 0.0003 ETH, 300,000 gas\. One-off costs: 0.0008 ETH, 800,000 gas\./);
      await page.getByRole("link", { name: "Overview" }).click();
      await shows(page, /1,100,000 gas since midnight UTC; one-off < 0.001 ETH/);
    });
  });

  it("name an empty seat, a silent member and a stuck handover together, in the tab's title too", async () => {
    const mesh = new StagedMesh()
      .found(T - 400)
      .handOver(T - 390)
      .certify(T - 379)
      .heads(T - 370, T - 80)
      .draw(T - 75);
    mesh
      .handOverTo(T - 70, [1, 2, 3, 4, 5, 6])
      .heads(T - 40, 10 * Math.floor(Date.now() / 10_000) - 10, [1, 2, 4, 5, 6]);
    await withMesh(mesh, "/", async (page) => {
      await shows(page, /Seat 7 is empty[^]+has been stuck[^]+Seat 3 \(0x000000…0003 Harbour gateway\) did not post/);
      expect(await page.title()).to.match(/^! Seat 7 empty, handover stuck for \d+ min, seat 3 silent · Overview/);
      await picture(page, "overview-problems");
    });
  });

  it("mark validators that lost their seats as silent, and say that others were drawn before", async () => {
    const mesh = new StagedMesh()
      .found(T)
      .handOver(T + 10)
      .draw(T + 325)
      .handOverTo(T + 330, [1, 2, 3, 4, 5, 6]);
    mesh.startCeremony(T + 400, mesh.members.slice(0, 6));
    await withMesh(mesh, "/validators", async (page) => {
      await shows(page, /0x000000…0007\s+silent/);
      await page.getByRole("link", { name: "0x000000…0007" }).click();
      await shows(page, /silent[^]*not in office did not accept in time \(ceremony 2, attempt 1\), and may be down/);
      await shows(page, /Ceremony 3\s+none\s+not invited: the seats went to candidates that were drawn before it/);
    });
  });

  it("have a toolbar on the lists of a tenant, a grant, a fleet and a ceremony, and show times in the reader's zone", async () => {
    const mesh = new StagedMesh().found(1_700_000_000).handOver(1_700_000_010).registerFleets(1_700_000_030, 3, 400);
    await withMesh(mesh, "/ceremonies/1", async (page, url) => {
      await shows(page, /invited to ceremony 1, attempt 1, until 2023-11-15 07:13:38\./);
      for (const [path, label, text, rows] of [
        ["/ceremonies/1", "Events of the ceremony", "succeeded", 1],
        [`/tenants/${REGISTRAR}`, "Fleets", "fleet 2", 1],
        ["/grants/1", "Fleets", "lamps", 3],
        ["/fleets/2", "Batches", "600", 1],
      ] as const) {
        await page.goto(`${url}${path}`);
        await page.getByLabel(`Search in ${label}`).fill(text);
        await page.waitForURL(/q=/);
        const file = page.getByRole("group", { name: `Filters of ${label}` }).getByRole("link", { name: "JSON" });
        await until(page, "[...document.querySelectorAll('.downloads a')].some(({ href }) => href.includes('q='))");
        const answer = await page.request.get(`${url}${await file.getAttribute("href")}`);
        expect(await answer.json(), path).to.have.length(rows);
      }
    });
  });

  it("say which duties the comparison of two weeks counts, since members may miss others", async () => {
    const { page } = await open("/trends");
    await shows(page, /What changed[^]+Missed duties in key ceremonies\s+0\s+\d/);
    await page.close();
  });

  it("explain for each epoch why a validator was drawn or not", async () => {
    const mesh = new StagedMesh().found(T).handOver(T + 10);
    const weights = [512, 498, 530, 441, 527, 385, 510];
    for (const [start, seats] of [
      [T + 300, [1, 2, 3, 5]],
      [T + 600, [1, 5, 7, 4]],
      [T + 840, [2, 4, 6, 3]],
    ] as const) {
      mesh.draw(start, { seats: 4, weights }).handOver(start + 5, seats.map(accountOf));
    }
    await withMesh(mesh, `/validators/${accountOf(4)}`, async (page) => {
      await shows(
        page,
        /weighs 441 of 3,403 [^]+drawn in place 4 of 4, [^]+not drawn: it was in place 5, and there are 4 seats/,
      );
      await page.evaluate("document.getElementById('draws').scrollIntoView()");
      await page.evaluate("scrollBy(0, -80)");
      await picture(page, "validator-draws");
    });
  });

  it("lead from the validators to their grid by epoch, and keep its older epochs in the address", async () => {
    const mesh = new StagedMesh().found(T - 600).handOver(T - 590, [1, 2, 3, 4].map(accountOf));
    for (let time = T - 540; mesh.epoch < 22; time += 60) {
      const seats = [0, 1, 2, 4].map((step) => accountOf(1 + ((mesh.epoch + step) % 7)));
      const weights = mesh.members.map((account) => (seats.includes(account) ? 100_000 : 1));
      mesh.draw(time - 5, { seats: 4, weights }).handOver(time, seats);
    }
    await withMesh(mesh, "/validators", async (page) => {
      await page.getByRole("link", { name: "validators by epoch" }).click();
      const row = page.getByRole("table", { name: "Validators by epoch" }).getByRole("row", { name: "Old town" });
      await row.getByRole("link", { name: "Epoch 22: left" }).waitFor();
      await shows(page, /\n22\s[^]*?Harbour gateway\s+0x000000…0005\s+0x000000…0007\s+Old town\s/);
      await picture(page, "epochs");
      await page.getByRole("button", { name: "Older epochs" }).click();
      await page.waitForURL("**/epochs?grid.until=2");
      await page.reload();
      await row.getByRole("link", { name: "Epoch 1: seated, seat 4" }).click();
      await page.waitForURL("**/epochs/1");
    });
  });

  it("fold routine and empty blocks until the reader asks for them, and keep that in the address", async () => {
    const mesh = new StagedMesh().found(T).heads(T + 10, T + 10);
    for (const time of [20, 21, 22]) mesh.at(T + time);
    await withMesh(mesh, "/", async (page, url) => {
      for (const path of ["/events", "/transactions"]) {
        await page.goto(`${url}${path}`);
        await shows(page, /registered as a validator/);
        expect(await page.locator("main").innerText()).not.to.contain("of the revocation list");
        await page.getByRole("button", { name: "Show routine" }).click();
        await page.waitForURL(`**${path}?show=all`);
        await page.reload();
        await shows(page, /of the revocation list/);
      }
      await page.goto(`${url}/blocks`);
      await shows(page, /3 empty blocks: 4 to 6\s+3\s[^]+3 in total/);
      await page.getByLabel("Blocks to show").selectOption("All blocks");
      await page.waitForURL("**/blocks?show=all");
      await shows(page, /6 in total/);
    });
  });

  it("label the bars of a ceremony, whose members acknowledge while they check their shares", async () => {
    const { page } = await open("/ceremonies/1");
    await shows(page, /Deal\s+3 s of 8 s\s+Check shares\s+3 s of 8 s/);
    const labelled = await page.locator(".lane").nth(1).locator(".bar-label").allInnerTexts();
    expect(labelled).to.deep.equal(["accepted", "dealt", "acknowledged"]);
    await page.close();
  });

  it("say how to get the first attestation record", async () => {
    const { page } = await open("/attestation");
    await shows(page, /No device has attested yet[^]+swarmkeep attest policy set/);
    await page.close();
  });

  it("keep filters and order of a list in the address, and return to the same place with Back", async () => {
    const { page, complaints } = await open("/transactions");
    await page.fill("input[type=search][aria-label='Search in Transactions']", "posted head");
    await page.waitForURL("**/transactions?q=posted+head");
    await page.getByRole("button", { name: "Time", exact: true }).click();
    await page.waitForURL("**/transactions?q=posted+head&order=asc");
    const first = "document.querySelector('.long .tr time').innerText";
    const rows = "document.querySelector('.long')";
    await until(page, `document.querySelectorAll('.long .tr').length > 20 && !${rows}.innerText.includes('accepted')`);
    const oldest = await page.evaluate(first);
    const more = page.getByRole("button", { name: "Load more" });
    await more.click();
    await until(page, "/in total/.test(document.querySelector('.list-foot').innerText)");
    await page.evaluate(`${rows}.scrollTop = 2000`);
    await until(page, `${first} !== ${JSON.stringify(oldest)}`);
    await page.evaluate("scrollTo(0, 60)");
    await drawn(page);
    const top = await page.evaluate(`${rows}.scrollTop`);
    // Not by the mouse, which would scroll to the link.
    await page.evaluate("document.querySelectorAll('.long a')[20].click()");
    await until(page, "location.pathname !== '/transactions'");
    await settled(page);
    await until(page, "scrollY === 0");
    await page.goBack();
    await until(page, `Math.abs(${rows}?.scrollTop - ${Number(top)}) < 5`);
    await until(page, "/in total/.test(document.querySelector('.list-foot').innerText)");
    await until(page, "Math.abs(scrollY - 60) < 2");
    expect(complaints).to.deep.equal([]);
    await page.close();
  });

  it("show the age of their data and a title that says so while the node is away", async () => {
    const problem = { message: "the node does not answer", advice: "Check it." };
    stage.set({ status: { phase: "rpc-gone", problem } });
    try {
      for (const path of ["/", "/gas", "/fleets"]) {
        const { page } = await open(path);
        await shows(page, /Data is shown as of block [\d,]+, .*\d+ (s|min).* old\./);
        await until(page, "document.title.startsWith('? No new data · ')");
        await page.close();
      }
    } finally {
      stage.set({ status: {} });
    }
  });

  it("hide filters behind a button on a phone, unless one is in use, and name what they refer to", async () => {
    const { page } = await open("/validators");
    const dates = page.locator(".toolbar input[type=date]").first();
    await page.setViewportSize(DESK);
    expect(await dates.isVisible()).to.equal(true);
    await page.setViewportSize(PHONE);
    expect(await dates.isVisible()).to.equal(false);
    await page.getByRole("button", { name: "More filters" }).click();
    expect(await dates.isVisible()).to.equal(true);
    await shows(page, /Last changed from/);
    await page.getByLabel("Gateways of fleet").fill("7");
    await page.waitForURL("**/validators?fleet=7");
    await page.reload();
    await settled(page);
    expect(await page.getByLabel("Gateways of fleet").isVisible()).to.equal(true);
    await page.close();
  });

  it("grey out the state without a server, and continue with the next server at the address", async () => {
    const { page } = await open("/");
    await page.waitForSelector('#health[data-level="warning"]');
    const port = Number(new URL(server.url).port);
    // `swarmkeep start` ends the explorer after its node.
    stage.set({ status: { phase: "rpc-gone", problem: { message: "the node does not answer", advice: "Check it." } } });
    await shows(page, /asks the node again every second[^]+last known: 2 more seats may fail/);
    expect(await accessProblems(page)).to.deep.equal([]);
    await server.close();
    stage.set({ status: {} });
    await page.waitForSelector('#health[data-level="stale"]');
    await shows(page, /has not answered since[^]+continues when an explorer runs at 127.0.0.1/);
    expect(await page.locator("main").innerText()).not.to.contain("asks the node again");
    expect(await page.title()).to.equal("? No new data · Overview · Swarmkeep explorer");
    // Browsers do not repeat the request automatically after an error response.
    const busy = createServer((_, response) => void response.writeHead(503).end()).listen(port, "127.0.0.1");
    await once(busy, "request");
    busy.closeAllConnections();
    await new Promise((resolve) => busy.close(resolve));
    server = await stage.serve(PAGES, { port, labels });
    await page.waitForSelector('#health[data-level="warning"]');
    await page.close();
  });
});
