/** Debian's Chromium, controlled by playwright-core, and a server in front of the pages. */
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

import { type Browser, type BrowserContext, type Page, chromium } from "playwright-core";

import { eventually } from "../e2e/waiting.js";

/** The first one has no user interface, and takes two fifths less processor time for the same pages. */
const PROGRAMS = ["/usr/bin/chromium-headless-shell", "/usr/bin/chromium"] as const;
const CHROMIUM = PROGRAMS.find((path) => existsSync(path)) ?? PROGRAMS[1];
/** Limit of each wait for a page. On a busy machine, a page can take longer than the 30 s of Playwright. */
const PATIENCE_SECONDS = 180;

/** Returns the reason why pages cannot be tested on this machine, if any. */
export function noBrowser(): string | undefined {
  return existsSync(CHROMIUM) ? undefined : `there is no ${CHROMIUM} here: pages are not looked at`;
}

/** Skips the tests of a suite, with a message, if pages cannot be tested on this machine. */
export function skipWithoutBrowser(suite: Mocha.Context): void {
  const reason = noBrowser();
  if (reason === undefined) return;
  console.log(`      ${reason}`);
  suite.skip();
}

export async function startBrowser(): Promise<Browser> {
  const quiet = [
    "--disable-gpu",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
  ];
  return chromium.launch({ executablePath: CHROMIUM, args: ["--no-sandbox", ...quiet] });
}

/** Window sizes of the tests and pictures. */
export const DESK = { width: 1280, height: 900 };
export const PHONE = { width: 360, height: 740 };

export interface Watched {
  readonly page: Page;
  /** Errors of the page, and requests that its policy refused. */
  readonly complaints: readonly string[];
  /** Requests to other servers than the explorer. */
  readonly strays: readonly string[];
}

export async function openPage(context: BrowserContext, url: string): Promise<Watched> {
  const page = await context.newPage();
  page.setDefaultTimeout(1_000 * PATIENCE_SECONDS);
  const complaints: string[] = [];
  const strays: string[] = [];
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("console", (message) => {
    // Some tests use a path that does not exist, or stop the server.
    if (message.type() === "error" && !/Failed to load resource|ERR_/.test(message.text()))
      complaints.push(message.text());
  });
  page.on("request", (request) => {
    if (!request.url().startsWith(url) && !request.url().startsWith("data:")) strays.push(request.url());
  });
  return { page, complaints, strays };
}

/** Expression for the number of the epoch on the overview. */
export const EPOCH_SHOWN = "Number(document.querySelector('.tile .big')?.innerText)";

/**
 * Waits until an expression is true in the page. It is evaluated repeatedly from here, because the page's policy
 * permits no evaluation of text.
 */
export async function until(page: Page, expression: string): Promise<void> {
  await eventually(
    expression,
    async () => ((await page.evaluate(expression)) === true ? true : undefined),
    PATIENCE_SECONDS,
  );
}

/** Waits until the page has loaded its data. */
export async function settled(page: Page): Promise<void> {
  await page.waitForSelector("main h1");
  await until(page, "document.querySelectorAll('main .loading').length === 0");
}

/** Waits until the page has been laid out and drawn again. */
export async function drawn(page: Page): Promise<void> {
  await page.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))");
}

/** Folder for screenshots, which the documentation uses; none are created if it is not set. */
const PICTURES = process.env["SWARMKEEP_PICTURES"];

export async function picture(page: Page, name: string): Promise<void> {
  if (PICTURES === undefined) return;
  mkdirSync(PICTURES, { recursive: true });
  await page.screenshot({ path: join(PICTURES, `${name}.png`) });
}

/** Returns the number of pixels by which the content is wider than the page. */
export async function overflow(page: Page): Promise<number> {
  return page.evaluate("document.documentElement.scrollWidth - innerWidth");
}

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** All problems of accessibility that axe-core finds, with their places. */
export async function accessProblems(page: Page): Promise<string[]> {
  // The page's policy refuses script elements, so the debugger inserts it.
  if (await page.evaluate("typeof axe === 'undefined'")) await page.evaluate(axe);
  const found = (await page.evaluate("axe.run(document, { resultTypes: ['violations'] })")) as {
    violations: { id: string; nodes: { target: string[] }[] }[];
  };
  return found.violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ target }) => target.join(" ")).join(", ")}`);
}
