/** A host and its guests in one process, over real connections. */
import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet } from "ethers";

import { parseEndpoint } from "../../src/base/net/endpoint.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { FakeClock } from "../../src/base/runtime/clock.js";
import { formatMeshFile, readMeshFile } from "../../src/base/runtime/mesh-file.js";
import { confirmGuests } from "../../src/commands/invitations/confirmation.js";
import { expectDistinct, expectInvitedHosts } from "../../src/commands/invitations/founding-checks.js";
import { CHAIN_PARAMETERS } from "../../src/committee/client/chains.js";
import { checkedChain, claimFolder, isInvited, storeChain, storeMesh } from "../../src/invitation/guest-folder.js";
import { GuestList } from "../../src/invitation/guest-list.js";
import { type Invitation, type Part, parseInvitation } from "../../src/invitation/invitation.js";
import { type Offer, fingerprintOfOffer, portsOfOffer } from "../../src/invitation/messages.js";
import { type Arrived, Reception } from "../../src/invitation/reception.js";
import { holdingPorts } from "../../src/invitation/held-ports.js";
import { initialiseReader } from "../../src/invitation/reader.js";
import { Visitor } from "../../src/invitation/visitor.js";
import { Waiting } from "../../src/invitation/waiting.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { TEST_MESH } from "../base/runtime/test-mesh-file.js";
import { type Site, consortium, site } from "../chain/sites.js";
import { codeOf, codeOfCall, errorOf } from "../errors.js";

const DAY = 86_400_000;
const PARTS: Part[] = [
  { kind: "founding", name: "north", host: "127.0.0.1" },
  { kind: "founding", name: "south", host: "127.0.0.1" },
  { kind: "registrar", name: "registrar", scope: "grp:devices", devices: 10 },
];

describe("the reception of invited guests", () => {
  let clock: FakeClock, host: Site, list: GuestList, reception: Reception, endpoint: string;
  let cleanups: (() => unknown)[];

  const invite = (again?: string[], parts = PARTS) =>
    list.invite(parts, { endpoint, certificate: host.node.certificate }, again);
  const invitationOf = async (name: string): Promise<Invitation> =>
    parseInvitation(await readFile(list.file(`${name}.txt`), "utf8"), name);

  async function start(): Promise<() => Promise<void>> {
    list = await GuestList.open(host.data, "founding", clock);
    await invite();
    reception = new Reception({ list, names: PARTS.map(({ name }) => name), clock });
    const [listener, own] = [await reception.listen(host.folder, parseEndpoint(endpoint)), list];
    let stopped: Promise<void> | undefined;
    const stop = () => (stopped ??= listener.close().then(() => own.close()));
    cleanups.push(stop);
    return stop;
  }
  let stop: () => Promise<void>;

  function visitorOf(invitation: Invitation, { folder }: Site, offer: Offer, ownClock = clock): Visitor {
    const visitor = new Visitor(invitation, folder, offer, ownClock);
    cleanups.push(() => visitor.close());
    return visitor;
  }

  /** Returns a machine with new keys that has the invitation `name`. */
  async function guest(name: string, ownClock = clock) {
    const [own, invitation] = [await site(name), await invitationOf(name)];
    const port = name === "registrar" ? {} : { port: own.folder.settings.rpcPort };
    const offer: Offer = { account: Wallet.createRandom().address, node: own.node, ...port };
    const open = (ports = portsOfOffer(offer)) =>
      new Promise<void>((opened, failed) => {
        const held = holdingPorts(ports.map(parseEndpoint), () => {
          opened();
          return new Promise<void>((free) => cleanups.push(() => (free(), held)));
        }).catch(failed);
      });
    return { own, invitation, offer, open, visitor: visitorOf(invitation, own, offer, ownClock) };
  }

  /** A guest learns the others' ports in one visit, and reports on them in the next. */
  async function visitThrice(guests: readonly { visitor: Visitor }[]): Promise<void> {
    for (let round = 0; round < 3; round++) for (const { visitor } of guests) await visitor.ask("none");
  }

  async function gathered() {
    const guests = [await guest("north"), await guest("south"), await guest("registrar")] as const;
    for (const { open } of guests) await open();
    await visitThrice(guests);
    expect(await reception.obstacles()).to.deep.equal([]);
    return guests;
  }

  beforeEach(async () => {
    [clock, cleanups, host] = [new FakeClock(Date.now()), [], await site("founder")];
    endpoint = `127.0.0.1:${(await freePorts(1))[0]}`;
    stop = await start();
  });
  afterEach(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  });
  after(removeScratchFolders);

  it("names the absent guests, a closed port and a wrong clock", async () => {
    expect(await reception.obstacles()).to.deep.equal(["for north, south, registrar to join"]);
    const slow = new FakeClock(clock.now() - 31_000);
    const guests = [await guest("north"), await guest("south", slow), await guest("registrar")] as const;
    const [closed = "", ...others] = portsOfOffer(guests[0].offer).toReversed();
    await guests[0].open(others);
    await guests[1].open();
    await visitThrice(guests);
    expect(await reception.obstacles()).to.deep.equal([
      `the host of the invitations cannot connect to ${closed}`,
      "the clock of south is 31 s behind the host's",
      `south cannot connect to ${closed}`,
      `registrar cannot connect to ${closed}`,
    ]);
    await guests[0].open([closed]);
    slow.set(clock.now() + 30_000);
    await visitThrice(guests);
    expect(await reception.obstacles()).to.deep.equal([]);
    clock.set(clock.now() + 60_000);
    expect(await reception.obstacles()).to.deep.equal(["for north, south, registrar to join"]);
  });

  it("waits until each guest has tried the ports of the last one", async () => {
    const guests = [await guest("north"), await guest("south"), await guest("registrar")];
    for (const { open, visitor } of guests) await open().then(() => visitor.ask("none"));
    expect(await reception.obstacles()).to.deep.equal(["for the check of the ports"]);
  });

  it("gives an invitation only to its first user, also after a restart and with a copy of that user's offer", async () => {
    const users = [await guest("north"), await guest("north")] as const;
    const codes = await Promise.all(users.map(({ visitor }) => codeOf(visitor.ask("none"))));
    expect(codes.toSorted()).to.deep.equal(["done", "invitation-used"]);
    const [first, second] = codes[0] === "done" ? users : ([users[1], users[0]] as const);
    await stop();
    await start();
    expect(await codeOf(visitorOf(second.invitation, second.own, second.offer).ask("none"))).to.equal(
      "invitation-used",
    );
    expect(await codeOf(visitorOf(second.invitation, second.own, first.offer).ask("none"))).to.equal("invitation-used");
    expect(reception.guests[0]?.offer).to.deep.equal(first.offer);
  });

  it("gives a thief of an invitation no place and no file without its confirmed fingerprint", async () => {
    const [thief, ...others] = await gathered();
    const rightful = await guest("north");
    reception.files.chain = "the chain";
    const given = [rightful, ...others].map(({ offer }) => fingerprintOfOffer(offer));
    const [guests, parameters] = [await reception.fixOffers(), CHAIN_PARAMETERS.consortium];
    const refusal = await errorOf(confirmGuests(guests, parameters, given, { write() {}, ask: async () => "y" }));
    expect([refusal.code, refusal.details]).to.deep.equal([
      "not-confirmed",
      { fingerprints: { north: fingerprintOfOffer(thief.offer) }, unmatched: [given[0]] },
    ]);
    // A dishonest guest passes the thief's value on as a second one of its own.
    const both = [...given, fingerprintOfOffer(thief.offer)];
    expect(await codeOf(confirmGuests(guests, parameters, both, { write() {}, ask: undefined }))).to.equal(
      "not-confirmed",
    );
    expect(await codeOf(confirmGuests(guests, parameters, undefined, { write() {}, ask: undefined }))).to.equal(
      "not-confirmed",
    );
    expect((await thief.visitor.ask("none")).file).to.equal(undefined);
    await invite(["north"]);
    expect(await codeOf(thief.visitor.ask("none"))).to.equal("invitation-unknown");
  });

  it("shows a person each fingerprint, and takes only yes for an answer", async () => {
    const offers = (await gathered()).map(({ offer }) => fingerprintOfOffer(offer));
    let shown = "";
    const asked = async (answer: string) =>
      codeOf(
        confirmGuests(await reception.fixOffers(), CHAIN_PARAMETERS.consortium, undefined, {
          write: (text) => void (shown = text),
          ask: async () => answer,
        }),
      );
    expect([await asked(""), await asked("y")]).to.deep.equal(["not-confirmed", "done"]);
    expect(shown.match(/\b[0-9a-f]{32}\b/g)).to.deep.equal(offers);
  });

  it("seats the sites in the order of the last command before the confirmation, and names the reserves", async () => {
    await gathered();
    await invite([], [PARTS[1], PARTS[0], PARTS[2]] as Part[]);
    const [south, north] = (await reception.fixOffers()) as [Arrived, Arrived];
    let shown = "";
    const terminal = { write: (text: string) => void (shown = text), ask: async () => "y" };
    await confirmGuests([south, south, south, south, north], CHAIN_PARAMETERS.consortium, undefined, terminal);
    expect(shown).to.match(/^site +\w+ +south .*\nreserve +\w+ +north /m);
    await reception.confirm();
    await invite();
    expect(list.guests.map(({ part }) => part.name)).to.deep.equal(["south", "north", "registrar"]);
  });

  it("keeps an offer as the founder has seen it", async () => {
    const [north] = await gathered();
    const other = visitorOf(north.invitation, north.own, { ...north.offer, account: Wallet.createRandom().address });
    await reception.fixOffers();
    expect(await codeOf(other.ask("none"))).to.equal("offer-refused");
    await reception.confirm();
    await stop();
    await start();
    const later = visitorOf(north.invitation, north.own, { ...north.offer, account: Wallet.createRandom().address });
    expect(await codeOf(later.ask("none"))).to.equal("offer-refused");
    expect(await codeOf(invite(["north"]))).to.equal("guest-confirmed");
    expect(reception.guests[0]?.offer).to.deep.equal(north.offer);
  });

  it("refuses an offer with another name or host, or with a node whose key the guest lacks", async () => {
    const [north, registrar] = [await guest("north"), await guest("registrar")];
    for (const node of [{ name: "south" }, { endpoint: "127.0.0.2:7410" }, { certificate: host.node.certificate }]) {
      const offer = { ...north.offer, node: { ...north.offer.node, ...node } };
      expect(await codeOf(visitorOf(north.invitation, north.own, offer).ask("none"))).to.equal("offer-refused");
    }
    const withPort = visitorOf(registrar.invitation, registrar.own, { ...registrar.offer, port: 7401 });
    expect(await codeOf(withPort.ask("none"))).to.equal("offer-refused");
    expect(await codeOf(north.visitor.ask("none"))).to.equal("done");
  });

  it("refuses an unused invitation after seven days, and then writes a new one", async () => {
    const [north, south] = [await guest("north"), await guest("south")];
    clock.set(clock.now() + 7 * DAY - 1_000);
    await north.visitor.ask("none");
    clock.set(clock.now() + 1_000);
    expect(await codeOf(south.visitor.ask("none"))).to.equal("invitation-expired");
    expect((await reception.obstacles())[0]).to.contain("south (its invitation has expired)");
    await invite();
    expect(await invitationOf("north")).to.deep.equal(north.invitation);
    expect(await codeOf(south.visitor.ask("none"))).to.equal("invitation-unknown");
    expect(await codeOf((await guest("south")).visitor.ask("none"))).to.equal("done");
  });

  it("cancels the invitation of a site that is no longer named", async () => {
    const south = await guest("south");
    await invite([], [PARTS[0], PARTS[2]] as Part[]);
    expect(await codeOf(south.visitor.ask("none"))).to.equal("invitation-unknown");
    expect(existsSync(list.file("south.txt"))).to.equal(false);
    expect(await codeOf(invite(["harbour"]))).to.equal("bad-site");
  });

  it("sends nothing to a server that lacks the host's key", async () => {
    const north = await guest("north");
    const pinned = { ...north.invitation, certificate: (await site("real host")).node.certificate };
    expect(await codeOf(visitorOf(pinned, north.own, north.offer).ask("none"))).to.equal("other-host");
    expect(reception.guests[0]?.offer).to.equal(undefined);
  });

  it("hands out each file in its turn, and notes who has the last", async () => {
    const [north] = await gathered();
    await reception.confirm();
    reception.waiting = "for the \u001b[2Jfounder";
    expect((await north.visitor.ask("none")).waiting)
      .to.match(/^for the .*founder$/)
      .and.not.to.contain("\u001b");
    Object.assign(reception.files, { chain: "the chain", mesh: "the mesh" });
    expect([await north.visitor.ask("none"), await north.visitor.ask("chain")]).to.deep.equal([
      { file: "the chain" },
      { file: "the mesh" },
    ]);
    expect(await north.visitor.takeLeave()).to.equal(true);
    expect(reception.guests.map(({ state }) => state)).to.deep.equal(["served", "confirmed", "confirmed"]);
    await stop();
    expect((await north.visitor.ask("chain")).waiting).to.contain(`for the host at ${endpoint}`);
  });

  it("refuses to certify a host that no invitation names", async () => {
    const north = await guest("north");
    expect(codeOfCall(() => expectInvitedHosts(["127.0.0.1"], [north]))).to.equal("done");
    expect(codeOfCall(() => expectInvitedHosts(["127.0.0.1", "example.com"], [north]))).to.equal("unknown-hosts");
  });

  it("refuses two parties with the same address or account while they can still change it", async () => {
    const [north, registrar] = [await guest("north"), await guest("registrar")];
    const codeWith = (change: object) =>
      codeOfCall(() => expectDistinct([north, { offer: { ...registrar.offer, ...change } }], host.folder));
    expect(codeWith({})).to.equal("done");
    expect(codeWith({ account: north.offer.account })).to.equal("guest-twice");
    expect(codeWith({ node: { ...registrar.offer.node, endpoint: host.node.endpoint } })).to.equal("guest-twice");
  });

  it("keeps the invitations of other admissions, and admits a former founder again", async () => {
    await gathered();
    await reception.confirm();
    await stop();
    const admissions = await GuestList.open(host.data, "admissions", clock);
    cleanups.push(() => admissions.close());
    for (const name of ["north", "harbour"])
      await admissions.invite([{ kind: "admission", name, host: "127.0.0.1" }], {
        endpoint,
        certificate: host.node.certificate,
      });
    expect(admissions.guests.map(({ part, state }) => `${part.name} ${state}`)).to.deep.equal([
      "north invited",
      "harbour invited",
    ]);
  });

  it("does not take the host of an admission for a part of a founding by invitation", async () => {
    const data = await scratchFolder();
    const admissions = await GuestList.open(data, "admissions", clock);
    cleanups.push(() => admissions.close());
    const part = { kind: "admission", name: "harbour", host: "127.0.0.1" } as const;
    await admissions.invite([part], { endpoint, certificate: host.node.certificate });
    expect([isInvited(data), isInvited(host.data)]).to.deep.equal([false, true]);
  });

  it("keeps a reading node's address when its machine gets another", async () => {
    const data = await scratchFolder();
    const endpointWith = async (address: string, options = {}) =>
      (await initialiseReader(data, options, async () => address)).identity.endpoint;
    expect([await endpointWith("192.0.2.1"), await endpointWith("192.0.2.2")]).to.deep.equal([
      "192.0.2.1:7410",
      "192.0.2.1:7410",
    ]);
    expect(await endpointWith("192.0.2.2", { chainListen: "0.0.0.0:7500" })).to.equal("192.0.2.1:7500");
    expect(await endpointWith("192.0.2.2", { chainEndpoint: "a.example:9000" })).to.equal("a.example:9000");
    expect(await endpointWith("192.0.2.2")).to.equal("a.example:9000");
  });

  it("leaves a folder of another founding alone", async () => {
    const [north, south] = [await invitationOf("north"), await invitationOf("south")];
    const [used, own] = [await scratchFolder(), await scratchFolder()];
    await writeFile(join(used, "account.json"), "{}");
    expect(await codeOf(claimFolder(used, "validator", north))).to.equal("folder-in-use");
    expect(await claimFolder(own, "validator", south)).to.include({ isNew: true });
    expect(await claimFolder(own, "validator", north)).to.include({ isNew: true });
    await writeFile(join(own, "chain.json"), "{}");
    expect(await claimFolder(own, "validator", north)).to.include({ isNew: false });
    expect(await codeOf(claimFolder(own, "validator", south))).to.equal("folder-in-use");
  });

  it("takes neither a chain without the guest's node nor the host's endpoints of the ledger", async () => {
    const { sites, path, chain } = await consortium();
    const [text, [member, , , , stranger]] = [await readFile(path, "utf8"), sites];
    expect(codeOfCall(() => checkedChain(text, PARTS[0] as Part, stranger.node))).to.equal("bad-chain-data");
    expect(codeOfCall(() => checkedChain(text, PARTS[2] as Part, member.node))).to.equal("bad-chain-data");
    await storeChain(member.data, checkedChain(text, PARTS[0] as Part, member.node));
    const mesh = {
      ...TEST_MESH,
      chainId: BigInt(chain.roster.chainId),
      rpc: ["https://a.example", "https://b.example"],
      rpcQuorum: 2,
    };
    expect(await codeOf(storeMesh(member.data, formatMeshFile({ ...mesh, chainId: 1n }), member.folder))).to.equal(
      "bad-chain-data",
    );
    await storeMesh(member.data, formatMeshFile(mesh), member.folder);
    expect((await readMeshFile(join(member.data, "mesh.json"))).rpc).to.deep.equal([
      `http://127.0.0.1:${member.folder.settings.rpcPort}`,
    ]);
  });
});

describe("a wait for other parties", () => {
  it("shows each new reason once", async () => {
    const [shown, reasons] = [
      [] as string[],
      ["for a, b", "for a, b", "the clock is 40 s ahead", "the clock is 41 s ahead"],
    ];
    await new Waiting(60, (what) => shown.push(what)).until(async () => reasons.shift(), 0);
    expect(shown).to.deep.equal(["for a, b", "the clock is 40 s ahead"]);
  });

  it("names the reason when its time is over", async () => {
    const { code, details } = await errorOf(new Waiting(0, () => undefined).until(async () => "for north to join"));
    expect([code, details]).to.deep.equal(["founding-waits", { waiting: "for north to join" }]);
  });
});
