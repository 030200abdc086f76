import { subscribe, unsubscribe } from "node:diagnostics_channel";

import { expect } from "chai";

import type { HttpListener } from "../../../src/base/net/http-listener.js";
import { LinkClient, serveLink } from "../../../src/chain/node/link.js";
import { consentToIdling, readerStatus } from "../../../src/chain/operation.js";
import { rosterDigest } from "../../../src/chain/roster.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { type Site, consortium } from "../sites.js";

describe("the link between a consortium's nodes", () => {
  const consents: number[] = [];
  let a: Site, b: Site, server: HttpListener, own: LinkClient, other: LinkClient;
  let isListed = true;

  before(async () => {
    const { sites, chain } = await consortium();
    const { roster } = chain;
    [a, b] = sites;
    const status = { height: 9, base: 1, time: 1, isCatchingUp: false, votesFrom: 1 };
    server = await serveLink(a.folder, {
      roster: () => (isListed ? roster : { ...roster, nodes: [a.node] }),
      report: async () => ({ ...status, roster: rosterDigest(roster), isIdle: true }),
      askComet: () => Promise.reject(new Error("no engine")),
      silences: async () => new Map(),
      onConsent: (seconds) => void consents.push(seconds),
    });
    [own, other] = [new LinkClient(a.folder), new LinkClient(b.folder)];
  });
  after(async () => {
    for (const one of [own, other, server]) await one.close();
    await removeScratchFolders();
  });

  it("keeps one connection for all reports", async () => {
    let connections = 0;
    const count = (): void => void connections++;
    subscribe("net.server.socket", count);
    for (let i = 0; i < 3; i++) expect((await other.reports([a.node]))[0]).to.include({ height: 9, isIdle: true });
    unsubscribe("net.server.socket", count);
    expect(connections).to.equal(1);
  });

  it("takes no kept connection for another node's, and serves no former node on one", async () => {
    expect(await other.reports([a.node])).to.have.length(1);
    expect(await other.reports([{ ...a.node, certificate: b.node.certificate }])).to.deep.equal([]);
    isListed = false;
    expect(await other.reports([a.node]).finally(() => (isListed = true))).to.deep.equal([]);
  });

  it("takes the consent to idling only from its own site", async () => {
    const answer = (link: LinkClient, params: unknown) =>
      link.ask(a.node, { method: "consent", params }).catch(() => "refused");
    for (const seconds of [600, 0]) await consentToIdling(a.folder, own, seconds);
    expect([await answer(other, 5), await answer(own, "yes")]).to.deep.equal(["refused", "refused"]);
    expect(consents).to.deep.equal([600, 0]);
  });
});

describe("the state of a reader that accepts no connection", () => {
  after(removeScratchFolders);

  it("is `connected` only while a voting node hears from it", async () => {
    const { sites, chain } = await consortium();
    const [a, b] = sites;
    const readers = (await consortium()).chain.roster.nodes.slice(0, 3).map((node, i) => ({ ...node, name: `r${i}` }));
    const roster = { ...chain.roster, readers };
    const unused = () => Promise.reject(new Error("no engine"));
    // The third reader has no connection. Only the second site runs.
    const server = await serveLink(b.folder, {
      roster: () => roster,
      report: unused,
      askComet: unused,
      silences: async () => new Map(readers.slice(0, 2).map(({ cometId }, i) => [cometId, 70 + i])),
      onConsent: () => undefined,
    });
    const states = await readerStatus(a.folder, roster).finally(() => server.close());
    expect(states.map(({ state }) => state)).to.deep.equal(["connected", "unreachable", "unreachable"]);
  });
});
