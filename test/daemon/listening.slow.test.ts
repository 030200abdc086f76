/** Every route of a validator with every kind of caller, over real connections. */
import { expect } from "chai";

import { encodeCbor } from "../../src/base/encoding/cbor.js";
import { type Client, type ClientCredentials, createClient } from "../../src/base/net/client.js";
import { AHEAD } from "../../src/ca/core/ahead.js";
import { guardedRoutes } from "../../src/committee/node/network/access.js";
import { type Access, ROUTE_TABLE, listedOn, portsOf } from "../../src/committee/node/network/route-table.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { NOW } from "../ca/core/fixtures.js";
import { codeOf } from "../errors.js";
import { type AssembledValidator, LIMITS, assembledValidator } from "./assembled-validator.js";
import { Callers } from "./callers.js";

const REACHED = "reaches the handler";
/** For each access: `REACHED`, or the code of the refusal. */
type Outcomes = Readonly<Record<Access, string>>;

const everywhere = (code: string): Outcomes => ({
  anyone: code,
  key: code,
  device: code,
  validator: code,
  voter: code,
  member: code,
});
const MEMBER: Outcomes = { ...everywhere(REACHED), device: "certificate-needed" };
const NEXT_MEMBER: Outcomes = { ...MEMBER, member: "statement-unknown" };
const CANDIDATE: Outcomes = { ...MEMBER, voter: "not-a-member", member: "not-a-member" };
const DEVICE: Outcomes = { ...everywhere("not-a-validator"), anyone: REACHED, key: REACHED, device: REACHED };
const STRANGER: Outcomes = { ...DEVICE, device: "certificate-needed" };

const REMOVAL = ["ExitStarted", "ValidatorRemoved"];
const ON_MAIN = Object.entries(ROUTE_TABLE).filter(([, row]) => portsOf(row).includes("main"));
const ONE_OF_EACH_ACCESS = [...new Map(ON_MAIN.map((route) => [route[1].access, route])).values()];

function requestOf(name: string) {
  const [method, pattern] = name.split(" ") as ["GET" | "POST", string];
  return { method, path: pattern.replace(/:\w+/g, "1"), ...(method === "POST" && { body: encodeCbor(null) }) };
}

describe("the ports of a validator", () => {
  let validator: AssembledValidator;
  let callers: Callers;
  const clients: Client[] = [];

  before(async () => {
    validator = await assembledValidator();
    callers = new Callers(validator);
  });
  afterEach(() => clients.splice(0).forEach((client) => client.close()));
  after(() => validator.close().then(removeScratchFolders));

  /** Opens a connection, which outlasts the events that a test applies next. */
  async function connect(credentials?: ClientCredentials): Promise<Client> {
    const trust = { kind: "pin", pin: validator.identity.pin } as const;
    const client = createClient({ endpoint: validator.listening.server, trust, credentials: () => credentials });
    clients.push(client);
    await codeOf(client.request(requestOf("GET /v1/status")));
    return client;
  }

  async function expectOutcomes(client: Client, expected: Outcomes, routes = ON_MAIN): Promise<void> {
    validator.reached.clear();
    for (const [name, { access }] of routes) {
      const code = await codeOf(client.request(requestOf(name)));
      expect(validator.reached.has(name) ? REACHED : code, name).to.equal(expected[access]);
    }
  }

  it("have a route on the main port for each of its rows, and serve none without a row", () => {
    expect(validator.routes.map(({ method, path }) => `${method} ${path}`)).to.have.members(
      ON_MAIN.map(([name]) => name),
    );
    const route = { method: "GET", path: "/v1/votes", handle: () => ({ body: new Uint8Array() }) } as const;
    expect(() => guardedRoutes([route], validator.parts.guard)).to.throw("GET /v1/votes has no row for the main port");
    expect(() => listedOn("est", [{ ...route, method: "POST" }])).to.throw("has no row for the est port");
  });

  it("serve exactly the routes of their rows on the ports that identify nobody", async () => {
    const { est, estP256, plain, side } = validator.listening;
    const overTls = (port = 0) => {
      const client = createClient({ endpoint: { host: "127.0.0.1", port }, trust: { kind: "unverified" } });
      clients.push(client);
      return (name: string) =>
        client.request(requestOf(name.replace(":label", "lines"))).then(
          () => 200,
          (error: { status: number }) => error.status,
        );
    };
    for (const ask of [overTls(est?.port), overTls(estP256?.port)]) {
      for (const [name, row] of Object.entries(ROUTE_TABLE)) {
        // The validator has neither an issuer chain nor its lists, which it reports with 404 too.
        if (name === "GET /v1/issuer/chain" || name.endsWith(":name")) continue;
        expect(![404, 405].includes(await ask(name)), name).to.equal(portsOf(row).includes("est"));
      }
    }
    const pathsOn = (port: "plain" | "monitoring"): string[] =>
      Object.entries(ROUTE_TABLE).flatMap(([name, row]) =>
        portsOf(row).includes(port) ? name.replace("GET ", "") : [],
      );
    const listing = await (await fetch(`http://127.0.0.1:${plain?.port}/v1/status`)).text();
    expect(listing.replace(/^There are |\.\n$/g, "").split(", ")).to.have.members(pathsOn("plain"));
    for (const path of pathsOn("monitoring")) {
      const url = `http://127.0.0.1:${side?.port}${path.replace(":batch", "1")}`;
      expect((await fetch(url, { method: "HEAD" })).status, path).to.equal(200);
    }
  });

  /** Sends a request without TLS to the main port, and returns the answer's body as text. */
  async function askPlainly(name: string, { listening } = validator): Promise<string> {
    const { path, ...request } = requestOf(name);
    const headers = { "content-type": "application/cbor" };
    return (await fetch(`http://127.0.0.1:${listening.server.port}${path}`, { ...request, headers })).text();
  }

  it("serve exactly the routes of their rows without TLS on the main port, and no FROST commitments", async () => {
    validator.reached.clear();
    for (const [name, row] of ON_MAIN) {
      const isOpen = portsOf(row).includes("main-plain");
      expect((await askPlainly(name)).includes("tls-needed"), name).to.equal(!isOpen);
      expect(validator.reached.get(name), name).to.deep.equal(isOpen ? { kind: "anyone" } : undefined);
    }
    expect(await askPlainly(`GET /v1/bundle?${AHEAD}=1&bundle=none`)).to.include("tls-needed");
    expect(await askPlainly("GET /.well-known/est/cacerts")).to.include("not-found");
  });

  it("refuse a bundle from a generation that is not a number", async () => {
    expect(await askPlainly("GET /v1/bundle?from=-1")).to.include('"-1" is not a valid generation');
  });

  it("refuse the routes without TLS if the settings say so", async () => {
    const closed = await assembledValidator({ plainRoutes: false });
    expect(await askPlainly("GET /v1/bundle", closed).finally(closed.close)).to.include("plain-routes-off");
  });

  function leaveOffice(account: string, head: bigint): void {
    callers.takeOffice(account);
    callers.change(account, ...REMOVAL);
    callers.takeOffice();
    callers.apply("keys", "ProbationBegan", { head: 5n });
    callers.apply("revocations", "HeadPosted", { number: head });
  }

  const VALIDATORS: readonly (readonly [string, Outcomes, (account: string) => unknown])[] = [
    ["a candidate", CANDIDATE, () => undefined],
    ["a member", MEMBER, (one) => callers.takeOffice(one)],
    ["a former member", CANDIDATE, (one) => [callers.takeOffice(one), callers.takeOffice()]],
    [
      "a removed and jailed member that still has its seat",
      MEMBER,
      (one) => [callers.takeOffice(one), callers.change(one, "Slashed", "Jailed", ...REMOVAL)],
    ],
    ["a removed member while the next committee is on probation", CANDIDATE, (one) => leaveOffice(one, 4n)],
    ["a removed member after that probation", STRANGER, (one) => leaveOffice(one, 5n)],
    [
      "a removed member whose committee was replaced without a probation",
      STRANGER,
      (one) => [callers.takeOffice(one), callers.change(one, ...REMOVAL), callers.takeOffice()],
    ],
    [
      "an exiting validator with a seat in the running ceremony",
      NEXT_MEMBER,
      (one) => [callers.seat(one), callers.change(one, "ExitStarted")],
    ],
    ["a candidate that had a seat in a failed attempt", CANDIDATE, (one) => callers.seat(one, "AttemptFailed")],
    ["an exiting validator", STRANGER, (one) => callers.change(one, "ExitStarted")],
    [
      "a removed validator that has withdrawn its stake",
      STRANGER,
      (one) => callers.change(one, ...REMOVAL, "StakeWithdrawn"),
    ],
    ["a validator that was slashed below half of the minimum stake", STRANGER, (one) => callers.change(one, "Slashed")],
    ["a jailed validator", STRANGER, (one) => callers.change(one, "Jailed")],
    ["a validator that has left jail", CANDIDATE, (one) => callers.change(one, "Jailed", "Unjailed")],
  ];
  for (const [kind, outcomes, become] of VALIDATORS) {
    it(`give the right answers to ${kind}`, async () => {
      const { account, bare, certified } = await callers.validator();
      const [byKey, byCertificate] = [await connect(bare), await connect(certified())];
      become(account);
      await expectOutcomes(byCertificate, outcomes);
      await expectOutcomes(byKey, outcomes, ONE_OF_EACH_ACCESS);
    });
  }

  const EXPIRED = { notBefore: NOW - 7_200, expires: NOW - 3_600 };
  async function member(changes?: object): Promise<ClientCredentials> {
    const { account, certified } = await callers.validator();
    callers.takeOffice(account);
    return certified(changes);
  }

  const OTHERS: readonly (readonly [string, Outcomes, () => Promise<ClientCredentials | undefined>, (() => void)?])[] =
    [
      ["a client without a key", { ...STRANGER, key: "client-key-needed" }, async () => undefined],
      ["a client with an unknown key", STRANGER, () => callers.stranger()],
      ["a device", DEVICE, () => callers.device({ index: 1 })],
      ["a revoked device", everywhere("revoked"), () => callers.device({ index: 2 }), () => callers.bar(2)],
      ["a held device", everywhere("revoked"), () => callers.device({ index: 3 }), () => callers.bar(3, "Held")],
      ["a device with an expired certificate", everywhere("expired"), () => callers.device(EXPIRED)],
      ["a device of a replaced generation", everywhere("generation-old"), () => callers.device({ generation: 0 })],
      ["a member with an expired certificate", everywhere("expired"), () => member(EXPIRED)],
      [
        "a member's certificate of a replaced generation",
        everywhere("generation-old"),
        () => member({ generation: 0 }),
      ],
      [
        "a candidate on a revoked gateway",
        STRANGER,
        async () => (await callers.validator(4)).bare,
        () => callers.bar(4),
      ],
    ];
  for (const [kind, outcomes, credentials, become] of OTHERS) {
    it(`give the right answers to ${kind}`, async () => {
      const client = await connect(await credentials());
      become?.();
      await expectOutcomes(client, outcomes);
    });
  }

  it("answer the replaced TLS key of a member", async () => {
    const { account, bare, certified } = await callers.validator();
    callers.takeOffice(account);
    const [byKey, byCertificate] = [await connect(bare), await connect(certified())];
    callers.change(account, "ValidatorUpdated");
    await expectOutcomes(byKey, STRANGER);
    await expectOutcomes(byCertificate, everywhere("not-a-validator"));
  });

  it("take nobody for a validator while old blocks are read after a start", async () => {
    const client = await connect(await member());
    validator.status.isCatchingUp = true;
    const outcomes = { ...MEMBER, validator: "ledger-away", voter: "ledger-away", member: "ledger-away" };
    // registrars.medium.test.ts shows that the routes of registrars are closed too.
    const routes = ON_MAIN.filter(([, { authority }]) => authority !== "registrar");
    await expectOutcomes(client, outcomes, routes).finally(() => (validator.status.isCatchingUp = false));
  });

  it("take a validator's capacity from a connection whose owner is removed", async () => {
    const { account, bare } = await callers.validator();
    const client = await connect(bare);
    const before = await client.request(requestOf("GET /v1/status"));
    callers.change(account, ...REMOVAL);
    const after = await client.request(requestOf("GET /v1/status"));
    expect(after.channelBinding).to.deep.equal(before.channelBinding);
    const limits = [before, after].map(({ headers }) => Number(headers?.["x-ratelimit-limit"]));
    expect(limits).to.deep.equal([LIMITS.requestsPerMember, LIMITS.requestsPerAddress]);
  });

  it("answer a validator that was left behind at a move, and one that has moved", async () => {
    const genesis = { parameters: { minimumStake: 1n } };
    callers.apply("anchor", "GenesisAccepted", genesis);
    const left = await connect((await callers.validator()).bare);
    callers.apply("anchor", "GenesisAccepted", genesis);
    await expectOutcomes(left, STRANGER);
    await expectOutcomes(await connect(await member()), MEMBER, ONE_OF_EACH_ACCESS);
  });
});
