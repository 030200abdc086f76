/** Grants of subjects, URIs and usages, from the options to the ledger. */
import { expect } from "chai";

import { validNameGrants } from "../../../src/operator/mesh/certification.js";
import { GRANT } from "../../../src/operator/proposals/kinds/grant.js";
import { REGISTRAR_REPLACEMENT } from "../../../src/operator/proposals/kinds/registrar-replacement.js";
import type { AnyProposalKind } from "../../../src/operator/proposals/proposal-kind.js";
import { walletOf } from "../../committee/client/mesh-ledger.js";
import { codeOf } from "../../errors.js";
import { World } from "./world.js";

describe("a grant for profiles", () => {
  const world = new World();
  const kind: AnyProposalKind = GRANT;
  before(() => world.open(({ ethers }) => ethers.deployContract));
  after(() => world.close());

  const propose = (wallet: number, options: object) =>
    world.propose(GRANT, { registrar: walletOf(wallet).address, gatewayCandidates: "0", ...options });
  const described = async (options: object) => kind.proposed(await propose(20, options)).description;
  const spacesOf = async (wallet: number) =>
    (await validNameGrants(world.ledger)).flatMap((one) =>
      one.registrar === walletOf(wallet).address ? one.space : [],
    );

  it("tells operators each name and usage in words, and spells out other alphabets", async () => {
    const text = await described({
      commonName: ["lamp-*"],
      subject: ['O=a", b', "UID=plc-*", "title=\u0430dmin"],
      uri: ["urn:example:*"],
      usage: ["nonRepudiation"],
    });
    expect(text.match(/(?<=and has +)\S.*/g)).to.deep.equal([
      'every common name that begins with "lamp-"',
      'the organisation or group (O) "a\\", b"',
      'every user ID (UID) that begins with "plc-"',
      'the title "\u0430dmin" (spelled "\\u0430dmin")',
      'every URI that begins with "urn:example:"',
      "the usage nonRepudiation, to make binding signatures",
    ]);
    expect(text).not.to.match(/WARNING|grp:/);
  });

  it("warns of the groups of Kubernetes, of all values, and of usages that sign for others", async () => {
    const text = await described({ subject: ["O=System:masters", "UID=*"], usage: ["1.3.6.1.5.5.7.3.3", "2.999.1"] });
    expect(text.match(/(?<=^WARNING: )\S+/gm)).to.deep.equal([
      "O=system:masters",
      "UID=*",
      "usage=codeSigning",
      "usage=2.999.1",
    ]);
  });

  it("refuses another registrar's names at proposal and submission, but shares usages", async () => {
    const early = await propose(21, { subject: ["O=me*"] });
    await world.submit(GRANT, await propose(22, { subject: ["O=meters"], uri: ["urn:me:*"], usage: ["ipsecIKE"] }));
    expect(await codeOf(world.submit(GRANT, early))).to.equal("name-not-allowed");
    expect(await codeOf(propose(21, { uri: ["urn:ME:1"] }))).to.equal("name-not-allowed");
    await world.submit(GRANT, await propose(21, { usage: ["ipsecIKE"] }));
    expect(await spacesOf(21)).to.deep.equal(["usage=ipsecIKE"]);
  });

  it("passes to the account that replaces its registrar, with the same warning", async () => {
    await world.submit(
      GRANT,
      await propose(23, { subject: ["DC=plant"], uri: ["urn:plant:*"], usage: ["codeSigning"] }),
    );
    await world.submit(GRANT, await propose(24, { usage: ["codeSigning"] }));
    const accounts = { registrar: walletOf(23).address, newRegistrar: walletOf(25).address };
    const replacement = await world.propose(REGISTRAR_REPLACEMENT, accounts);
    expect(REGISTRAR_REPLACEMENT.proposed(replacement).description).to.contain("WARNING: usage=codeSigning");
    await world.submit(REGISTRAR_REPLACEMENT, replacement);
    expect([await spacesOf(23), await spacesOf(25)]).to.deep.equal([
      [],
      ["DC=plant", "URI=urn:plant:*", "usage=codeSigning"],
    ]);
  });
});
