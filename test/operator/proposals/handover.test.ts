/** `mesh handover` on the real contracts. */
import { expect } from "chai";
import { network } from "hardhat";

import { CHAIN_PARAMETERS } from "../../../src/committee/client/chains.js";
import { HANDOVER } from "../../../src/operator/proposals/kinds/handover.js";
import type { AnyProposalKind } from "../../../src/operator/proposals/proposal-kind.js";
import { deployMesh, genesisOf, officeOf, submit } from "../../contracts/mesh.js";
import { newest, release1, release4 } from "../../contracts/releases.js";
import { use } from "../../contracts/move-fixture.js";
import { codeOf } from "../../errors.js";
import { World } from "./world.js";

const kind: AnyProposalKind = HANDOVER;

describe("a proposal to hand over", () => {
  const world = new World();
  afterEach(() => world.close());

  it("ends only the epoch in which it was made, once, and needs a candidate for every seat", async () => {
    await world.open(newest);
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
