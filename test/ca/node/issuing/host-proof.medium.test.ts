/** The hosts in a member's certificate. All names lead to two servers on loopback, one for each operator. */
import { expect } from "chai";
import { hexlify } from "ethers";

import { openConnection } from "../../../../src/base/net/connection.js";
import { endpointHosts } from "../../../../src/base/net/endpoint.js";
import { memberTopic } from "../../../../src/ca/node/issuing/member-certificates.js";
import { FROST_KIND, encodeMemberRequest } from "../../../../src/committee/core/member-messages.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { closeAll, serve } from "../../../base/net/server-fixture.js";
import { codeOf } from "../../../errors.js";
import { applierTo } from "../../../ledger/support/events.js";
import { NOW, identify, makeCrossCertificate, makeRoot, memberFields, meshId, validity } from "../../core/fixtures.js";

const { account } = memberFields();
const PERMITTED = endpointHosts(["alpha.example:1", "beta.example:1", "192.0.2.1:1", "127.0.0.1:1"]);

/** Returns a signer for seat 1, which has registered `endpoint`. Only port 2 leads to that member's server. */
async function signerFor(endpoint: string, signerSeat = 2) {
  const [other, own] = [await serve({ routes: [] }), await serve({ routes: [] })];
  const [projection, root] = [new Projection(), await makeRoot()];
  const apply = applierTo(projection);
  apply("anchor", "GenesisAccepted", { meshId: hexlify(meshId), parameters: { certificatePeriodSeconds: 1n } });
  identify(projection, root);
  const certificate = hexlify(await makeCrossCertificate(root, {}, validity, PERMITTED));
  apply("anchor", "KeysCertified", { generation: 1n, certificate });
  const contact = { tlsPin: hexlify(own.identity.pin), endpoint, scope: "" };
  apply("registry", "ValidatorRegistered", { account: hexlify(account), ...contact, stake: 1n });
  const committee = { generation: 1, accounts: new Map([[1, hexlify(account)]]) };
  const office = { projection, committee, finalised: { timestamp: NOW }, signer: { seat: signerSeat } };
  const dialled: number[] = [];
  const topic = memberTopic({
    signingStatus: { inOffice: () => office } as never,
    meshId,
    issued: {} as never,
    inheritance: { learn: async () => undefined },
    nowSeconds: () => NOW,
    open({ port }, ...rest) {
      dialled.push(port);
      return openConnection((port === 2 ? own : other).server, ...rest);
    },
  });
  const request = encodeMemberRequest({ account, period: NOW, k: 0, notBefore: NOW, expires: NOW + 600 });
  const ask = () =>
    codeOf(() => topic({ kind: FROST_KIND.member, number: 0, seat: 1, tlsKey: own.identity.spki, request }));
  return { ask, dialled };
}

const answerFor = async (endpoint: string, signerSeat?: number) => (await signerFor(endpoint, signerSeat)).ask();

describe("a signer of a member's certificate", () => {
  afterEach(closeAll);

  it("certifies no name or address at or below another operator's host", async () => {
    for (const endpoint of ["alpha.example:1", "broker.alpha.example:1", "192.0.2.1:1"])
      expect(await answerFor(endpoint), endpoint).to.equal("host-unproven");
  });

  it("certifies a host at which the member answers, even beside another member", async () => {
    for (const endpoint of ["beta.example:2", "v.beta.example:2", "alpha.example:2", "192.0.2.1:2"])
      expect(await answerFor(endpoint), endpoint).to.equal("done");
  });

  it("opens one connection at a time for a member, and remembers no failure", async () => {
    const { ask, dialled } = await signerFor("alpha.example:1");
    expect(await Promise.all([ask(), ask(), ask()])).to.deep.equal(Array(3).fill("host-unproven"));
    expect(dialled).to.have.length(1);
    await ask();
    expect(dialled).to.have.length(2);
  });

  it("needs no proof for loopback, for a host that the certificate omits, or from itself", async () => {
    const answers = [
      await answerFor("127.0.0.1:1"),
      await answerFor("gamma.example:1"),
      await answerFor("beta.example:1", 1),
    ];
    expect(answers).to.deep.equal(["done", "done", "done"]);
  });
});
