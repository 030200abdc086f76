/** The pages in a browser, on a chain in this process: live updates, and untrusted texts. */
import { fileURLToPath } from "node:url";

import { expect } from "chai";
import { network } from "hardhat";
import type { Browser, BrowserContext, Page } from "playwright-core";

import { type RunningExplorer, startExplorer } from "../../src/explorer/explorer.js";
import { PARAMETERS, type Mesh, officeOf, openMesh, registrationOf, secretOf } from "../contracts/mesh.js";
import { eventually } from "../e2e/waiting.js";
import { Proxy } from "../ledger/support/proxy.js";
import { serve, type Served } from "../ledger/support/serve.js";
import { EPOCH_SHOWN, skipWithoutBrowser, openPage, overflow, settled, startBrowser, until } from "./browser.js";

const PAGES = fileURLToPath(new URL("../../dist/pages", import.meta.url));
const MARKUP = "<img/src=x/onerror=alert(1)>:8443";

describe("the explorer's pages", () => {
  let mesh: Mesh;
  let served: Served;
  let proxy: Proxy;
  let explorer: RunningExplorer;
  let browser: Browser;
  let context: BrowserContext;

  before(async function () {
    skipWithoutBrowser(this);
    mesh = await openMesh(await network.create());
    served = await serve(mesh.on.provider);
    proxy = await new Proxy(served.url).start();
    const [member] = mesh.members;
    const registration = await registrationOf(mesh, member!.address, secretOf(100n), 1n);
    await mesh.registry
      .connect(member)
      .register({ ...registration, endpoint: MARKUP }, { value: PARAMETERS.minimumStake });
    const anchor = await mesh.anchor.getAddress();
    explorer = await startExplorer({ rpc: proxy.url, anchor, chainId: 31337n, port: 0, pollMs: 50, pages: PAGES });
    browser = await startBrowser();
    context = await browser.newContext();
    await eventually("the explorer is up to date", async () => (explorer.status().phase === "live" ? true : undefined));
  });

  after(async () => {
    await browser?.close();
    await explorer?.close();
    await proxy?.stop();
    await served?.close();
  });

  async function open(path: string): Promise<{ page: Page; complaints: readonly string[] }> {
    const watched = await openPage(context, explorer.url);
    await watched.page.goto(`${explorer.url}${path}`);
    await settled(watched.page);
    return watched;
  }

  it("show an endpoint with markup as text, on each page that contains it", async () => {
    for (const path of ["/validators", `/validators/${mesh.members[0]!.address.toLowerCase()}`, "/events", "/"]) {
      const { page, complaints } = await open(path);
      await until(page, `document.querySelector('main').innerText.includes(${JSON.stringify(MARKUP)})`);
      expect(await page.locator("main img").count(), path).to.equal(0);
      expect(complaints, path).to.deep.equal([]);
      expect(await overflow(page), path).to.be.at.most(0);
      await page.close();
    }
  });

  it("become stable even if a response takes longer than the next block", async () => {
    const { page } = await openPage(context, explorer.url);
    await page.route("**/api/overview", async (route) => {
      // Events arrive before the server has responded, and the page has time to process them.
      await mesh.on.provider.request({ method: "hardhat_mine", params: ["0x1"] });
      await new Promise((resolve) => setTimeout(resolve, 2_000));
      await route.continue().catch(() => undefined);
    });
    await page.goto(explorer.url);
    await settled(page);
    await page.unrouteAll();
    await page.close();
  });

  it("load raw data only when it is opened", async () => {
    const { page } = await open("/blocks/1");
    expect(await page.locator("details.raw pre").count()).to.equal(0);
    await page.locator("details.raw summary").click();
    await until(page, `document.querySelector('details.raw pre')?.innerText.includes('"parentHash"') === true`);
    await page.close();
  });

  it("clear the answer of a contract when an input becomes wrong, and show its sources", async () => {
    const { page, complaints } = await open("/contracts/registry");
    const form = page.locator("details.read", { hasText: /^\w+\(address \w+\)/ }).first();
    await form.locator("summary").click();
    await form.getByRole("textbox").fill(mesh.members[0]!.address);
    await form.getByRole("button", { name: "Read" }).click();
    await form.getByText("As of block").waitFor();
    await form.getByRole("textbox").fill("0x12");
    await form.getByText("Must be an address: 0x and 40 hexadecimal digits").waitFor();
    expect(await form.innerText()).not.to.contain("As of block");
    await page.getByRole("link", { name: "Source" }).click();
    await until(page, "/matches[^]+contract ValidatorRegistry/.test(document.querySelector('main').innerText)");
    expect(complaints).to.deep.equal([]);
    await page.close();
  });

  it("explain epochs if the mesh draws its committees", async () => {
    const { page } = await open("/epochs/1");
    await until(page, "/In office|Selected by/i.test(document.querySelector('main').innerText)");
    await until(page, "/There are no reports for this epoch/.test(document.querySelector('main').innerText)");
    await page.close();
  });

  it("show a validator's service, and the balance of the reward pool", async () => {
    const { page } = await open(`/validators/${mesh.members[0]!.address.toLowerCase()}`);
    await until(page, "/Quality\\s+0 of 15[^]+Reputation\\s+8 of 15/.test(document.querySelector('main').innerText)");
    await page.close();
    const { page: service } = await open("/service");
    await until(
      service,
      "/Available for future epochs\\s+0 ETH, of which an epoch pays at most 1%/.test(document.querySelector('main').innerText)",
    );
    await service.close();
  });

  it("show a new committee without reloading", async () => {
    const { page } = await open("/");
    await page.evaluate("window.opened = true");
    await until(page, `${EPOCH_SHOWN} === 1`);
    await mesh.ceremony.install(officeOf(mesh, 2n));
    await until(page, `${EPOCH_SHOWN} === 2`);
    expect(await page.evaluate("window.opened === true")).to.equal(true);
    await page.close();
  });
});
