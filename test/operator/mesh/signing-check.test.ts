/** Whether a mesh can sign, by the replies of its validators. */
import { EventEmitter, once } from "node:events";

import { expect } from "chai";
import { ZeroAddress } from "ethers";

import { toHex0x } from "../../../src/base/encoding/hex.js";
import { formatEndpoint } from "../../../src/base/net/endpoint.js";
import { startServer } from "../../../src/base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { type Reply, askUntilReady, presenceOf, signingOf } from "../../../src/operator/mesh/signing-check.js";
import { PATH, type Status, encodeStatus } from "../../../src/committee/core/api.js";

const term = {
  generation: 1,
  epoch: 5,
  committee: ["a", "b", "c", "d"],
  headSeconds: 10,
  headLifetimeSeconds: 300,
  finalityBlocks: 0,
};
const DOWN = { failure: "connection refused" };

function status(seat: number, change: Partial<Status> = {}): Reply {
  const ledger = { time: 9_000, finalisedBlock: 7, blockTime: 8_990, certificatePeriodSeconds: 60, headNumber: 3 };
  return { ...ledger, generation: 1, epoch: 5, seat, version: "0.4.0", ...change };
}

describe("the check whether a mesh can sign", () => {
  const withThird = (third: Reply) => signingOf([status(1), status(2), third, DOWN], term);

  it("reports that a mesh can sign only if a quorum is reachable, has shares and is in sync", () => {
    expect(withThird(status(3))).to.deep.equal({ canSign: true, ready: 3, needed: 3 });
    for (const third of [DOWN, status(0), status(2), status(3, { blockTime: 8_000 }), status(3, { epoch: 4 })]) {
      expect(withThird(third)).to.deep.equal({ canSign: false, ready: 2, needed: 3 });
    }
  });

  it("reports a stalled ledger after four missed heads on a chain with instant finality", () => {
    const canSign = (age: number, finalityBlocks: number): boolean => {
      const replies = [1, 2, 3].map((seat) => status(seat, { blockTime: 9_000 - age }));
      return signingOf(replies, { ...term, headLifetimeSeconds: 3_600, finalityBlocks }).canSign;
    };
    expect([canSign(100, 1), canSign(101, 1), canSign(101, 0), canSign(101, 64)]).to.deep.equal([
      true,
      false,
      true,
      true,
    ]);
  });

  it("counts the previous committee as able to sign while the handover is not final", () => {
    const previous = [1, 2, 3].map((seat) => status(seat, { epoch: 4 }));
    expect(signingOf(previous, term).canSign).to.equal(true);
  });

  it("reports that a mesh cannot sign before its first committee", () => {
    for (const committee of [[], [ZeroAddress]]) expect(signingOf([], { ...term, committee }).canSign).to.equal(false);
  });

  it("names the reason why a member cannot sign", () => {
    expect(presenceOf("a", DOWN, term)).to.deep.equal({ answers: false, problem: "connection refused" });
    expect(presenceOf("a", status(0), term).problem).to.equal("it has no share of the group keys");
    expect(presenceOf("a", status(1, { blockTime: 8_000 }), term).problem).to.equal("its ledger is 1000 s old");
    expect(presenceOf("a", status(0, { epoch: 4 }), term)).to.deep.equal({ answers: true });
    expect(presenceOf("e", status(0), term)).to.deep.equal({ answers: true });
  });
});

describe("the replies of validators", function () {
  this.timeout(60_000);

  /** Starts a validator that loses its share after its first reply. It never answers a third request. */
  async function failing() {
    const [identity, events] = [await tlsIdentity(await generateTlsKey()), new EventEmitter()];
    const answers = [status(1), status(0)] as Status[];
    async function handle() {
      const answer = answers.shift();
      if (answer !== undefined) return { body: encodeStatus(answer) };
      events.emit("third");
      return new Promise<never>(() => undefined);
    }
    const routes = [{ method: "GET", path: PATH.status, handle }] as const;
    const server = await startServer({ port: 0, identity, routes, log: silentLogger });
    const validator = { account: "a", endpoint: formatEndpoint(server), tlsPin: toHex0x(identity.pin) };
    return { validator, server, third: once(events, "third") };
  }

  it("are the latest ones when the caller's other work ends, and no repeated request is awaited", async () => {
    const { validator, server, third } = await failing();
    const replies = await askUntilReady([validator], term, third).finally(() => server.close(0));
    expect(replies.get("a")).to.include({ seat: 0 });
  });
});
