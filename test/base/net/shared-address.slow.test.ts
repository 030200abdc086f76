import { EventEmitter, once } from "node:events";
import type { Server } from "node:http";
import { type Socket, connect } from "node:net";

import { expect } from "chai";

import type { Client } from "../../../src/base/net/client.js";
import { ConnectionTable } from "../../../src/base/net/connection-table.js";
import { parseLimits } from "../../../src/base/net/limit-settings.js";
import { SERVER_LIMIT_RANGES } from "../../../src/base/net/server-limits.js";
import type { Route } from "../../../src/base/net/server.js";
import type { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { PSK, closeAll, onClose, serve } from "./server-fixture.js";

const body = new Uint8Array(1);
const routes: Route[] = [
  { method: "GET", path: "/work", handle: () => ({ body }) },
  { method: "GET", path: "/stored", handle: () => ({ body, maximumAge: 1 }) },
  { method: "GET", path: "/signed", handle: () => ({ body, maximumAge: 1, isCheap: false }) },
  {
    method: "GET",
    path: "/proof/:device",
    handle: ({ countFor, parameters }) => (countFor?.(parameters["device"] ?? ""), { body }),
  },
];
/** Returns "served", or the limit that a refusal names. */
const ask = (client: Client, path = "/work"): Promise<unknown> =>
  client.request({ method: "GET", path }).then(
    () => "served",
    ({ details, code }: SwarmkeepError) => details["limit"] ?? code,
  );

async function untilRefused(client: Client, path?: string): Promise<[served: number, limit: unknown]> {
  for (let served = 0; ; served++) {
    const outcome = await ask(client, path);
    if (outcome !== "served" || served > 100) return [served, outcome];
  }
}

describe("devices behind one address", () => {
  afterEach(closeAll);
  async function site(limits: object, recordsHandshakes = false) {
    const fixture = await serve({
      routes,
      recordsHandshakes,
      preSharedKey: () => PSK,
      deviceOf: ({ pskIdentity }) => pskIdentity,
      limits: { windowMilliseconds: 1e12, ...limits },
    });
    return { ...fixture, device: (identity: string) => fixture.client({ kind: "psk", identity, key: PSK }) };
  }

  it("are served if each of 10,000 proves itself, within one window of the default limits", async () => {
    const client = (await site({})).client();
    for (let index = 0; index < 10_000; index++) expect(await ask(client, `/proof/${index}`)).to.equal("served");
  });

  it("have limits of their own beside strangers, and a common one", async () => {
    const { client, device } = await site({ requestsPerAddress: 2, requestsPerDevice: 3, deviceRequestsPerAddress: 5 });
    expect(await untilRefused(client())).to.deep.equal([2, "requestsPerAddress"]);
    expect(await untilRefused(device("a"))).to.deep.equal([3, "requestsPerDevice"]);
    expect(await untilRefused(device("b"))).to.deep.equal([2, "deviceRequestsPerAddress"]);
  });

  it("cannot flood with one proof or with stored files", async () => {
    const limits = { requestsPerAddress: 2, requestsPerDevice: 3 };
    expect(await untilRefused((await site(limits)).client(), "/proof/7")).to.deep.equal([5, "requestsPerAddress"]);
    expect(await untilRefused((await site(limits)).client(), "/stored")).to.deep.equal([10, "requestsPerAddress"]);
    expect(await untilRefused((await site(limits)).client(), "/signed")).to.deep.equal([2, "requestsPerAddress"]);
  });

  it("are not kept out by idle connections, on either kind of port", async () => {
    for (const isEst of [false, true]) {
      const { client } = await site({ connections: 4, connectionsPerAddress: 2 }, isEst);
      const clients = Array.from({ length: 8 }, () => client());
      for (const one of [...clients, ...clients]) expect(await ask(one)).to.equal("served");
    }
  });

  it("are told if their address has too many handshakes", async () => {
    const { server, client } = await site({ connectionsPerAddress: 16 });
    for (let i = 0; i < 16; i++) {
      const socket = connect(server.port, server.host).on("error", () => undefined);
      onClose(() => void socket.destroy());
      socket.write(Uint8Array.of(22));
      await once(socket, "connect");
    }
    expect(await ask(client())).to.equal("connectionsPerAddress");
  });

  it("get the limits that an operator sets", () => {
    expect(parseLimits(["connections=9000"], SERVER_LIMIT_RANGES)).to.deep.equal({ connections: 9_000 });
    for (const word of ["connections", "connections=0", "connections=1e4", "constructor=300"]) {
      expect(() => parseLimits([word], SERVER_LIMIT_RANGES)).to.throw("a limit is invalid");
    }
  });
});

describe("a table of connections", () => {
  let now = 0;
  function tableOf(connections: number, connectionsPerAddress: number) {
    const server = new EventEmitter() as Server;
    const table = new ConnectionTable(
      server,
      { connections, connectionsPerAddress },
      () => undefined,
      () => now,
    );
    const closed: string[] = [];
    const open = (name: string, bytesRead = 1): Socket => {
      const socket = Object.assign(new EventEmitter(), {
        remoteAddress: name[0],
        bytesRead,
        destroy: () => closed.push(name),
      }) as unknown as Socket;
      server.emit("connection", socket);
      return socket;
    };
    return { table, open, closed };
  }

  it("protects a handshake of 30 s, but not a silent or a stalled connection", () => {
    const { open, closed } = tableOf(9, 2);
    open("a slow");
    open("a silent", 0);
    now += 30_000;
    for (const name of ["a third", "a fourth"]) open(name);
    now += 10_000;
    open("a fifth");
    expect(closed).to.deep.equal(["a silent", "a fourth", "a slow"]);
  });

  it("takes room from the address that has most, and never from a member", () => {
    const { table, open, closed } = tableOf(4, 9);
    table.reserve(open("a member"), "member");
    for (const name of ["b1", "a1", "a2", "a3", "c1"]) open(name);
    expect(closed).to.deep.equal(["a3", "a1"]);
  });
});
