/** The mesh's contracts under their names in Solidity, in the search and on pages. */
import { readFileSync } from "node:fs";

import { expect } from "chai";

import type { Found } from "../../src/explorer/found.js";
import type { EventLine, Page } from "../../src/explorer/lines.js";
import type { RunningExplorerServer } from "../../src/explorer/server.js";
import { SOLIDITY_NAMES } from "../../src/explorer/solidity-names.js";
import type { ContractLine } from "../../src/explorer/views/contracts/view.js";
import { CONTRACT_NAMES, INTERFACES } from "../../src/ledger/contracts.js";
import { DESK, openPage, picture, settled, skipWithoutBrowser, startBrowser } from "./browser.js";
import { ADDRESSES } from "./large-chain.js";
import { type OpenStage, StagedMesh, openStage } from "./staged.js";

const T = 1_700_000_000;

describe("the names of the mesh's contracts", () => {
  let stage: OpenStage;
  let server: RunningExplorerServer;

  const search = async (text: string): Promise<Found[]> =>
    ((await (await fetch(`${server.url}/api/search?q=${text}`)).json()) as { items: Found[] }).items;

  before(async () => {
    stage = await openStage(new StagedMesh().found(T).handOver(T + 10));
    server = await stage.serve("dist/pages");
  });
  after(async () => {
    await server?.close();
    stage?.close();
  });

  it("are those of the compiled contracts", () => {
    for (const [key, abi] of Object.entries(INTERFACES)) {
      const name = SOLIDITY_NAMES[key as keyof typeof INTERFACES];
      const compiled = JSON.parse(readFileSync(`deploy/compiled/${name}.json`, "utf8"));
      expect(compiled.abi, name).to.have.length(abi.fragments.length);
    }
  });

  it("lead the search to the contract, in any case and by a part", async () => {
    for (const key of CONTRACT_NAMES) {
      const title = SOLIDITY_NAMES[key];
      for (const text of [title, title.toUpperCase(), title.slice(1, -1).toLowerCase(), key])
        expect(await search(text), text).to.deep.include({ kind: "Contract", title, path: `/contracts/${key}` });
    }
    const titles = async (text: string): Promise<string[]> => (await search(text)).map(({ title }) => title);
    expect(await titles("registry")).to.deep.equal(["ValidatorRegistry", "FleetRegistry"]);
    expect(await titles("revocation list")).to.deep.equal(["RevocationList"]);
    expect((await search(ADDRESSES.shards))[0]).to.include({ kind: "ShardMap" });
  });

  it("filter the list of events", async () => {
    const found = async (q: string) => (await stage.answer<Page<EventLine>>("/events", { q })).items;
    expect((await found("GroupKeys.OfficeTaken")).map(({ name }) => name)).to.deep.equal(["OfficeTaken"]);
    expect((await found("TrustAnchor")).map(({ contract }) => contract)).to.deep.equal(["anchor"]);
  });

  it("leave the short keys in the fields and parameters of the API", async () => {
    const contract = await stage.answer<ContractLine>("/contracts/:name", { name: "groupKeys" });
    expect(contract).to.include({ name: "groupKeys", title: "group keys", solidityName: "GroupKeys" });
    const { items } = await stage.answer<Page<EventLine>>("/events", { contract: "groupKeys" });
    expect([...new Set(items.map((event) => event.contract))]).to.deep.equal(["groupKeys"]);
  });

  it("appear on the pages of contracts, events, transactions and addresses", async function () {
    skipWithoutBrowser(this);
    const { items } = await stage.answer<Page<EventLine>>("/events", { name: "OfficeTaken" });
    const browser = await startBrowser();
    try {
      const { page } = await openPage(await browser.newContext({ viewport: DESK }), server.url);
      for (const [name, path, ...texts] of [
        ["contracts", "/contracts", "TrustAnchor", "ValidatorRegistry", "RevocationList", "ShardMap"],
        ["contract", "/contracts/shards", "Contract ShardMap"],
        ["address", `/addresses/${ADDRESSES.revocations}`, "Contract RevocationList"],
        ["transaction", `/tx/${items[0]?.hash}`, "(KeyCeremony)", "GroupKeys.OfficeTaken"],
        ["events", "/events?show=all", "GroupKeys.OfficeTaken"],
      ] as const) {
        await page.goto(server.url + path);
        await settled(page);
        await picture(page, `names-${name}`);
        for (const text of texts) expect(await page.locator("main").textContent(), path).to.contain(text);
      }
      expect(await page.locator('optgroup[label="ValidatorRegistry"]').count()).to.equal(1);
    } finally {
      await browser.close();
    }
  });
});
