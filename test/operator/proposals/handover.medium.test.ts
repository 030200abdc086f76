/** `mesh handover` on the real contracts. */
import { createPrivateKey } from "node:crypto";

import { expect } from "chai";
import { toBigInt } from "ethers";
import { network } from "hardhat";

import { formatEndpoint } from "../../../src/base/net/endpoint.js";
import { startServer } from "../../../src/base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { CHAIN_PARAMETERS } from "../../../src/committee/client/chains.js";
import { PATH } from "../../../src/committee/core/api.js";
import { conditionOf, encodeStatusReport } from "../../../src/committee/core/condition.js";
import { HANDOVER } from "../../../src/operator/proposals/kinds/handover.js";
import type { AnyProposalKind } from "../../../src/operator/proposals/proposal-kind.js";
import { deployMesh, genesisOf, officeOf, submit, tlsKeyOf } from "../../contracts/mesh.js";
import { newest, release1, release4 } from "../../contracts/releases.js";
import { use } from "../../contracts/move-fixture.js";
import { codeOf } from "../../errors.js";
import { World } from "./world.js";

const kind: AnyProposalKind = HANDOVER;

describe("a proposal to hand over", () => {
  const world = new World();
  afterEach(() => world.close());

  /** Registers a closed port for every member, or for the first the address and key of a server. */
  async function moveMembers(first?: { readonly endpoint: string; readonly secret: bigint }): Promise<void> {
    const { mesh } = world;
    const committee = await mesh.groupKeys.committee();
    for (const [i, member] of mesh.members.filter(({ address }) => committee.includes(address)).entries()) {
      const { endpoint, secret } = (i === 0 && first) || { endpoint: "127.0.0.1:1", secret: BigInt(9_000 + i) };
      await mesh.registry.connect(member).update(await tlsKeyOf(mesh, member.address, secret), endpoint, "geo:u33dc");
    }
  }

  it("warns while a member waits for its share, and names --restored unless it releases that share", async () => {
    await world.open(newest);
    const key = await generateTlsKey();
    const { d = "" } = createPrivateKey({ key: Buffer.from(key), format: "der", type: "pkcs8" }).export({
      format: "jwk",
    });
    let cause: "share" | "copy" = "share";
    const status = {
      time: 9,
      finalisedBlock: 7,
      blockTime: 9,
      certificatePeriodSeconds: 60,
      headNumber: 3,
      generation: 1,
      epoch: 1,
      seat: 1,
    };
    const handle = () => ({ body: encodeStatusReport(status, { ...conditionOf(cause, "a reason"), isAble: false }) });
    const routes = [{ method: "GET", path: PATH.status, handle }] as const;
    const server = await startServer({ port: 0, identity: await tlsIdentity(key), routes, log: silentLogger });
    try {
      await moveMembers({ endpoint: formatEndpoint(server), secret: toBigInt(Buffer.from(d, "base64url")) });
      const account = world.mesh.members[0]?.address;
      const notes = async (options: object) =>
        (await kind.notes(world.ledger, await world.propose(kind, options))).join();
      expect(await notes({})).to.match(new RegExp(`WARNING +${account} .*slashed.*--restored ${account}`));
      expect(await notes({ restored: account }))
        .to.contain("slashed")
        .and.not.to.contain("--restored");
      cause = "copy";
      expect(await notes({})).to.equal("");
    } finally {
      await server.close();
    }
  });

  it("ends only the epoch in which it was made, once, and needs a candidate for every seat", async () => {
    await world.open(newest);
    await moveMembers();
    const { mesh } = world;
    const unsent = await world.propose(kind, { lifetime: "6d" });
    expect(await kind.notes(world.ledger, unsent)).to.deep.equal([]);
    expect(kind.needsLedger(unsent)).to.equal(true);
    const later = { ...unsent, epoch: 2n };
    expect(await codeOf(kind.expectPossible(world.ledger, later))).to.equal("proposal-outdated");
    await world.decide(kind, {});
    expect(await mesh.rotation.endedEpoch()).to.equal(1n);
    expect(await codeOf(world.submit(kind, unsent))).to.equal("handover-under-way");

    await mesh.ceremony.install(officeOf(mesh, 2n));
    expect(await codeOf(world.submit(kind, unsent))).to.equal("proposal-outdated");
    const notes = await kind.notes(world.ledger, await world.propose(kind, {}));
    expect(notes.join()).to.contain("when the committee has passed its probation");

    for (const member of mesh.members.slice(0, 3)) await mesh.registry.connect(member).exit();
    expect(await codeOf(world.propose(kind, {}))).to.equal("too-few-candidates");
  });

  it("releases only the share of a member that it names, also where the epoch cannot end early", async () => {
    await world.open(newest);
    const [account = ""] = await world.mesh.groupKeys.committee();
    const { endpoint } = await world.mesh.registry.validator(account);
    expect(kind.proposed(await world.propose(kind, {})).repair).to.equal(undefined);
    expect(await codeOf(world.propose(kind, { restored: `0x${"11".repeat(20)}` }))).to.equal("not-a-member");

    await world.decide(kind, { restored: account });
    const proposal = await world.propose(kind, { restored: account.toLowerCase() });
    const { repair, description } = kind.proposed(proposal);
    expect(repair).to.include({ account, endpoint, epoch: 1 });
    expect(description).to.contain(`the share of ${account} to the validator at ${endpoint}`);
    expect(await codeOf(world.submit(kind, proposal))).to.equal("handover-under-way");
    for (const change of [{ restored: { account, endpoint: "copy.example:1" } }, { epoch: 2n }])
      expect(await codeOf(kind.expectPossible(world.ledger, { ...proposal, ...change }))).to.equal("proposal-outdated");
    expect(await codeOf(() => kind.parse(kind.format(proposal).replace(account, "../x")))).to.equal("bad-statement");
  });

  for (const [where, deployer, epochSeconds, code] of [
    ["without epochs", newest, 0, "no-rotation"],
    ["with the first contracts", release1, 86_400, "contracts-too-old"],
  ] as const) {
    it(`releases a share in a mesh ${where}, and says that nothing is submitted`, async () => {
      const on = await network.create();
      const mesh = await deployMesh(on, 1n, { deploy: deployer(on) });
      await submit(mesh, await genesisOf(mesh, { epochSeconds }));
      await mesh.ceremony.install(officeOf(mesh));
      await world.serve(await use(mesh));
      const [account] = await mesh.groupKeys.committee();
      const proposal = await world.propose(kind, { restored: account });
      expect(kind.proposed(proposal).repair).to.include({ account, epoch: 1 });
      expect((await kind.changes(proposal, world.ledger.mesh)).join()).to.contain("do not submit it");
      expect(await codeOf(world.submit(kind, proposal))).to.equal(code);
    });
  }

  it("names the alternatives on contracts that cannot end an epoch early", async () => {
    await world.open(release4);
    const refusal = await world.propose(kind, {}).catch((error: unknown) => error);
    expect(refusal).to.include({ code: "contracts-too-old" });
    expect(refusal).to.have.property("advice").that.contains("swarmkeep mesh rekey");
  });
});

describe("the preset for a consortium", () => {
  it("lets a restored member sign within 30 minutes of a request, even after a whole probation and a late phase", () => {
    const { probationHeads, headSeconds, finalityBlocks, phaseSeconds } = CHAIN_PARAMETERS.consortium;
    // The contract waits for 64 blocks if finality is tagged. The ceremony takes some 30, and a block up to 2 s.
    const blocks = 2 * ((finalityBlocks || 64) + 30);
    const watchForCopies = 60;
    expect(probationHeads * headSeconds + blocks + phaseSeconds + watchForCopies).to.be.below(30 * 60);
  });
});
