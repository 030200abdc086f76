import { expect } from "chai";

import type { Client, ClientAnswer } from "../../../src/base/net/client.js";
import { RemoteError } from "../../../src/base/net/error-body.js";
import type { ClientUser } from "../../../src/custody/client/client-settings.js";
import { CustodianConnections, MAXIMUM_CLIENTS } from "../../../src/custody/client/custodian-connections.js";
import { errorOf } from "../../errors.js";

const USER = { id: new Uint8Array(32) } as ClientUser;
const REQUEST = { body: new Uint8Array() };
const at = (port: number) => ({ pin: new Uint8Array(32), endpoint: `127.0.0.1:${port}` });

describe("connections to custodians", () => {
  it("closes the least recently used custodian connection at the limit", async () => {
    const [opened, closed]: [number[], number[]] = [[], []];
    const connections = new CustodianConnections(USER, ({ endpoint: { port } }): Client => {
      opened.push(port);
      return { request: async () => REQUEST as ClientAnswer, close: () => void closed.push(port) };
    });
    const ports = Array.from({ length: MAXIMUM_CLIENTS }, (_, i) => 1 + i);
    for (const port of [...ports, 1, 9_000]) await connections.post(at(port), "/", REQUEST);
    expect([opened, closed]).to.deep.equal([[...ports, 9_000], [2]]);
    connections.close();
    expect(closed).to.have.members(opened);
  });

  it("gives up on a custodian that always asks it to wait", async () => {
    let requests = 0;
    const busy = new RemoteError("busy", { status: 429, kind: "network", code: "busy", advice: "", retryAfter: 0 });
    const request = (): Promise<never> => (requests++, Promise.reject(busy));
    const connections = new CustodianConnections(USER, () => ({ request, close: () => undefined }));
    expect(await errorOf(connections.postPatiently(at(1), "/", REQUEST))).to.equal(busy);
    expect(requests).to.equal(600);
  });

  it("gives up on an overloaded custodian after 15 attempts", async () => {
    const busy = new RemoteError("", { status: 503, kind: "network", code: "overloaded", advice: "", retryAfter: 0 });
    const refusing = (times: number): Promise<Uint8Array> => {
      let requests = 0;
      const request = async () => (requests++ < times ? Promise.reject(busy) : (REQUEST as ClientAnswer));
      const connections = new CustodianConnections(USER, () => ({ request, close: () => undefined }));
      return connections.postPatiently(at(1), "/", REQUEST);
    };
    expect(await refusing(14)).to.equal(REQUEST.body);
    expect(await errorOf(refusing(15))).to.equal(busy);
  });

  it("stops waiting for a custodian when aborted", async () => {
    const busy = new RemoteError("", { status: 503, kind: "network", code: "overloaded", advice: "", retryAfter: 0 });
    let requests = 0;
    const request = (): Promise<never> => (requests++, connections.abort(), Promise.reject(busy));
    const connections = new CustodianConnections(USER, () => ({ request, close: () => undefined }));
    expect(await errorOf(connections.postPatiently(at(1), "/", REQUEST))).to.equal(busy);
    expect(requests).to.equal(1);
  });
});
