/** Filters, orders and downloads of all lists. */
import { expect } from "chai";

import { cellsOf, contains } from "../../src/explorer/cells.js";
import { csvCell } from "../../src/explorer/download.js";
import type { Page } from "../../src/explorer/lines.js";
import { forgetAbove } from "../../src/explorer/schema.js";
import type { RunningExplorerServer } from "../../src/explorer/server.js";
import { REGISTRAR, accountOf } from "./large-chain.js";
import { type OpenStage, StagedMesh, openStage } from "./staged.js";

const T = 1_700_000_000;

describe("the explorer's lists", () => {
  let stage: OpenStage;
  let server: RunningExplorerServer;

  before(async () => {
    const mesh = new StagedMesh();
    mesh
      .found(T)
      .handOver(T + 10)
      .certify(T + 21)
      .registerFleets(T + 22, 3, 400)
      .revoke(T + 30, [3, 4, 17]);
    mesh
      .revoke(T + 40, [600], 4)
      .heads(T + 50, T + 400)
      .draw(T + 410);
    mesh.handOver(T + 420, mesh.members.slice(0, 4));
    mesh
      .measure(T + 440, 1, [0, 9, 0, 0, 15, 0, 0])
      .credit(T + 441, accountOf(6), 3)
      .appendBatch(T + 442, 2, 100);
    mesh.at(T + 500, {
      from: accountOf(5),
      contract: "registry",
      method: "update",
      events: [["registry", "ValidatorUpdated", { account: accountOf(5), endpoint: '=HYPERLINK("http://x","y")' }]],
    });
    stage = await openStage(mesh);
    server = await stage.serve("");
  });
  after(async () => {
    await server?.close();
    stage?.close();
  });

  const list = <T = Record<string, unknown>>(
    path: string,
    values: Record<string, string> = {},
    of: OpenStage = stage,
  ): Promise<Page<T>> => of.answer(path, values);

  /** Returns the numbers on all pages, two items at a time. */
  async function all(path: string, name: string, values: Record<string, string>): Promise<unknown[]> {
    const found: unknown[] = [];
    let cursor: number | undefined;
    do {
      const page: Page<Record<string, unknown>> = await list(path, {
        ...values,
        limit: "2",
        ...(cursor === undefined ? {} : { cursor: String(cursor) }),
      });
      found.push(...page.items.map((item) => item[name]));
      cursor = page.next;
    } while (cursor !== undefined);
    return found;
  }

  it("finds transactions by the outcome with which they are marked", async () => {
    const call = { from: accountOf(1), contract: "rotation", method: "freeze" } as const;
    const own = await openStage(new StagedMesh().at(T, call).at(T + 1, { ...call, failed: true }));
    try {
      for (const path of ["/transactions", "/addresses/:address/history"]) {
        const found = async (q: string): Promise<unknown[]> =>
          (await list(path, { q, address: accountOf(1) }, own)).items.map((item) => item["transaction"] ?? item);
        for (const [q, block] of [
          ["Failed", 2],
          ["succeeded", 1],
        ] as const) {
          const [one, ...others] = await found(q);
          expect(one, `${path} ${q}`).to.include({ block });
          expect(others).to.deep.equal([]);
        }
      }
    } finally {
      own.close();
    }
  });

  it("filters revocations by device, fleet or account", async () => {
    const counts = async (values: Record<string, string>): Promise<unknown[]> =>
      (await list("/revocation/changes", values)).items.map(({ count }) => count);
    expect(await counts({})).to.deep.equal([1, 3]);
    expect(await counts({ q: "17" })).to.deep.equal([3]);
    expect(await counts({ q: "device 600" })).to.deep.equal([1]);
    expect(await counts({ q: "5" })).to.deep.equal([]);
    expect(await counts({ fleet: "2" })).to.deep.equal([1]);
    expect(await counts({ account: REGISTRAR })).to.deep.equal([1, 3]);
    expect(await counts({ account: accountOf(1) })).to.deep.equal([]);
  });

  it("lists the items that belong to one tenant, grant, fleet or ceremony", async () => {
    expect(await all("/fleets", "fleetId", { account: REGISTRAR, sort: "devices" })).to.deep.equal([2, 3, 1]);
    expect(await all("/fleets", "fleetId", { account: accountOf(1) })).to.deep.equal([]);
    expect(await all("/fleets", "fleetId", { grant: "1" })).to.deep.equal([3, 2, 1]);
    expect(await all("/fleets", "fleetId", { grant: "2" })).to.deep.equal([]);
    expect(await all("/fleets/:fleet/batches", "count", { fleet: "2" })).to.deep.equal([100, 400]);
    expect(await all("/fleets/:fleet/batches", "batch", { fleet: "2", q: "600" })).to.deep.equal([0]);
    const steps = await all("/ceremonies/:ceremony/events", "name", { ceremony: "2", account: accountOf(3) });
    expect(steps).to.include.ordered.members(["Invited", "Accepted", "Seated", "Dealt", "Acknowledged"]);
  });

  it("finds a large number with or without thousands separators", async () => {
    for (const q of ["register 1,000,000 devices", "register 1000000 devices"]) {
      expect(await all("/events", "name", { q }), q).to.deep.equal(["GrantGiven"]);
    }
  });

  it("counts the revoked and held devices of a fleet", async () => {
    const fleet = (id: string): Promise<Record<string, unknown>> => stage.answer("/fleets/:fleet", { fleet: id });
    expect(await fleet("1")).to.include({ devices: 400, revoked: 3, held: 0 });
    expect(await fleet("2")).to.include({ devices: 500, revoked: 1, held: 0 });
    expect(await fleet("3")).to.include({ devices: 400, revoked: 0, held: 0 });
  });

  it("shows a revocation with all its devices, its sender and its reason", async () => {
    const [newest, older] = (await list<{ id: number }>("/revocation/changes")).items;
    const change = await list("/revocation/changes/:id", { id: String(older?.id) });
    expect(change).to.deep.include({ kind: "revoked", count: 3, reason: "key compromise", by: REGISTRAR });
    const devices = async (id: number | undefined, values: Record<string, string> = {}): Promise<unknown[]> =>
      (await list("/revocation/changes/:id/devices", { id: String(id), ...values })).items.map(({ word, count }) => [
        word,
        count,
      ]);
    const mesh = new StagedMesh().found(T).registerFleets(T + 1, 1, 4_096);
    const large = await openStage(mesh.revokeAll(T + 9, 0, 4_000));
    const [all] = (await list<{ id: number; devices: unknown[] }>("/revocation/changes", {}, large)).items;
    expect(all?.devices.at(-1)).to.equal(" and 928 more");
    const words = await list<{ count: number }>("/revocation/changes/:id/devices", { id: String(all?.id) }, large);
    expect(words.items.reduce((sum, { count }) => sum + count, 0)).to.equal(4_000);
    large.close();
    expect(await devices(older?.id)).to.deep.equal([[0, 3]]);
    expect(await devices(older?.id, { q: "17" })).to.deep.equal([[0, 3]]);
    expect(await devices(newest?.id, { q: "17" })).to.deep.equal([]);
    expect(await devices(newest?.id, { fleet: "2" })).to.deep.equal([[2, 1]]);
  });

  it("filters lists by displayed text, account or fleet", async () => {
    const names = async (values: Record<string, string>): Promise<unknown[]> =>
      (await list("/events", values)).items.map(({ name }) => name);
    expect(await names({ q: "revoked key compromise" })).to.deep.equal(["Revoked"]);
    expect(await names({ fleet: "2" })).to.deep.equal(["BatchAppended", "BatchAppended", "FleetRegistered"]);
    const own = await names({ account: accountOf(5) });
    expect(own).to.include.members(["ValidatorUpdated", "ValidatorAdmitted", "Accepted"]);
    expect(await names({ account: accountOf(5), name: "Accepted" })).to.deep.equal(["Accepted"]);
    expect((await list("/epochs", { account: accountOf(6) })).items.map(({ epoch }) => epoch)).to.deep.equal([1]);
    expect((await list("/ceremonies", { account: accountOf(1) })).items).to.have.length(2);
  });

  it("limits a list to a time range, in either order and across pages", async () => {
    const range = { from: String(T + 100), to: "2023-11-14T22:16:40Z" };
    const numbers = await all("/revocation/heads", "issued", range);
    expect(numbers).to.deep.equal([
      T + 190,
      T + 180,
      T + 170,
      T + 160,
      T + 150,
      T + 140,
      T + 130,
      T + 120,
      T + 110,
      T + 100,
    ]);
    expect(await all("/revocation/heads", "issued", { ...range, order: "asc" })).to.deep.equal(numbers.toReversed());
    expect(await all("/fleets", "fleetId", { from: String(T + 24), to: String(T + 25) })).to.deep.equal([2]);
  });

  it("sorts a list by a column without gaps or repeats across pages", async () => {
    const accounts = await all("/validators", "account", { sort: "account" });
    expect(accounts).to.deep.equal([7, 6, 5, 4, 3, 2, 1].map(accountOf));
    expect(await all("/validators", "account", { sort: "stake", order: "asc", q: "v3.example" })).to.deep.equal([
      accountOf(3),
    ]);
    // Equal values are ordered by their position.
    expect(await all("/validators", "account", { sort: "stake" })).to.deep.equal(accounts);
    expect(await all("/validators", "account", { sort: "quality" })).to.deep.equal(
      [5, 2, 7, 6, 4, 3, 1].map(accountOf),
    );
    expect(await all("/validators", "account", { sort: "reputation", order: "asc" })).to.deep.equal(
      [6, 1, 2, 3, 4, 5, 7].map(accountOf),
    );
    const { items } = await list("/validators", { sort: "quality" });
    expect(items.map(({ isRated }) => isRated)).to.deep.equal([true, true, false, true, false, false, false]);
    // The last of them sent a transaction of its own at T + 500.
    expect((await all("/validators", "account", { sort: "seen" }))[0]).to.equal(accountOf(5));
    expect(await all("/revocation/changes", "count", { sort: "devices" })).to.deep.equal([3, 1]);
    expect(await all("/fleets", "fleetId", { sort: "devices" })).to.deep.equal([2, 3, 1]);
    expect(await all("/grants", "left", { sort: "left" })).to.deep.equal([1_000_000 - 3 * 400 - 100]);
    const own = { account: accountOf(5) };
    expect(await all("/transactions", "id", { sort: "gas", ...own })).to.have.members(
      await all("/transactions", "id", own),
    );
  });

  it("sorts ceremonies, including a running one, by duration, attempts or failures", async () => {
    const mesh = new StagedMesh().found(T).handOver(T + 10);
    const { height } = mesh;
    const { ceremony } = mesh.startCeremony(T + 100, mesh.members);
    for (const seat of [1, 2, 3]) mesh.accept(T + 102, accountOf(seat), ceremony, 1);
    mesh.failAccept(T + 110, ceremony, 1);
    const other = await openStage(mesh);
    const by = async (values: Record<string, string>): Promise<unknown[]> =>
      (await list("/ceremonies", values, other)).items.map((one) => one["ceremony"]);
    expect(await by({})).to.deep.equal(["2", "1"]);
    expect(await by({ sort: "duration" })).to.deep.equal(["1", "2"]);
    expect(await by({ sort: "attempts" })).to.deep.equal(["2", "1"]);
    expect(await by({ sort: "failures", order: "asc" })).to.deep.equal(["1", "2"]);
    expect((await list("/ceremonies", { sort: "failures" }, other)).items[0]).to.include({ failures: 4, attempts: 2 });
    forgetAbove(other.database, height);
    for (const view of other.views) view.forgetAbove?.(other.database, height);
    expect(await by({ sort: "seats" })).to.deep.equal(["1"]);
    other.close();
  });

  it("restores earlier ratings and totals after a chain reorganisation", async () => {
    const mesh = new StagedMesh().found(T).registerFleets(T + 2, 1, 256);
    const { height } = mesh;
    mesh.measure(T + 9, 1, [7]).appendBatch(T + 10, 1, 256);
    const other = await openStage(mesh);
    const now = async (): Promise<unknown[]> => [
      (await list("/validators", { sort: "quality", limit: "1" }, other)).items[0]?.["quality"],
      (await list("/fleets", {}, other)).items[0]?.["devices"],
      (await list("/grants", {}, other)).items[0]?.["left"],
    ];
    expect(await now()).to.deep.equal([7, 512, 999_488]);
    for (const view of other.views) view.forgetAbove?.(other.database, height);
    expect(await now()).to.deep.equal([0, 256, 999_744]);
    other.close();
  });

  it("refuses an unsupported filter or sort order", async () => {
    for (const [path, values] of [
      ["/blocks", { account: accountOf(1) }],
      ["/validators", { sort: "operator; DROP TABLE blocks" }],
      ["/events", { from: "yesterday" }],
      ["/events", { order: "random" }],
    ] as const) {
      const error = await list(path, values).catch((raised: unknown) => raised);
      expect(error, path).to.have.property("code", "bad-parameter");
    }
  });

  it("downloads a whole filtered list as CSV or JSON", async () => {
    const get = (path: string): Promise<Response> => fetch(`${server.url}/api${path}`);
    const csv = await get("/validators?format=csv&limit=2&sort=account&order=asc");
    expect(csv.headers.get("content-disposition")).to.equal('attachment; filename="validators.csv"');
    const [head = "", ...rows] = (await csv.text()).trimEnd().split("\r\n");
    expect(head).to.match(/^account,state,operator,stake,endpoint,scope,seat/);
    expect(rows).to.have.length(7);
    expect(rows[4]).to.contain(`"'=HYPERLINK(""http://x"",""y"")"`);
    const json = (await (await get("/events?format=json&name=HeadPosted")).json()) as unknown[];
    expect(json).to.have.length(36);
    expect((await get("/gas?format=csv")).status).to.equal(400);
    expect((await get("/events?format=csv&from=never")).status).to.equal(400);
    expect(await (await get("/shards?format=json")).json()).to.deep.equal([]);
  });

  it("escapes spreadsheet formulas in CSV cells", () => {
    for (const text of ["=1+1", "+cmd|' /C calc'!A0", "-1+1", "@SUM(A1)", "\t=1", " =1", "\uff1d1", "'=1", '"=1'])
      expect(csvCell(text).replace(/^"/, ""), text).to.match(/^'/);
    expect(["-5", "12.5", "0xab", "a=b", 'a"b', "a,b"].map(csvCell)).to.deep.equal([
      "-5",
      "12.5",
      "0xab",
      "a=b",
      '"a""b"',
      '"a,b"',
    ]);
  });

  it("matches a searched number only as a whole", () => {
    const cells = cellsOf({ id: 17, words: ["device ", { kind: "device", value: "4" }], hash: "0x17f4", time: 4 });
    expect(cells.get("words")).to.equal("device 4");
    expect(["4", "17", "device 4", "17f"].map((text) => contains(cells, text))).to.deep.equal([true, true, true, true]);
    expect(["7", "1"].map((text) => contains(cells, text))).to.deep.equal([false, false]);
  });
});
