/** A large mesh in the index. No page reads a whole table, which the query plans show; the time is not measured. */
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import type { Database } from "../../src/explorer/database.js";
import type { Value } from "../../src/base/runtime/sqlite.js";
import { Query } from "../../src/explorer/query.js";
import type { ViewContext, ViewServer } from "../../src/explorer/view.js";
import type { ApiDescription } from "../../src/explorer/views/api/view.js";
import { DESK, drawn, openPage, settled, skipWithoutBrowser, startBrowser, until } from "./browser.js";
import { REGISTRAR, accountOf, largeChain } from "./large-chain.js";
import { type OpenStage, openStage } from "./staged.js";

const PAGES = fileURLToPath(new URL("../../dist/pages", import.meta.url));
const SIZES = { blocks: 10_000, validators: 10_000, devices: 1_000_000, epochs: 365 };
/** Number of rows through which a reader scrolls. */
const SCROLLED = 350;

/** Sums over the whole mesh in overviews. Each reads only an index, with one entry for a word, batch or validator. */
const SUMS = /^SELECT (count|sum|state, count|day, purpose)\b/;

describe("explorer at scale", () => {
  let stage: OpenStage;
  let database: Database;
  let views: readonly ViewServer[];
  let context: ViewContext;
  const asked: { sql: string; values: Value[]; rows: number }[] = [];

  before(async () => {
    stage = await openStage({
      chain: largeChain(SIZES),
      height: SIZES.blocks,
      time: 1_700_000_000 + 12 * SIZES.blocks,
    });
    ({ database, views } = stage);
    context = { ...stage.context, database: recording(database) };
  });

  after(() => stage?.close());

  /** The database, which records its queries. */
  function recording(of: Database): Database {
    return new Proxy(of, {
      get(target, name) {
        if (name !== "all" && name !== "get") return Reflect.get(target, name) as unknown;
        return (sql: string, ...values: Value[]) => {
          const answer = target[name](sql, ...values);
          asked.push({ sql, values, rows: Array.isArray(answer) ? answer.length : 1 });
          return answer;
        };
      },
    });
  }

  async function answer(view: string, path: string, values: Record<string, string> = {}): Promise<unknown> {
    const route = views.find(({ manifest }) => manifest.name === view)?.routes.find((one) => one.path === path);
    if (route === undefined) throw new Error(`${view} has no ${path}`);
    return route.answer(context, new Query(route, values));
  }

  it("contains all objects", async () => {
    const counts = database.get<{ blocks: number }>("SELECT count(*) AS blocks FROM blocks");
    expect(counts?.blocks).to.equal(SIZES.blocks);
    expect(await answer("validators", "/validator-counts")).to.include({
      all: SIZES.validators,
      active: SIZES.validators,
    });
    const totals = (await answer("fleets", "/fleet-totals")) as { devices: number };
    expect(totals.devices).to.be.at.least(SIZES.devices);
    expect(await answer("fleets", "/devices/:index", { index: "999999" })).to.have.property("index", 999_999);
    const slashed = await answer("validators", "/validators/:account", { account: accountOf(0) });
    expect(slashed).to.have.property("stake", (9n * 10n ** 17n).toString());
  });

  it("returns lists in pages, with the same cost for the last page as for the first", async () => {
    type Listed = { items: unknown[]; next?: number };
    for (const [view, path, values] of [
      ["blocks", "/blocks", {}],
      ["blocks", "/blocks", { cursor: "6000" }],
      ["blocks", "/blocks", { show: "mesh", cursor: "6000" }],
      ["blocks", "/blocks", { show: "used", cursor: "6000" }],
      ["transactions", "/transactions", {}],
      ["transactions", "/transactions", { show: "notable" }],
      ["events", "/events", { show: "notable" }],
      ["events", "/events", {}],
      ["events", "/events", { name: "Revoked" }],
      ["events", "/events", { contract: "fleets", cursor: "900000000" }],
      ["events", "/events", { from: "1700060000", to: "1700120000", order: "asc" }],
      ["transactions", "/transactions", { sort: "gas" }],
      ["validators", "/validators", { sort: "quality" }],
      ["validators", "/validators", { sort: "reputation", order: "asc" }],
      ["validators", "/validators", { sort: "seen" }],
      ["validators", "/validators", { sort: "stake", cursor: "104857601" }],
      ["validators", "/validators", { state: "office" }],
      ["revocation", "/revocation/changes", { sort: "devices" }],
      ["revocation", "/revocation/heads", {}],
      ["fleets", "/fleets", { sort: "devices" }],
      ["fleets", "/grants", { sort: "left" }],
      ["draws", "/epochs", {}],
      ["ceremonies", "/ceremonies", { sort: "duration", limit: "1" }],
      ["ceremonies", "/ceremonies", { sort: "failures", order: "asc", limit: "1" }],
      ["service", "/rounds", {}],
      ["validators", "/validators", { sort: "stake" }],
      ["validators", "/validators", {}],
      ["validators", "/validators", { state: "active", cursor: "100000000" }],
      ["fleets", "/fleets", {}],
      ["fleets", "/grants", {}],
      ["fleets", "/fleets", { account: REGISTRAR }],
      ["fleets", "/fleets", { grant: "1" }],
      ["fleets", "/fleets/:fleet/batches", { fleet: "3", limit: "1" }],
      ["ceremonies", "/ceremonies/:ceremony/events", { ceremony: "200", limit: "1" }],
      ["revocation", "/revocation/changes", {}],
      ["shards", "/shards", {}],
      ["shards", "/shards/ids/:id", { id: "ab".repeat(32), cursor: "9000000000" }],
      ["addresses", "/addresses/:address/history", { address: REGISTRAR }],
    ] as const) {
      asked.length = 0;
      const { items, next } = (await answer(view, path, values)) as Listed;
      expect(items.length, path).to.be.within(1, 50);
      const isShort = /^\/(grants|fleets)/.test(path) || "state" in values;
      if (!isShort) expect(next, path).to.be.a("number");
      // A list with a filter reads 200 rows at once.
      const most = "show" in values && values.show === "notable" ? 200 : 51;
      // Rounds are reconstructed from the events of their epoch.
      if (path !== "/rounds") expect(Math.max(...asked.map(({ rows }) => rows)), path).to.be.at.most(most);
      expectIndexed(path);
    }
  });

  /** Maximum number of rows that a request reads, and of characters that it returns. */
  const [ROWS, CHARACTERS] = [20_000, 400_000];

  it("bounds the work and the answer of every path, also of searches without a result", async () => {
    const api = (await answer("api", "/routes")) as ApiDescription;
    let answered = 0;
    for (const { path, example, errors, isList, parameters, method } of api.groups.flatMap(({ routes }) => routes)) {
      const view = views.find(({ routes }) => routes.some((route) => route.path === path));
      const asksNode = errors.some(({ status }) => status === 503);
      // The generated heads have no valid root for a proof.
      const isProof = path === "/revocation/proofs/:index";
      if (view === undefined || example === undefined || asksNode || isProof || method === "POST") continue;
      // Private views do not read the index.
      if (view.manifest.isPrivate) continue;
      const given = new URL(example, "http://explorer");
      const values = Object.fromEntries(given.searchParams);
      for (const [i, part] of path.split("/").entries()) {
        if (part.startsWith(":")) values[part.slice(1)] = given.pathname.split("/")[i] ?? "";
      }
      const filters = parameters.some(({ name }) => name === "account") ? [{ account: accountOf(77) }] : [];
      for (const more of isList ? [{ limit: "200" }, { q: "no entry has this" }, ...filters] : [{}]) {
        asked.length = 0;
        const found = await answer(view.manifest.name, path, { ...values, ...more });
        const rows = asked.reduce((sum, query) => sum + query.rows, 0);
        const message = `${path} ${JSON.stringify(more)}`;
        expect(rows, message).to.be.at.most(ROWS);
        expect(JSON.stringify(found).length, message).to.be.at.most(CHARACTERS);
        answered++;
      }
    }
    expect(answered).to.be.above(60);
  });

  it("finds each object with an index", async () => {
    const hash = database.get<{ hash: string }>("SELECT hash FROM transactions ORDER BY id DESC LIMIT 1")?.hash ?? "";
    for (const [view, path, values] of [
      ["overview", "/overview", {}],
      ["overview", "/health", {}],
      ["events", "/events", { account: REGISTRAR }],
      ["gas", "/gas", {}],
      ["trends", "/trends", { period: "month" }],
      ["trends", "/missed-duties", { period: "month" }],
      ["revocation", "/revocation", {}],
      ["blocks", "/blocks/:id", { id: "7777" }],
      ["transactions", "/transactions/:hash", { hash }],
      ["validators", "/validators/:account", { account: accountOf(5_000) }],
      ["fleets", "/fleets/:fleet", { fleet: "3" }],
      ["draws", "/epochs/:epoch", { epoch: "200" }],
      ["draws", "/epoch-grid", {}],
      ["draws", "/epoch-grid", { until: "200", skip: "9000" }],
      ["draws", "/draws-of/:account", { account: accountOf(5_000) }],
      ["ceremonies", "/ceremonies/:ceremony", { ceremony: "200" }],
      ["service", "/service-of/:account", { account: accountOf(5_000) }],
      ["fleets", "/tenants/:account", { account: REGISTRAR }],
      ["fleets", "/devices/:index", { index: "654321" }],
      ["shards", "/shard-totals", {}],
      ["shards", "/shards/:fleet/:subject/:version", { fleet: "1", subject: "200", version: "1" }],
      ["shards", "/shards-of/device/:index", { index: "199" }],
      ["shards", "/shard-versions/:fleet/:subject", { fleet: "1", subject: "200" }],
      ["shards", "/shard-changes/:fleet/:subject", { fleet: "1", subject: "200" }],
      ["shards", "/shard-limits/:fleet", { fleet: "1" }],
      ["shards", "/shard-offers/:fleet", { fleet: "1" }],
      ["addresses", "/addresses/:address", { address: accountOf(1) }],
      ["contracts", "/contracts", {}],
    ] as const) {
      asked.length = 0;
      await answer(view, path, values);
      expectIndexed(path);
    }
    asked.length = 0;
    for (const view of views)
      for (const text of [
        "654321",
        hash,
        accountOf(7),
        `0x${"ab".repeat(32)}`,
        "v77.example:8443",
        "0x0000000000000000000000000000000000",
      ])
        view.search?.(context, text);
    expectIndexed("search");
  });

  it("keeps few rows in the page while a reader scrolls through long lists", async function () {
    skipWithoutBrowser(this);
    const server = await stage.serve(PAGES);
    const browser = await startBrowser();
    try {
      const { page, complaints } = await openPage(await browser.newContext({ viewport: DESK }), server.url);
      const rows = "document.querySelector('.long')";
      for (const path of ["/validators?sort=stake", "/epochs"]) {
        await page.goto(`${server.url}${path}`);
        await settled(page);
        for (let loaded = 50; loaded < SCROLLED; loaded += 50) {
          await until(
            page,
            `(${rows}.scrollTop = 1e9, [...${rows}.querySelectorAll('.tr')].at(-1).ariaRowIndex > ${loaded + 1})`,
          );
        }
        await drawn(page);
        expect(await page.locator(".long .tr").count(), path).to.be.within(10, 60);
      }
      expect(complaints).to.deep.equal([]);
    } finally {
      await browser.close();
      await server.close();
    }
  });

  /** Expects that no recorded query reads a whole table, or sorts its result. */
  function expectIndexed(what: string): void {
    for (const { sql, values } of asked) {
      const plan = database.plan(sql, ...values).join("; ");
      const message = `${what}: ${sql} -> ${plan}`;
      if (SUMS.test(sql.trim())) expect(plan, message).to.match(/INDEX|SEARCH|SCAN (fleets|grants)/);
      else expect(plan, message).not.to.match(/\bSCAN (?!c\b|\(subquery)(?!.*(INDEX|PRIMARY KEY))/);
    }
  }
});
