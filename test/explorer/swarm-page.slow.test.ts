/** The picture of the swarm in a browser, while a test changes the staged mesh. */
import { fileURLToPath } from "node:url";

import { expect } from "chai";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";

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
import { accountOf } from "./large-chain.js";
import { type OpenStage, openStage } from "./staged.js";
import { SCENES, Scene } from "./swarm-scene.js";

const PAGES = fileURLToPath(new URL("../../dist/pages", import.meta.url));

describe("the picture of the swarm on the overview", () => {
  let browser: Browser;
  const closers: (() => unknown)[] = [];

  before(async function () {
    skipWithoutBrowser(this);
    browser = await startBrowser();
  });
  afterEach(async () => {
    for (const close of closers.splice(0).reverse()) await close();
  });
  after(() => browser?.close());

  async function open(
    prepare: ((scene: Scene) => void) | undefined,
    { hasKey = true, ...options }: BrowserContextOptions & { hasKey?: boolean } = {},
  ): Promise<{ page: Page; scene: Scene; stage: OpenStage }> {
    const scene = new Scene(10 * Math.floor(Date.now() / 10_000));
    prepare?.(scene);
    const stage = await openStage(scene);
    const { labels, health } = scene;
    const server = await stage.serve(PAGES, { labels, health, registrar: scene.registrar() });
    const context = await browser.newContext({ viewport: DESK, ...options });
    const { page, complaints } = await openPage(context, server.url);
    closers.push(async () => {
      await context.close();
      await server.close();
      stage.close();
      expect(complaints).to.deep.equal([]);
    });
    await page.goto(`${server.url}/${hasKey ? `#key=${server.key}` : ""}`);
    await settled(page);
    if (hasKey) await page.waitForSelector(".cell .active");
    return { page, scene, stage };
  }

  const link = (page: Page, name: string | RegExp) => page.locator(".swarm").getByRole("link", { name, exact: true });

  it("changes with a revocation, a hold, a renewal, a lost member and a rotation", async () => {
    const { page, scene, stage } = await open(SCENES[50]);
    expect(await page.locator(".swarm :is(.changed, .renewed)").count()).to.equal(0);

    scene.list("Revoked", [1]).list("Held", [2]).list("Released", [5]);
    await stage.index();
    await link(page, "lamp-1, device 1: revoked").locator(".changed").waitFor({ state: "attached" });
    await link(page, "lamp-2, device 2: on hold").waitFor();
    await link(page, "lamp-5, device 5: certified").waitFor();
    await link(page, "2 revoked").waitFor();
    expect(await page.locator(".cell .changed").count()).to.equal(3);

    scene.issued++;
    scene.away.add(accountOf(2));
    stage.set({});
    await link(page, "lamp-0, device 0: certified").locator(".renewed").waitFor({ state: "attached" });
    expect(await link(page, "Seat 2, operator 2: does not answer").locator("text").textContent()).to.equal("✕");
    expect(await page.locator(".committee .share.up").count()).to.equal(6);

    await link(page, "gateway, device 514: certified; holds seat 3").waitFor();
    expect(await link(page, "Seat 3, gateway (device 514): signs").locator("svg.device").count()).to.equal(1);
    scene.seat(3, [8, 9, 3, 4, 5, 6, 7]);
    await stage.index();
    await link(page, "epoch 3 5 of 7 must sign").waitFor();
    await link(page, "Seat 2, operator 9: signs").waitFor();
    await link(page, "Candidate, operator 1: can be drawn").waitFor();
    await link(page, "Candidate, operator 2: does not answer").waitFor();
    await link(page, "gateway, device 514: certified; holds seat 1").waitFor();

    for (const number of [3, 4, 5]) scene.away.add(accountOf(number));
    stage.set({});
    await link(page, /needs \d+ ✕ no quorum/).waitFor();
    await page.locator(".verdict-link.bad").waitFor();
    await page.locator(".health.bad").scrollIntoViewIfNeeded();
    expect(await page.title()).to.match(/^✕ Cannot sign/);
    await picture(page, "health-bad");
  });

  it("marks no renewal when the validators' record becomes unavailable", async () => {
    const { page, scene, stage } = await open(SCENES[3]);
    scene.stateOf = () => "unknown";
    scene.issued++;
    stage.set({});
    await link(page, "lamp-0, device 0: registered").waitFor();
    expect(await page.locator(".renewed").count()).to.equal(0);
  });

  it("names all seats in a block, and lets no seat hide a device that needs attention", async () => {
    const { page } = await open((scene) => {
      scene.fleets(1_000, 3).list("Revoked", [3]);
      scene.candidate(8, 1).candidate(9, 2).candidate(10, 1_025).seat(2, [8, 9, 10, 4]);
      scene.stateOf = (index) => (index === 1_025 ? "overdue" : "active");
    });
    const marks = (name: RegExp, mark: string) => link(page, name).locator(mark).count();
    expect([
      await marks(/^10 devices, 0 to 9: /, ".minority .revoked"),
      await link(page, /^10 devices, 0 to 9: .*; holds seats 1, 2$/).count(),
      await marks(/^lamp-1025, device 1025: overdue; holds seat 3$/, ".overdue"),
    ]).to.deep.equal([1, 1, 1]);
  });

  it("gives each state its own shape, and makes every cell, seat and caption a link", async () => {
    const { page } = await open(SCENES[50]);
    const shapes = (await page.evaluate(`[...document.querySelectorAll('.legend .symbol')].map((mark) => {
      const isHollow = getComputedStyle(mark.querySelector('.shape')).fill.includes('/');
      return isHollow + ' ' + mark.querySelector('.glyph')?.getAttribute('d');
    })`)) as string[];
    expect(new Set(shapes).size).to.equal(5);
    const targets = (await page.evaluate(
      "[...document.querySelectorAll('.swarm :is(.symbol, .with-seat, .server, .device, bdi)')].map((one) => one.closest('a')?.getAttribute('href') ?? null)",
    )) as (string | null)[];
    expect(targets).not.to.include(null);
    expect(new Set(targets.filter((path) => path?.startsWith("/devices/"))).size).to.equal(50);
    expect(new Set(targets.filter((path) => path?.startsWith("/validators/"))).size).to.equal(9);

    await link(page, "lamp-0, device 0: certified").focus();
    // The rows of the 19 cells begin with the devices 0, 3, 7, 12 and 16.
    for (const [key, device] of [
      ["End", 18],
      ["ArrowUp", 14],
      ["Home", 0],
      ["ArrowRight", 1],
      ["ArrowDown", 5],
      ["ArrowUp", 1],
    ] as const) {
      await page.keyboard.press(key);
      expect(await page.locator(".tip").innerText(), key).to.contain(`lamp-${device}, device ${device}:`);
    }
    await page.evaluate("window.isSameDocument = true");
    await page.keyboard.press("Enter");
    await until(page, "/^Device 1\\b/.test(document.querySelector('h1')?.innerText) && window.isSameDocument");
  });

  it("shows a reader without the access key only what the ledger says", async () => {
    const { page } = await open(SCENES[50], { hasKey: false });
    await link(page, "48 registered").waitFor();
    await link(page, /inventory adds them, with its access key/).waitFor();
    await link(page, "Device 258: revoked").waitFor();
    await link(page, "Seat 3, device 514: signs").waitFor();
    expect(await page.locator(".swarm").innerHTML()).not.to.match(/lamp-|gateway|old town|certified|overdue|enrolled/);
  });

  it("opens the blocks of a million devices down to a single device, and returns", async () => {
    const { page } = await open(SCENES[1_000_000], { viewport: PHONE });
    await link(page, /^2,500 devices, 40,000 to 42,499: 2,499 certified, 1 revoked$/).click();
    await link(page, /^100 devices, 41,000 to 41,099: 99 certified, 1 revoked$/).click();
    await link(page, "lamp-41009, device 41009: revoked").waitFor();
    expect(await page.locator(".cell").count()).to.equal(100);
    const { y = -1, height = 0 } = (await page.locator(".cluster > svg").boundingBox()) ?? {};
    expect(y + height / 2, "the opened block is on the screen").to.be.within(0, PHONE.height);
    await page.reload();
    await until(page, "/devices 41,000 to 41,099/.test(document.querySelector('#swarm')?.innerText)");
    await link(page, "The swarm").click();
    await link(page, "16 smaller fleets").waitFor();
  });

  it("shows names as text, within their places", async () => {
    const markup = "<img src=x onerror=alert(1)>";
    const { page } = await open(
      (scene) => {
        SCENES[50]?.(scene);
        scene.nameOf = () => markup;
        for (const key of ["fleet 1", accountOf(6)]) scene.labels.set(key, "W".repeat(60));
      },
      { viewport: PHONE },
    );
    await link(page, `${markup}, device 0: certified`).hover();
    expect(await page.locator(".tip").innerText()).to.contain(markup);
    expect(await page.locator(".swarm img").count()).to.equal(0);
    expect(await overflow(page)).to.be.at.most(0);
  });

  it("marks a change without motion for a reader who asks for that", async () => {
    const { page, scene, stage } = await open(SCENES[3], { reducedMotion: "reduce" });
    scene.list("Held", [0]).seat(2, [5, 2, 3, 4]).startCeremony(scene.time, scene.members);
    // Records the properties that change, since an animation may be over before a slow machine looks at it.
    await page.evaluate(`window.animated = new Set();
      for (const name of ['animationstart', 'transitionrun']) addEventListener(name, ({ target }) => {
        for (const { effect } of target.getAnimations()) for (const frame of effect.getKeyframes()) for (const key in frame) animated.add(key);
      })`);
    await stage.index();
    await link(page, "Seat 1, operator 5: signs").waitFor();
    await link(page, /handing over/).waitFor();
    await link(page, "1 on hold").waitFor();
    await until(page, "animated.has('opacity')");
    await drawn(page);
    const timing = ["offset", "computedOffset", "easing", "composite"];
    expect(await page.evaluate("[...animated]")).to.have.members([...timing, "opacity"]);
  });

  for (const [devices, prepare] of Object.entries(SCENES)) {
    it(`fits a desk and a phone with ${devices} devices, and is accessible`, async () => {
      const isDark = Number(devices) >= 10_000;
      const { page } = await open(prepare, { colorScheme: isDark ? "dark" : "light" });
      await picture(page, `swarm-${devices}`);
      const { y = 0, height = 0 } = (await page.locator(".swarm").boundingBox()) ?? {};
      expect(y + height, "the whole picture is on the first screen").to.be.below(DESK.height);
      if (["50", "10000"].includes(devices)) expect(await accessProblems(page)).to.deep.equal([]);
      await page.setViewportSize(PHONE);
      await until(
        page,
        `[...document.querySelectorAll('.cluster')].every((one) => one.getBoundingClientRect().right < ${PHONE.width})`,
      );
      expect(await overflow(page)).to.be.at.most(0);
    });
  }
});
