import { expect } from "chai";
import { getBytes, hexlify, toBeHex } from "ethers";

import { type RunningServer, startServer } from "../../src/base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../../src/base/net/tls-identity.js";
import { silentLogger } from "../../src/base/runtime/log.js";
import { createMetrics } from "../../src/base/runtime/metrics.js";
import { refused } from "../../src/base/statements/errors.js";
import { deliver, deliverPatiently } from "../../src/fleet/deliveries.js";
import { codeOf } from "../errors.js";

const identity = await tlsIdentity(await generateTlsKey());
const accountOf = (number: number) => toBeHex(number, 20);

describe("a registrar's record, when the committee changes while it is sent", () => {
  /** Stands for the new members. */
  let server: RunningServer;
  let [stored, isRefusing] = [0, false];
  before(async () => {
    const handle = () => {
      if (isRefusing) throw refused("not-registrar", "no", "None.");
      return { body: Uint8Array.of(++stored) };
    };
    const routes = [{ method: "POST", path: "/record", handle } as const];
    server = await startServer({
      host: "127.0.0.1",
      port: 0,
      identity,
      routes,
      log: silentLogger,
      metrics: createMetrics(false),
    });
  });
  after(() => server.close());

  function send() {
    let committee = [1, 2, 3, 4];
    const validators = {
      members: committee.map((number) => ({ account: getBytes(accountOf(number)) })),
      client: () => ({ request: async () => void (committee = [3, 4, 5, 6]) }),
    };
    const contracts = {
      groupKeys: { committee: async () => committee.map(accountOf) },
      registry: { validator: async () => ({ endpoint: `127.0.0.1:${server.port}`, tlsPin: hexlify(identity.pin) }) },
    };
    return deliver({ contracts } as never, validators as never, "/record", Uint8Array.of(1), "code");
  }

  it("goes to the new members too", async () => {
    [stored, isRefusing] = [0, false];
    expect(await send()).to.deep.equal([3, 4, 5, 6].map((one) => ({ account: accountOf(one), error: undefined })));
    expect(stored).to.equal(2);
  });

  it("is not acknowledged by members that have left", async () => {
    isRefusing = true;
    expect(await codeOf(send())).to.equal("too-few-validators");
  });
});

describe("a registrar's record, when members limit its rate", () => {
  it("reaches a quorum although no attempt does", async () => {
    const members = [0, 1, 2, 3].map((seat) => ({ seat, account: getBytes(accountOf(seat + 1)), requests: 0 }));
    const client = (member: (typeof members)[number]) => ({
      async request() {
        if ((member.seat + member.requests++) % 2 === 1) throw refused("too-many-requests", "no", "Wait.");
      },
    });
    const contracts = { groupKeys: { committee: async () => members.map(({ account }) => hexlify(account)) } };
    await deliverPatiently({ contracts } as never, { members, client } as never, "/record", Uint8Array.of(1), "code");
    expect(members.map(({ requests }) => requests)).to.deep.equal([1, 2, 1, 2]);
  });
});
