/** Opens the links that the Hardhat scripts print, and the explorer's menu, in a browser. */
import { expect } from "chai";
import type { Browser, Page } from "playwright-core";

import { DESK, openPage, picture, settled } from "../explorer/browser.js";
import { eventually } from "./waiting.js";

type Shown = readonly (string | RegExp)[];

/** Returns the links in a script's output. Unlike the addresses of the node and the explorer, they have the key. */
export const linksIn = (output: string): string[] =>
  (output.match(/http:\S+/g) ?? []).filter((link) => link.includes("key="));

/** Opens a link in a browser profile that has never seen the explorer. */
export async function visit(browser: Browser, link: string, look: (page: Page) => Promise<void>): Promise<void> {
  const context = await browser.newContext({ viewport: DESK });
  try {
    const { page, complaints, strays } = await openPage(context, new URL(link).origin);
    await page.goto(link);
    await look(page);
    expect(page.url(), "the address bar").not.to.contain("key=");
    expect([...complaints, ...strays], link).to.deep.equal([]);
  } finally {
    await context.close();
  }
}

/** Waits until a page has all texts, and no error. */
async function expectShown(page: Page, texts: Shown): Promise<void> {
  await eventually(`${page.url()} shows ${texts.join(", ")}`, async () => {
    await settled(page);
    const found = await page.locator("main").innerText();
    for (const text of texts)
      expect(typeof text === "string" ? found.includes(text) : text.test(found), found).to.equal(true);
    return expect(await page.locator("main .failed[role=alert]").allInnerTexts()).to.deep.equal([]);
  });
}

/** Checks every link in a script's output. @param pages the texts that each link has to show */
export async function expectLinks(browser: Browser, name: string, output: string, pages: readonly Shown[]) {
  const links = linksIn(output);
  expect(links, output).to.have.length(pages.length);
  for (const [i, link] of links.entries()) {
    await visit(browser, link, async (page) => {
      await expectShown(page, pages[i] ?? []);
      await picture(page, `hardhat-${name}-${i + 1}`);
    });
  }
}

/** Clicks every entry of the menu, and checks that its page loads without an error. */
export async function expectMenu(page: Page): Promise<void> {
  const entries = page.locator("#menu li a");
  // The private entry appears last, when the server has listed its views.
  await entries.getByText("Inventory").waitFor();
  const titles = await entries.allInnerTexts();
  expect(titles).to.include.members(["Overview", "Validators", "Epochs", "Shards", "Revocation"]);
  for (const [i, title] of titles.entries()) {
    await entries.nth(i).click();
    await page.locator("main h1", { hasText: title }).waitFor();
    await expectShown(page, []);
    await picture(page, `hardhat-menu-${title.toLowerCase()}`);
  }
}
