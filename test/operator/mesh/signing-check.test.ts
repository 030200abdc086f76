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
import { PATH } from "../../../src/committee/core/api.js";
import {
  type Cause,
  SIGNS,
  type StatusReport,
  conditionOf,
  encodeStatusReport,
} from "../../../src/committee/core/condition.js";

const term = { committee: ["a", "b", "c", "d"] };
const DOWN = { failure: "connection refused" };

const having = (cause: Cause, reason: string = cause) => ({
  condition: { ...conditionOf(cause, reason), isAble: false },
});

function status(seat: number, change: Partial<StatusReport> = {}): StatusReport & Reply {
  const ledger = { time: 9_000, finalisedBlock: 7, blockTime: 8_990, certificatePeriodSeconds: 60, headNumber: 3 };
  return {
    ...ledger,
    generation: 1,
    epoch: 5,
    seat,
    version: "0.7.0",
    condition: { ...SIGNS, isAble: true },
    ...change,
  };
}

describe("the check whether a mesh can sign", () => {
  const withThird = (third: Reply) => signingOf([status(1), status(2), third, DOWN], term);

  it("reports that a mesh can sign only if a quorum is reachable, has shares and is in sync", () => {
    expect(withThird(status(3))).to.deep.equal({ canSign: true, ready: 3, needed: 3 });
    for (const third of [
      DOWN,
      status(0, having("share")),
      status(2),
      status(3, having("ledger")),
      status(3, { epoch: 4 }),
    ]) {
      expect(withThird(third)).to.deep.equal({ canSign: false, ready: 2, needed: 3 });
    }
  });

  it("counts the previous committee as able to sign while the handover is not final", () => {
    const previous = [1, 2, 3].map((seat) => status(seat, { epoch: 4 }));
    expect(signingOf(previous, term).canSign).to.equal(true);
  });

  it("reports that a mesh cannot sign before its first committee", () => {
    for (const committee of [[], [ZeroAddress]]) expect(signingOf([], { ...term, committee }).canSign).to.equal(false);
  });

  it("names the reason why a member cannot sign", () => {
    expect(presenceOf(DOWN)).to.deep.equal({ answers: false, problem: "connection refused" });
    expect(presenceOf(status(0, having("share", "it has no share")))).to.deep.equal({
      answers: true,
      problem: "it has no share",
    });
    expect(presenceOf(status(0, having("no-seat")))).to.deep.equal({ answers: true });
  });
});

describe("the replies of validators", function () {
  this.timeout(60_000);

  /** Starts a validator that loses its share after its first reply. It never answers a third request. */
  async function failing() {
    const [identity, events] = [await tlsIdentity(await generateTlsKey()), new EventEmitter()];
    const answers = [status(1), status(0, having("share"))];
    async function handle() {
      const answer = answers.shift();
      if (answer !== undefined) return { body: encodeStatusReport(answer, answer.condition) };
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
