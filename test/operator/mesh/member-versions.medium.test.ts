/** The versions and names that `mesh status` reads from the answers of validators. */
import { expect } from "chai";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { toHex0x } from "../../../src/base/encoding/hex.js";
import { formatEndpoint } from "../../../src/base/net/endpoint.js";
import { startServer } from "../../../src/base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { packageVersion } from "../../../src/base/runtime/version.js";
import { type Reply, askValidators, conditionBy, presenceOf } from "../../../src/operator/mesh/signing-check.js";
import { PATH, encodeStatus } from "../../../src/committee/core/api.js";
import { SIGNS, encodeStatusReport } from "../../../src/committee/core/condition.js";
import { versionHeaders } from "../../../src/committee/core/member-version.js";
import { operatorHeaders } from "../../../src/committee/core/operator-name.js";

const LEDGER = { time: 9_000, finalisedBlock: 7, blockTime: 8_990, certificatePeriodSeconds: 60, headNumber: 3 };
const STATUS = { ...LEDGER, generation: 1, epoch: 5, seat: 2, condition: { ...SIGNS, isAble: true } };

async function replyWith(
  headers: Record<string, string>,
  body = encodeStatusReport(STATUS, STATUS.condition),
): Promise<Reply | undefined> {
  const identity = await tlsIdentity(await generateTlsKey());
  const route = { method: "GET", path: PATH.status, handle: () => ({ headers, body }) } as const;
  const server = await startServer({ port: 0, identity, routes: [route], log: silentLogger });
  const validator = { account: "a", endpoint: formatEndpoint(server), tlsPin: toHex0x(identity.pin) };
  return (await askValidators([validator], ["a"]).finally(() => server.close())).get("a");
}

describe("the version of a validator", () => {
  it("is the number that it reports", async () => {
    for (const version of [packageVersion(), "1.12.0-rc.1+site"]) {
      expect(await replyWith(versionHeaders(version))).to.deep.equal({ ...STATUS, version });
    }
  });

  it("is not in the body of the status, which has eight numbers", () => {
    expect(encodeStatus(STATUS)).to.deep.equal(encodeCbor([9_000, 7, 8_990, 60, 1, 5, 2, 3]));
  });

  it("is at most 0.3.0 if it reports none, and is known although its status cannot be read", async () => {
    const reply = (await replyWith({}, encodeStatus(STATUS))) as Reply;
    const problem = "it runs Swarmkeep <=0.3.0, whose status cannot be read";
    expect(reply).to.deep.equal({ failure: problem, version: "<=0.3.0" });
    expect([presenceOf(reply), conditionBy(reply)]).to.deep.equal([{ answers: true, problem }, undefined]);
  });

  it("does not make a status without a condition count", async () => {
    for (const version of ["0.4.0", packageVersion()])
      expect(await replyWith(versionHeaders(version), encodeStatus(STATUS))).to.have.property("failure");
  });

  it("is invalid for any other text, and its status still counts", async () => {
    for (const text of ["", "<=0.3.0", "0.4.0 seat 1", "0.4.0-\u009b2J", "x\t0.4.0", `0.4.0-${"a".repeat(33)}`]) {
      expect(await replyWith(versionHeaders(text)), JSON.stringify(text)).to.deep.equal({
        ...STATUS,
        version: "invalid",
      });
    }
  });
});

describe("the operator that a validator reports", () => {
  it("may have any name of up to 1,024 encoded characters", async () => {
    for (const operatorName of ["Køge Vand\r\nx: 100%", "a".repeat(1_024)]) {
      expect(await replyWith(operatorHeaders(operatorName))).to.include({ operatorName });
    }
    expect(operatorHeaders("ø".repeat(171))).to.deep.equal({});
  });

  it("is ignored if it is malformed or too long, and the status still counts", async () => {
    for (const text of ["%", "%ED%A0%80", "a".repeat(1_025)]) {
      expect(await replyWith({ "swarmkeep-operator": text })).to.deep.equal({ ...STATUS, version: "<=0.3.0" });
    }
  });
});
