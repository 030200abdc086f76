/** The description of the API: generated from the definitions by which the server checks requests. */
import { readdirSync } from "node:fs";

import { expect } from "chai";

import type { RunningExplorerServer } from "../../src/explorer/server.js";
import type { ApiDescription, ApiRoute } from "../../src/explorer/views/api/view.js";
import { VIEWS } from "../../src/explorer/views/index.js";
import { releasedRoutes } from "../docs/released-routes.js";
import { accountOf } from "./large-chain.js";
import { type OpenStage, StagedMesh, openStage } from "./staged.js";

const T = 1_700_000_000;

/** Names a key that is not in custody. */
const NO_KEY: Readonly<Record<string, string>> = { customer: `0x${"9".repeat(64)}`, key: `0x${"9".repeat(32)}` };

describe("the description of the explorer's API", () => {
  let stage: OpenStage;
  let server: RunningExplorerServer;
  let api: ApiDescription;
  let routes: readonly ApiRoute[];

  before(async () => {
    const mesh = new StagedMesh()
      .found(T)
      .handOver(T + 10)
      .registerFleets(T + 22, 3, 400);
    stage = await openStage(mesh.revoke(T + 30, [3, 4, 17]).heads(T + 50, T + 80));
    server = await stage.serve("");
    api = (await (await fetch(`${server.url}/api/routes`)).json()) as ApiDescription;
    routes = api.groups.flatMap(({ routes: some }) => some);
  });
  after(async () => {
    await server?.close();
    stage?.close();
  });

  it("has a view for each folder", () => {
    const folders = readdirSync("src/explorer/views").filter((name) => !name.includes("."));
    expect(VIEWS.map(({ manifest }) => manifest.name)).to.have.members(folders);
  });

  it("keeps the explorer's API paths of the last release", () => {
    expect(releasedRoutes("explorer")).to.have.length.above(70);
    // This server has no registrar, and so no private view.
    const unserved = VIEWS.filter(({ manifest }) => manifest.isPrivate).flatMap((view) => view.routes);
    const paths = new Set([...routes, ...unserved].map(({ path }) => path));
    expect(releasedRoutes("explorer").filter((path) => !paths.has(path))).to.deep.equal([]);
  });

  const asksNode = ({ errors }: ApiRoute): boolean => errors.some(({ status }) => status === 503);

  async function request(path: string): Promise<{ status: number; code?: string; name?: string; items?: unknown[] }> {
    const response = await fetch(`${server.url}/api${path}`);
    const body = (await response.json()) as { error?: { code: string; details: { name?: string } }; items?: unknown[] };
    const { code, details } = body.error ?? {};
    return {
      status: response.status,
      ...(code === undefined ? {} : { code }),
      ...(details?.name === undefined ? {} : { name: details.name }),
      ...(body.items === undefined ? {} : { items: body.items }),
    };
  }

  it("describes every public route of the explorer's API", () => {
    const known = stage.views
      .filter(({ manifest }) => !manifest.isPrivate)
      .flatMap((view) => view.routes.map(({ path }) => path));
    expect(routes.map(({ path }) => path)).to.include.members([...known, "/status", "/live", "/labels", "/search"]);
    for (const { path, about } of routes) expect(about.length, path).to.be.above(10);
  });

  it("gives API examples that work on the current mesh", async () => {
    let answered = 0;
    for (const route of routes) {
      const { path, example, method, isList } = route;
      if (example === undefined || asksNode(route) || method === "POST" || path === "/live") continue;
      const { status, items } = await request(example);
      // Staged heads have no signature, from which a proof could be made.
      if (path !== "/revocation/proofs/:index") expect(status, example).to.equal(200);
      if (isList) expect(items?.length, example).to.be.within(0, 2);
      answered++;
    }
    expect(answered).to.be.above(35);
    expect(routes.find(({ path }) => path === "/devices/:index")?.example).to.equal("/devices/1024");
    expect(routes.find(({ path }) => path === "/validators/:account")?.example).to.equal(`/validators/${accountOf(7)}`);
    expect(routes.find(({ path }) => path === "/shards/:fleet/:subject")).not.to.have.property("example");
  });

  it("refuses an invalid value of each documented API parameter, naming the parameter", async () => {
    let refused = 0;
    for (const route of routes) {
      const { path, parameters, isList, example = "" } = route;
      if (asksNode(route)) continue;
      for (const { name, isInPath, wanted } of [...parameters, ...(isList ? api.lists : [])]) {
        const isText = wanted.startsWith("at most 300");
        const invalid = isText ? "x".repeat(301) : "a%20b";
        const [base = "", query = ""] = example.split("?");
        const filled = isInPath
          ? path.replace(`:${name}`, invalid).replaceAll(/:(\w+)/g, (_, other: string) => NO_KEY[other] ?? "1")
          : base;
        if (filled === "") continue;
        const given = new URLSearchParams(query);
        given.delete(name);
        const url = `${filled}?${given.toString()}${isInPath ? "" : `&${name}=${invalid}`}`;
        expect(await request(url), url).to.include({ status: 400, code: "bad-parameter", name });
        refused++;
      }
    }
    expect(refused).to.be.above(150);
    expect(await request(api.refused)).to.include({ status: 400, name: "limit" });
  });

  it("accepts a contract's name in Solidity, as pages show it, wherever it accepts the short key", async () => {
    const read = async (path: string): Promise<unknown> => (await fetch(`${server.url}/api${path}`)).json();
    for (const path of ["/contracts/", "/events?contract="]) {
      const expected = await read(`${path}fleets`);
      expect(JSON.stringify(expected)).to.contain("FleetRegist").and.not.contain("bad-parameter");
      for (const name of ["FleetRegistry", "fleetregistry"]) expect(await read(path + name)).to.deep.equal(expected);
    }
  });

  it("documents which routes return 404 for an object that does not exist", async () => {
    const absent: Readonly<Record<string, string>> = {
      account: accountOf(99),
      address: accountOf(99),
      name: "directory",
      ...NO_KEY,
    };
    for (const route of routes) {
      const { path, errors, method } = route;
      if (!path.includes(":") || method === "POST" || asksNode(route)) continue;
      const filled = path.replaceAll(/:(\w+)/g, (_, name: string) => {
        if (name === "hash" || path === "/shards/ids/:id") return `0x${"9".repeat(64)}`;
        return absent[name] ?? "999999999";
      });
      const { status, code } = await request(filled);
      const isMissing = errors.some((error) => error.code === "not-found");
      // Beyond the list, the index is refused before the list is read.
      if (path !== "/revocation/proofs/:index")
        expect([status, code], filled).to.deep.equal(isMissing ? [404, "not-found"] : [200, undefined]);
    }
  });
});
