import { expect } from "chai";
import { id } from "ethers";

import { toHex0x } from "../../../src/base/encoding/hex.js";
import { formatEndpoint } from "../../../src/base/net/endpoint.js";
import { startServer } from "../../../src/base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { PATH } from "../../../src/committee/core/api.js";
import { conditionOf, encodeStatusReport } from "../../../src/committee/core/condition.js";
import { missingHeaders } from "../../../src/committee/core/operator-name.js";
import { missingForQuorum } from "../../../src/operator/mesh/signing-check.js";

const LEDGER = { time: 9_000, finalisedBlock: 7, blockTime: 8_990, certificatePeriodSeconds: 60, headNumber: 3 };
const STATUS = { ...LEDGER, generation: 1, epoch: 5, seat: 2 };

/** Returns the missing operators, if one member is needed, North reports this cause, and West is down. */
async function missingWith(cause: "lease" | "quorum" | "disk"): Promise<(string | undefined)[]> {
  const identity = await tlsIdentity(await generateTlsKey());
  const answer = {
    headers: missingHeaders([{ endpoint: "", operatorName: "West" }]),
    body: encodeStatusReport(STATUS, { ...conditionOf(cause, "a reason"), isAble: false }),
  };
  const routes = [{ method: "GET", path: PATH.status, handle: () => answer }] as const;
  const server = await startServer({ port: 0, identity, routes, log: silentLogger });
  const north = {
    account: "a",
    endpoint: formatEndpoint(server),
    tlsPin: toHex0x(identity.pin),
    operator: id("North"),
  };
  const missing = await missingForQuorum([north, { ...north, endpoint: "", operator: id("West") }], 1).finally(() =>
    server.close(),
  );
  return missing.map(({ operatorName }) => operatorName);
}

describe("the members that a quorum lacks", () => {
  it("names nobody in a handover", async () => {
    expect(await missingWith("lease")).to.deep.equal([]);
  });

  it("names members that are down or faulty, but none that only waits for them", async () => {
    expect([await missingWith("quorum"), await missingWith("disk")]).to.deep.equal([["West"], [undefined, "West"]]);
  });
});
