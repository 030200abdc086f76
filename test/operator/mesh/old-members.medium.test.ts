/** What `mesh status` and `doctor` say of validators that are too old, on the real contracts. */
import { createPrivateKey } from "node:crypto";

import { expect } from "chai";
import { toBigInt } from "ethers";

import { formatEndpoint } from "../../../src/base/net/endpoint.js";
import { startServer } from "../../../src/base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { reportsOf, tooOldFindings } from "../../../src/commands/doctor/swarm-checks.js";
import { PATH, encodeStatus } from "../../../src/committee/core/api.js";
import { SIGNS, encodeStatusReport } from "../../../src/committee/core/condition.js";
import { versionHeaders } from "../../../src/committee/core/member-version.js";
import { describeStatus, expectSigning, meshStatus } from "../../../src/operator/mesh/mesh-status.js";
import { tlsKeyOf } from "../../contracts/mesh.js";
import { newest } from "../../contracts/releases.js";
import { codeOfCall } from "../../errors.js";
import { World } from "../proposals/world.js";

const LEDGER = { time: 9, finalisedBlock: 7, blockTime: 9, certificatePeriodSeconds: 60, headNumber: 3 };

/** A member that reports `none` answers as 0.3.0 did: without a version and without a condition. */
type Reported = `${number}.${number}.${number}` | "none" | "down";

describe("validators that are too old", () => {
  const world = new World();
  const servers: Awaited<ReturnType<typeof startServer>>[] = [];
  let versions: readonly Reported[] = [];

  function answerOf(seat: number) {
    const [version = "down", status] = [versions[seat - 1], { ...LEDGER, generation: 1, epoch: 1, seat }];
    if (version === "down") throw new Error("it is down");
    if (version === "none") return { body: encodeStatus(status) };
    return { headers: versionHeaders(version), body: encodeStatusReport(status, { ...SIGNS, isAble: true }) };
  }

  function statusWith(...reported: Reported[]) {
    versions = reported;
    // The stand-in for the key ceremony has no contract for recoveries.
    const contracts = { ...world.ledger.contracts, recovery: { standing: async () => ({}) } };
    return meshStatus({ ...world.ledger, contracts } as never);
  }

  before(async () => {
    await world.open(newest);
    const { mesh } = world;
    const committee = [...(await mesh.groupKeys.committee())];
    // Candidates without a seat are asked too, so each registered validator gets a server of this test.
    for (const member of mesh.members) {
      if ((await mesh.registry.validator(member.address)).endpoint === "") continue;
      const [key, seat] = [await generateTlsKey(), committee.indexOf(member.address) + 1];
      const jwk = createPrivateKey({ key: Buffer.from(key), format: "der", type: "pkcs8" }).export({ format: "jwk" });
      const routes = [{ method: "GET", path: PATH.status, handle: () => answerOf(seat) }] as const;
      const server = await startServer({ port: 0, identity: await tlsIdentity(key), routes, log: silentLogger });
      servers.push(server);
      const tlsKey = await tlsKeyOf(mesh, member.address, toBigInt(Buffer.from(jwk.d ?? "", "base64url")));
      await mesh.registry.connect(member).update(tlsKey, formatEndpoint(server), "geo:u33dc");
    }
  });
  after(() => Promise.all([world.close(), ...servers.map((server) => server.close())]));

  it("are named with the way forward, also if they report no version", async () => {
    const status = await statusWith("0.8.0", "0.7.0", "0.6.0", "none");
    const seated = [1, 2, 3, 4].map((seat) => status.members.find((one) => one.seat === seat)!);
    expect(seated.map(({ version, tooOld, answers }) => [version, tooOld, answers])).to.deep.equal([
      ["0.8.0", undefined, true],
      ["0.7.0", undefined, true],
      ["0.6.0", true, true],
      ["<=0.3.0", true, true],
    ]);
    const { message = "", remedy = "" } = status.tooOld ?? {};
    expect(message).to.contain(`seat 3 at ${seated[2]?.endpoint} runs 0.6.0`);
    expect(message).to.contain(`seat 4 at ${seated[3]?.endpoint} runs <=0.3.0`);
    expect(remedy).to.contain("through 0.7.0, or stop all validators and upgrade them together");
    const text = describeStatus({ ...status, rootFingerprint: new Uint8Array(32) }, 9);
    expect(text).to.contain(message).and.to.contain(remedy);
    expect(text.match(/seat \d(?= +TOO OLD)/g)).to.have.members(["seat 3", "seat 4"]);

    expect(tooOldFindings(status.members)).to.deep.equal([
      { check: "upgrade", level: "warning", code: "members-outdated", message, remedy },
    ]);
    const ofDevice = await reportsOf(seated.map(({ endpoint }) => endpoint));
    expect(tooOldFindings(ofDevice.versions)[0]?.message).to.match(/ runs 0\.6\.0, \S+ runs <=0\.3\.0$/);
  });

  it("fail the check as other faulty members do: once the rest are no quorum", async () => {
    const check = async (...reported: Reported[]) => {
      const status = await statusWith(...reported);
      return codeOfCall(() => expectSigning(status));
    };
    expect(await check("0.8.0", "0.7.0", "0.7.0", "none")).to.equal("done");
    expect(await check("0.8.0", "0.8.0", "down", "0.6.0")).to.equal("members-outdated");
    expect(await check("none", "none", "none", "none")).to.equal("members-outdated");
    expect(await check("0.8.0", "down", "down", "0.6.0")).to.equal("cannot-sign");
  });
});
