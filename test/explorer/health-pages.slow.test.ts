/** The pages about health, epochs and ceremonies in a browser, while the staged mesh changes. */
import { fileURLToPath } from "node:url";

import { expect } from "chai";
import type { Browser, Page } from "playwright-core";

import { type Condition, SIGNS, conditionOf } from "../../src/committee/core/condition.js";
import type { Report } from "../../src/explorer/health-reader.js";
import type { RunningExplorerServer } from "../../src/explorer/server.js";
import {
  DESK,
  PHONE,
  accessProblems,
  drawn,
  openPage,
  overflow,
  settled,
  skipWithoutBrowser,
  startBrowser,
  until,
} from "./browser.js";
import { accountOf } from "./large-chain.js";
import { GROUP_KEY, type OpenStage, StagedMesh, openStage } from "./staged.js";

const PAGES = fileURLToPath(new URL("../../dist/pages", import.meta.url));

describe("the explorer's pages about health and epochs", () => {
  /** Times on pages are relative to the reader's clock. */
  const T = 10 * Math.floor(Date.now() / 10_000) - 900;
  let mesh: StagedMesh;
  let stage: OpenStage;
  let server: RunningExplorerServer;
  let browser: Browser;
  let page: Page;
  let complaints: readonly string[];
  /** The states of the first validators; the others sign. */
  let states: readonly (Condition | "away")[];

  const reports = (): Report[] =>
    mesh.members.map((account, i) => {
      const state = states[i] ?? SIGNS;
      const answer = state === "away" ? { awaySince: stage.context.now() } : { condition: state };
      return { address: `v${i + 1}`, account, isRegistered: true, ...answer };
    });

  before(async function () {
    skipWithoutBrowser(this);
    browser = await startBrowser();
  });
  after(() => browser?.close());

  // Epoch 2 has an empty seat and fails its probation. Its predecessor returns for epoch 3, and its term is over.
  beforeEach(async () => {
    states = [];
    mesh = new StagedMesh()
      .found(T)
      .handOver(T + 10)
      .certify(T + 21)
      .draw(T + 325, { weights: [512, 498, 530, 441, 527, 385, 510] })
      .handOverTo(T + 330, [1, 2, 3, 4, 5, 6])
      .advance(T + 350, ["groupKeys", "ProbationBegan", { epoch: 2, head: 175, until: T + 400 }])
      .takeOffice(T + 570, [1, 2, 3, 4, 5, 6, 7], { ceremony: 1, edKey: GROUP_KEY })
      .heads(T + 800, T + 890);
    stage = await openStage(mesh);
    server = await stage.serve(PAGES, { health: { reports, issuer: () => ({ deadlines: [], warnings: [] }) } });
    ({ page, complaints } = await openPage(await browser.newContext({ viewport: PHONE }), server.url));
  });
  afterEach(async () => {
    await page.context().close();
    await server.close();
    stage.close();
    expect(complaints).to.deep.equal([]);
  });

  async function open(path: string): Promise<void> {
    await page.goto(`${server.url}${path}`);
    await settled(page);
  }
  const shows = (text: RegExp): Promise<void> => until(page, `${text}.test(document.querySelector('main').innerText)`);
  const text = (): Promise<string> => page.locator("main").innerText();

  it("say on every page that the mesh cannot sign, until it signs again", async () => {
    states = ["away", "away", "away"];
    for (const path of ["/", "/fleets", "/blocks/1", "/certificates", "/nowhere", "/epochs"]) {
      await open(path);
      await shows(/^The mesh cannot sign: only 4 of 7 members are up, and 5 are needed\./);
      expect(await text(), path).not.to.match(/Live|next rotation|is under way/);
    }
    await shows(/No rotation can complete/);
    expect([await overflow(page), await accessProblems(page)]).to.deep.equal([0, []]);
    await page.evaluate("scrollTo(0, 500)");
    await drawn(page);
    const [bar, notice] = await Promise.all([".top", ".health-notice"].map((name) => page.locator(name).boundingBox()));
    expect(notice?.y, "the notice stays in sight").to.be.at.least(bar?.height ?? Infinity);
    states = [];
    stage.set({});
    await shows(/^\s*Live at block[^]+The rotation after epoch 3 was due .+ ago, and has not begun\./);
  });

  it("show members that take office without a warning", async () => {
    states = Array.from({ length: 4 }, () => conditionOf("no-seat", "it has no seat in the committee"));
    for (const path of ["/", "/validators", `/validators/${accountOf(1)}`]) {
      await open(path);
      await shows(/takes office/);
      expect(await text(), path).not.to.match(/waits|has no seat/);
    }
  });

  it("show an epoch's key, its empty seat, who took no seat, and why office went back", async () => {
    await open("/epochs/2");
    await shows(
      /seat 7 is empty[^]+0x000000…0007[^]+?took no seat it did not accept in time[^]+stake × quality × reputation/,
    );
    expect(await page.locator(`a[href$="0x${"0".repeat(40)}"]`).count()).to.equal(0);
    await open("/epochs/3");
    await shows(
      /back to the committee of epoch 1, since that of epoch 2 failed its probation: it did not post revocation head 175/,
    );
    expect(await text()).to.contain(GROUP_KEY);
    await open(`/validators/${accountOf(1)}`);
    await shows(/1,000 × 50% × 88.3% = 441\. On the ledger it weighs 512 of 3,403 .+ Validators update that/);
  });

  it("keep an epoch's number that is being typed while a new epoch begins", async () => {
    await page.setViewportSize(DESK);
    await open("/trends");
    const field = page.getByLabel("and epoch");
    await field.clear();
    mesh.handOver(T + 895);
    await stage.index();
    await until(page, "document.querySelector('.epoch-fields input').max === '4'");
    expect(await field.inputValue()).to.equal("");
    await page.keyboard.type("1");
    await shows(/Two epochs[^]+Epoch 2[^]+Epoch 1\s/);
    expect(await field.inputValue()).to.equal("1");
  });

  it("cut off no heading of a ceremony on a phone, however short its phase is", async () => {
    await open("/ceremonies/1");
    const cut = await page.evaluate(
      "[...document.querySelectorAll('.phases, .phases span')].filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.innerText)",
    );
    expect([cut, await overflow(page)]).to.deep.equal([[], 0]);
    await shows(/Accept[^]+Deal[^]+Check shares[^]+Finish/);
  });
});
