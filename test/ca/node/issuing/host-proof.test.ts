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

/** Returns a signer's answer to seat 1, which has registered `endpoint`. Only port 2 leads to that member's server. */
async function answerFor(endpoint: string, signerSeat = 2): Promise<unknown> {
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
  const topic = memberTopic({
    signingStatus: { inOffice: () => office } as never,
    meshId,
    issued: {} as never,
    inheritance: { learn: async () => undefined },
    nowSeconds: () => NOW,
    open: ({ port }, ...rest) => openConnection((port === 2 ? own : other).server, ...rest),
  });
  const request = encodeMemberRequest({ account, period: NOW, k: 0, notBefore: NOW, expires: NOW + 600 });
  return codeOf(() => topic({ kind: FROST_KIND.member, number: 0, seat: 1, tlsKey: own.identity.spki, request }));
}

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

  it("needs no proof for loopback, for a host that the certificate omits, or from itself", async () => {
    const answers = [
      await answerFor("127.0.0.1:1"),
      await answerFor("gamma.example:1"),
      await answerFor("beta.example:1", 1),
    ];
    expect(answers).to.deep.equal(["done", "done", "done"]);
  });
});
