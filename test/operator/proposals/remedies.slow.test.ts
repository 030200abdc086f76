/** Proposals and a registrar's transactions after a loss of keys, at the contracts of each release. */
import { expect } from "chai";
import { ZeroAddress, hexlify, id } from "ethers";
import { network } from "hardhat";

import { LateRecords } from "../../../src/ledger/late-records.js";
import type { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { expectRoom, grantOf, offerFleet, takeFleet } from "../../../src/fleet/grants.js";
import { scopeOfNameSpace } from "../../../src/ca/core/names/name-grants.js";
import { withSender } from "../../../src/committee/client/ledger.js";
import { validNameGrants } from "../../../src/operator/mesh/certification.js";
import { readMeshState } from "../../../src/committee/client/mesh-state.js";
import { expectEnoughMembers } from "../../../src/operator/mesh/migration.js";
import { parseProposal } from "../../../src/operator/proposals/kinds.js";
import type { AnyProposalKind } from "../../../src/operator/proposals/proposal-kind.js";
import { ADMISSION } from "../../../src/operator/proposals/kinds/admission.js";
import { GRANT_CANCELLATION } from "../../../src/operator/proposals/kinds/grant-cancellation.js";
import { GRANT } from "../../../src/operator/proposals/kinds/grant.js";
import { REGISTRAR_REPLACEMENT } from "../../../src/operator/proposals/kinds/registrar-replacement.js";
import { REMOVAL } from "../../../src/operator/proposals/kinds/removal.js";
import { REVOCATION } from "../../../src/operator/proposals/kinds/revocation.js";
import {
  ROOT_CANCELLATION,
  ROOT_REPLACEMENT,
  proposedRoot,
} from "../../../src/operator/proposals/kinds/root-replacement.js";
import { TRANSFER } from "../../../src/operator/proposals/kinds/transfer.js";
import { exitInWords } from "../../../src/operator/validators/stake.js";
import { successionValues } from "../../../src/ca/core/roots/root-steps.js";
import { p256HolderOf } from "../../../src/testing/keys.js";
import { makeRoot, p256Holder } from "../../ca/core/fixtures.js";
import { FAR, ROOT_SECRET, deployMesh, genesisOf, officeOf, submit, word } from "../../contracts/mesh.js";
import { FIRST_BATCH, giveGrant, install, prepare } from "../../contracts/move-fixture.js";
import { ShardMapState } from "../../../src/shards/ledger/shard-map-state.js";
import { ALL_RELEASES } from "../../contracts/releases.js";
import { codeOf } from "../../errors.js";
import { REGISTRAR, walletOf } from "../../committee/client/mesh-ledger.js";
import { World } from "./world.js";

const [HEIR, FRESH] = [walletOf(9), walletOf(10).address];
const failure = async (work: Promise<unknown>) => (await work.catch((error: unknown) => error)) as SwarmkeepError;

for (const [release, deployer] of ALL_RELEASES.slice(0, 2)) {
  describe(`remedies at contracts of release ${release}`, () => {
    const world = new World();
    before(() => world.open(deployer));
    after(() => world.close());

    it("revoke devices and fleets, and name those that were added since the proposal", async () => {
      const { revocations, fleets, registrar } = world.mesh;
      const proposal = await world.propose(REVOCATION, { fleet: ["2"], device: ["3", "298-511"] });
      await fleets.connect(registrar).appendBatch(2, word(12), 1_024, 20);
      await world.submit(REVOCATION, proposal);
      expect([await revocations.revoked(0), await revocations.revoked(1)]).to.deep.equal([10n, 3n << 42n]);
      const all = await world.propose(REVOCATION, { fleet: ["2"] });
      await fleets.connect(registrar).appendBatch(2, word(13), 1_280, 5);
      await world.submit(REVOCATION, all);
      const [fleet, grant] = await REVOCATION.notes(world.ledger, all as never);
      expect(fleet).to.equal("Fleet 2 has 20 of them, and 5 other devices that are not revoked.");
      expect(grant).to.contain(`${registrar.address} can register`).and.contain("mesh migrate");
    });

    it("that need new contracts are refused with the way there", async () => {
      for (const attempt of [
        () => world.propose(GRANT_CANCELLATION, { grant: ["1"] }),
        () => world.propose(TRANSFER, { fleet: ["1"], grant: "1" }),
        () => world.propose(REMOVAL, { account: walletOf(0).address }),
        () => withSender(world.ledger.endpoint, REGISTRAR, (sender) => offerFleet(world.ledger, sender, 1n, FRESH)),
        () => withSender(world.ledger.endpoint, REGISTRAR, (sender) => takeFleet(world.ledger, sender, 1n, 1n)),
      ]) {
        const { code, advice } = await failure(attempt());
        expect([code, advice.includes("swarmkeep mesh migrate")]).to.deep.equal(["contracts-too-old", true]);
      }
      const taken = await failure(world.propose(ADMISSION, {}, { account: FRESH, operator: word(1) }));
      expect([taken.code, taken.advice.includes("another operator name")]).to.deep.equal(["operator-taken", true]);
    });

    it("say how a grant is counted, where it is made and where it is used up", async () => {
      const counting = release === 2 ? "multiple of 256" : "each device counts once";
      const options = { registrar: FRESH, scope: ["grp:city"], indexes: "200", gatewayCandidates: "0" };
      expect((await GRANT.notes(world.ledger, (await world.propose(GRANT, options)) as never)).join()).to.contain(
        counting,
      );
      expect((await failure(expectRoom(world.ledger, 1n, 2_000_000))).message).to.contain(counting);
    });

    it("are all there after a move, which a proposed revocation outlasts", async () => {
      const proposal = await world.propose(REVOCATION, { device: ["4"] });
      const next = await prepare(world.mesh);
      await next.groupKeys.takeOver();
      await world.reopen();
      await world.submit(REVOCATION, proposal);
      expect(await next.revocations.isRevoked(4)).to.equal(true);
      await giveGrant(next, HEIR.address);
      await world.decide(GRANT_CANCELLATION, { registrar: REGISTRAR.address });
      await world.decide(TRANSFER, { fleet: ["1"], grant: "2" });
      expect(await world.fleets()).to.deep.equal([
        [2n, HEIR.address],
        [1n, ZeroAddress],
      ]);

      await world.mesh.revocations.connect(world.mesh.registrar).hold(FIRST_BATCH, [0], [1n]);
      await world.mesh.shards.connect(world.mesh.registrar).invalidate(1, 0, 3);
      const { endpoint, places, addresses } = world.ledger;
      const Shards = ShardMapState;
      const state = async () =>
        (await readMeshState(world.ledger, { contracts: ["revocations", "shards"], parts: [Shards] })).projection;
      const between = { provider: endpoint.provider, former: places.first.addresses, next: addresses };
      const { calls, unconfirmed } = await new LateRecords({ ...between, from: 0, state, Shards }).differences();
      expect([...calls, ...unconfirmed], "members copy nothing that the thief does at the old contracts").to.deep.equal(
        [],
      );
    });
  });
}

describe("remedies at the current contracts", () => {
  const world = new World();
  let restore: () => Promise<void>;
  before(async () => {
    await world.open(({ ethers }) => ethers.deployContract);
    await giveGrant(world.mesh, HEIR.address);
    ({ restore } = await world.mesh.on.networkHelpers.takeSnapshot());
  });
  afterEach(async () => {
    await restore();
    await world.reopen();
  });
  after(() => world.close());

  it("revoke a fleet that needs several transactions, and continue after an interruption", async () => {
    const { fleets, registrar, revocations } = world.mesh;
    await fleets.connect(registrar).appendBatch(2, word(12), 1_024, 140_000);
    const proposal = await world.propose(REVOCATION, { fleet: ["2"] });
    const listed = () => Promise.all([1_024, 141_023, 0].map((index) => revocations.isRevoked(index)));
    world.answers = 1;
    await failure(world.submit(REVOCATION, proposal));
    expect(await listed()).to.deep.equal([true, false, false]);
    world.answers = Infinity;
    await world.submit(REVOCATION, proposal);
    expect(await listed()).to.deep.equal([true, true, false]);
    expect(await codeOf(world.submit(REVOCATION, proposal))).to.equal("proposal-outdated");
  });

  it("cancel all grants of a registrar with their names, and transfer all its fleets, also during a move", async () => {
    await giveGrant(world.mesh, REGISTRAR.address, { scopes: [scopeOfNameSpace("example.com")] });
    expect(await validNameGrants(world.ledger)).to.have.length(1);
    const next = await prepare(world.mesh);
    await world.reopen();
    const transfer = await world.propose(TRANSFER, { fromGrant: ["1"], grant: "2" });
    await world.decide(GRANT_CANCELLATION, { registrar: REGISTRAR.address });
    expect(await world.fleets()).to.deep.equal([
      [1n, ZeroAddress],
      [1n, ZeroAddress],
    ]);
    await world.submit(TRANSFER, transfer);
    await next.groupKeys.takeOver();
    await world.reopen();
    expect(await world.fleets()).to.deep.equal([
      [2n, HEIR.address],
      [2n, HEIR.address],
    ]);
    expect(await validNameGrants(world.ledger)).to.deep.equal([]);
    expect(await codeOf(grantOf(world.ledger, REGISTRAR.address, undefined))).to.equal("no-grant");
  });

  it("replace a registrar whose grant was cancelled before, once", async () => {
    await world.decide(GRANT_CANCELLATION, { grant: ["1"] });
    const proposal = await world.propose(REGISTRAR_REPLACEMENT, { grant: ["1"], newRegistrar: FRESH });
    await world.submit(REGISTRAR_REPLACEMENT, proposal);
    expect(await world.fleets()).to.deep.equal([
      [3n, FRESH],
      [3n, FRESH],
    ]);
    expect(await codeOf(world.submit(REGISTRAR_REPLACEMENT, proposal))).to.equal("proposal-outdated");
  });

  it("replace a registrar with the rest of its budget, and warn operators of a fleet that another one has", async () => {
    const { ledger, mesh } = world;
    const { remaining } = await mesh.fleets.grantOf(1);
    const proposal = await world.propose(REGISTRAR_REPLACEMENT, { registrar: REGISTRAR.address, newRegistrar: FRESH });
    await withSender(ledger.endpoint, REGISTRAR, (sender) => offerFleet(ledger, sender, 1n, HEIR.address));
    await withSender(ledger.endpoint, HEIR, (sender) => takeFleet(ledger, sender, 1n, undefined));
    expect(REGISTRAR_REPLACEMENT.needsLedger(proposal)).to.equal(true);
    const warnings = (await REGISTRAR_REPLACEMENT.notes(ledger, proposal)).filter((note) => note.includes("WARNING"));
    expect(warnings.join()).to.contain(`Fleet 1 now has the registrar ${HEIR.address}`).and.not.contain("Fleet 2");
    world.answers = 1;
    await failure(world.submit(REGISTRAR_REPLACEMENT, proposal));
    world.answers = Infinity;
    await world.submit(REGISTRAR_REPLACEMENT, proposal);
    expect(await world.fleets()).to.deep.equal([
      [3n, FRESH],
      [3n, FRESH],
    ]);
    expect((await mesh.fleets.grantOf(3)).remaining).to.equal(remaining);
  });

  it("choose the only grant that covers a fleet's scope", async () => {
    await giveGrant(world.mesh, REGISTRAR.address, { scopes: ["grp:depot"] });
    const chosen = await grantOf(world.ledger, REGISTRAR.address, undefined, { needed: ["grp:depot/north"] });
    expect([...chosen.scopes]).to.deep.equal(["grp:depot"]);
  });

  it("choose a grant that ends later only if it is no smaller", async () => {
    const chosen = () => grantOf(world.ledger, REGISTRAR.address, undefined);
    const { indexes, expiry } = await chosen();
    await giveGrant(world.mesh, REGISTRAR.address, { expiry: expiry + 1n, indexes: 1n });
    expect(await codeOf(chosen())).to.equal("no-grant");
    await giveGrant(world.mesh, REGISTRAR.address, { expiry: expiry + 2n, indexes });
    expect(await chosen()).to.include({ expiry: expiry + 2n });
  });

  it("let a registrar hand a fleet over, and continue one under its second grant", async () => {
    const { ledger, mesh } = world;
    await giveGrant(mesh, REGISTRAR.address);
    await withSender(ledger.endpoint, REGISTRAR, async (sender) => {
      await offerFleet(ledger, sender, 1n, HEIR.address);
      await takeFleet(ledger, sender, 2n, undefined);
    });
    await withSender(ledger.endpoint, HEIR, (sender) => takeFleet(ledger, sender, 1n, undefined));
    expect(await world.fleets()).to.deep.equal([
      [2n, HEIR.address],
      [3n, REGISTRAR.address],
    ]);
    expect(await codeOf(grantOf(ledger, REGISTRAR.address, undefined))).to.equal("no-grant");
    await mesh.fleets.connect(mesh.registrar).appendBatch(2, word(12), 1_024, 1_000);
    expect((await failure(expectRoom(ledger, 3n, 1))).advice).to.contain("fleet take");
    expect(await grantOf(ledger, REGISTRAR.address, undefined), "the one with room").to.include({ grantId: 1n });
  });

  it("replace a validator under its operator", async () => {
    const member = { account: FRESH, operator: word(1) };
    expect((await failure(world.propose(ADMISSION, {}, member))).advice).to.contain("swarmkeep mesh remove");
    await world.decide(REMOVAL, {}, member);
    expect(await world.mesh.registry.candidateOf(word(1))).to.equal(FRESH);
    expect(await codeOf(world.propose(REMOVAL, { account: walletOf(0).address }))).to.equal("not-a-candidate");
  });

  it("show an operator's name only if it matches the hash in the statement or on the ledger", async () => {
    const name = "North\n\u001b[2K";
    const [shown, member] = [String.raw`"North\n\u001b[2K"`, { account: FRESH, operator: id(name), name }];
    const admission = await world.propose(ADMISSION, {}, member);
    const renamed = ADMISSION.format(admission as never).replace("North", "South");
    expect(parseProposal(ADMISSION.format(admission as never)).description).to.include(`operator ${shown}\n`);
    expect(() => parseProposal(renamed)).to.throw("invalid name");
    await world.submit(ADMISSION, admission);

    const kind: AnyProposalKind = REMOVAL;
    const removal = await world.propose(kind, {}, { ...member, account: REGISTRAR.address });
    expect(kind.proposed(removal).description).not.to.include("North");
    expect(await kind.notes(world.ledger, removal)).to.deep.equal([`Its operator is ${shown}.`]);
    const other = kind.parse(kind.format(removal).replace("North", "South"));
    expect(await kind.notes(world.ledger, other)).to.deep.equal([]);
    expect(await codeOf(kind.expectPossible(world.ledger, other))).to.equal("bad-statement");
  });

  it("change an operator's ledger node only on request, and remove none without a check on the ledger", async () => {
    const [name, node] = ["north", { name: "north" }];
    const member = { account: FRESH, operator: id(name), name, node };
    const changeBy = async (kind: AnyProposalKind, options: object, file?: object) => {
      const proposal = await world.propose(kind, options, file);
      return [kind.proposed(proposal).nodeChange, kind.needsLedger(proposal)];
    };
    const coin = 1_000n * 10n ** 18n + 10n * (await world.mesh.anchor.minimumStake());
    const joins = { node, coin, account: FRESH };
    expect(await changeBy(ADMISSION, {}, member)).to.deep.equal([{ name, leaves: false, joins }, false]);
    expect(await changeBy(ADMISSION, { withoutNode: true }, member)).to.deep.equal([undefined, false]);
    await world.decide(ADMISSION, {}, member);

    const next = { ...member, account: REGISTRAR.address };
    expect(await changeBy(REMOVAL, { account: FRESH })).to.deep.equal([undefined, false]);
    expect(await changeBy(REMOVAL, {}, next)).to.deep.equal([undefined, false]);
    expect(await changeBy(REMOVAL, { operator: name })).to.deep.equal([{ name, leaves: true, joins: undefined }, true]);
    expect(await changeBy(REMOVAL, { operator: name }, next)).to.deep.equal([
      { name, leaves: true, joins: { ...joins, account: next.account } },
      true,
    ]);
    for (const file of [undefined, next]) {
      expect(await codeOf(world.propose(REMOVAL, { operator: "south" }, file))).to.equal("other-operator");
    }
    await world.decide(REMOVAL, { operator: name });
    expect(await world.mesh.registry.candidateOf(id(name))).to.equal(ZeroAddress);
  });

  it("name no successor while removed members have seats that the move needs", async () => {
    await world.decide(REMOVAL, { account: walletOf(0).address });
    await expectEnoughMembers(world.ledger);
    await world.decide(REMOVAL, { account: walletOf(1).address });
    const { code, message } = await failure(expectEnoughMembers(world.ledger));
    expect([code, message.includes(`${walletOf(1).address} was removed`)]).to.deep.equal([
      "committee-cannot-move",
      true,
    ]);
  });

  it("tell an exiting member if too few candidates would remain", async () => {
    const said = () => withSender(world.ledger.endpoint, walletOf(0), (sender) => exitInWords(world.ledger, sender));
    expect((await said()).join())
      .to.contain("keeps its seat")
      .and.not.contain("That needs");
    for (const member of world.mesh.members.slice(4, 6)) await world.mesh.registry.connect(member).exit();
    expect(await said()).to.include("That needs 4 registered candidates, and there are 3 others.");
  });

  it("are refused before any approval if they cannot succeed", async () => {
    await giveGrant(world.mesh, HEIR.address, { scopes: ["grp:other"] });
    const known = walletOf(1).address;
    for (const [code, kind, options, member] of [
      ["no-such-device", REVOCATION, { device: ["300"] }],
      ["bad-device", REVOCATION, { device: ["9-3"] }],
      ["no-such-fleet", REVOCATION, { fleet: ["3"] }],
      ["no-such-fleet", REVOCATION, { registrar: FRESH }],
      ["already-revoked", REVOCATION, { fleet: ["2"] }],
      ["option-missing", REVOCATION, {}],
      ["no-such-grant", GRANT_CANCELLATION, { grant: ["4"] }],
      ["no-grant", GRANT_CANCELLATION, { registrar: FRESH }],
      ["bad-transfer", TRANSFER, { fleet: ["1"], grant: "1" }],
      ["bad-transfer", TRANSFER, { fleet: ["1"], grant: "3" }],
      ["no-such-fleet", TRANSFER, { fromGrant: ["2"], grant: "1" }],
      ["not-a-candidate", REMOVAL, { account: FRESH }],
      ["other-operator", REMOVAL, {}, { account: FRESH, operator: word(77) }],
      ["other-operator", REMOVAL, { account: known }, { account: FRESH, operator: word(1) }],
      ["account-known", REMOVAL, {}, { account: known, operator: word(1) }],
      ["account-known", ADMISSION, {}, { account: known, operator: word(77) }],
    ] as const) {
      expect(await codeOf(world.propose(kind, options, member)), JSON.stringify(options)).to.equal(code);
    }
  });

  it("are refused after a later transfer, and after their expiry", async () => {
    await giveGrant(world.mesh, FRESH);
    const [transfer, revocation] = [
      await world.propose(TRANSFER, { fleet: ["1"], grant: "3" }),
      await world.propose(REVOCATION, { device: ["0"] }),
    ];
    await world.decide(TRANSFER, { fleet: ["1"], grant: "2" });
    expect((await failure(world.submit(TRANSFER, transfer))).message).to.contain("has transferred fleet 1 since");
    await world.mesh.on.networkHelpers.time.increase(8 * 86_400);
    expect((await failure(world.submit(REVOCATION, revocation))).message).to.contain("it expired at");
  });
});

describe("a replacement of the root by a spare key", () => {
  const world = new World();
  after(() => world.close());

  it("is cancelled by a proposal while it waits", async () => {
    const mesh = await deployMesh(await network.create(), 1n, { isGenuine: true });
    await submit(mesh, await genesisOf(mesh));
    await install(mesh, officeOf(mesh));
    await world.serve(mesh);
    const spare = p256Holder("spare");
    const fields = {
      number: 1n,
      certificate: hexlify(await makeRoot(spare)),
      isSpare: 1n,
      overlapUntil: 0n,
      expiry: FAR,
    };
    const proposal = await ROOT_REPLACEMENT.propose(world.ledger, fields, async () => "");
    const naming = await mesh.digest(mesh.anchor, "RootSuccession", successionValues(1, proposedRoot(fields), true));
    const signatures = {
      old: p256HolderOf(ROOT_SECRET).sign(naming),
      next: spare.sign(ROOT_REPLACEMENT.digest(proposal)),
    };
    const signed = { ...proposal, signatures };
    await world.submit(ROOT_REPLACEMENT, signed);

    await world.decide(ROOT_CANCELLATION, {});
    expect(await codeOf(world.propose(ROOT_CANCELLATION, {}))).to.equal("no-waiting-root");
  });
});
