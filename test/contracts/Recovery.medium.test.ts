/**
 * Recovery by the root CA on the contracts: who may request and cancel it, and why a stolen root key is not sufficient.
 */
import { expect } from "chai";
import { AbiCoder, getBytes, id, keccak256 } from "ethers";

import { GENERATIONS_SLOTS, RECOVERY_SLOTS, bitsOf, stolenGeneration } from "../../src/ledger/storage-layout.js";
import { Phase, STAKE, present, register, type Member } from "./ceremony-fixture.js";
import {
  type Asked,
  Stage,
  WINDOW,
  contractsOf,
  named,
  operatorOfRecovery,
  passWindow,
  signed,
  takeOfficeByRecovery,
} from "./recovery-fixture.js";
import {
  handOver,
  newKeysToAcknowledge,
  refreshAll,
  reshareToDealing,
  seatsUpTo,
  joinNewKeyCeremony,
  startResharing,
  swarmSign,
  takeTurn,
} from "./rotation-fixture.js";
import { savedInOffice } from "./saved-meshes.js";
import { saveTransactionTime } from "./savings.js";

describe("a recovery by the root CA", () => {
  saveTransactionTime();

  it("cannot be prevented by a holder of the keys that admits others with its members' operators", async () => {
    const mesh = await savedInOffice(4, 8);
    const { recovery } = await contractsOf(mesh);
    const { registry } = mesh;
    const { ethers } = mesh.chain;
    const expiry = 5_000_000_000n;
    const admit = async (operator: string) => {
      const account = ethers.Wallet.createRandom().address;
      const values = { account: getBytes(account), operator: getBytes(operator), expiry };
      return registry.admit(account, operator, expiry, swarmSign(mesh, registry, "Admission", values));
    };
    const members = Array.from({ length: 4 }, (_, i) => ({
      account: ethers.Wallet.createRandom().address,
      operator: id(`stranger ${i}`),
    })).toSorted((a, b) => (a.account.toLowerCase() < b.account.toLowerCase() ? -1 : 1));
    // An operator that the recovery would assign to another member is not accepted either.
    const [first, second, third, fourth] = members.map(({ account }) => account) as [string, string, string, string];
    members[2] = { account: third, operator: operatorOfRecovery(fourth) };
    await recovery.requestRecovery(...(await signed(mesh, { members })));

    for (const { account, operator } of members.slice(0, 2)) {
      await admit(operator);
      await admit(keccak256(AbiCoder.defaultAbiCoder().encode(["address", "bytes32"], [account, operator])));
      await expect(admit(operatorOfRecovery(account))).to.be.revertedWithCustomError(registry, "InvalidMember");
    }
    await passWindow(mesh);
    await recovery.beginRecovery(1);
    for (const account of [first, second, third]) {
      const { state, operator } = await registry.validator(account);
      expect([state, operator]).to.deep.equal([1n, operatorOfRecovery(account).toLowerCase()]);
      expect(await registry.candidateOf(operator)).to.equal(account);
    }
    expect((await registry.validator(fourth)).operator).to.equal(members[3]?.operator);
  });

  it("refuses calls of members of the larger committee before it", async () => {
    const mesh = await savedInOffice(7, 11);
    const former = mesh.seated;
    const { recovery } = await contractsOf(mesh);
    await recovery.requestRecovery(...(await signed(mesh)));
    await passWindow(mesh);
    await recovery.beginRecovery(1);
    await recovery.startRecovery(1);
    await joinNewKeyCeremony(mesh);
    const refused = async (call: Promise<unknown>): Promise<void> => {
      await expect(call).to.be.revertedWithCustomError(mesh.ceremony, "NotSeated");
    };
    for (const seat of [5, 6, 7]) await refused(mesh.accept(seat, present(former[seat - 1], "former member")));
    await mesh.seatAll();
    for (const seat of [5, 6, 7]) {
      await refused(mesh.as(present(former[seat - 1], "former member")).deal(mesh.id, 1, seat, "0x", []));
    }
    await mesh.dealAll();
    await mesh.advance();
    const good = await mesh.goodDealings();
    for (const seat of [5, 6, 7]) {
      const as = mesh.as(present(former[seat - 1], "former member"));
      await refused(as.acknowledge(mesh.id, 1, seat, good, new Uint8Array(32).fill(1)));
    }
  });

  it("of lost keys waits for its window, and then gives new keys to the members named by the root CA", async () => {
    const mesh = await savedInOffice(4, 8);
    const { recovery, generations } = await contractsOf(mesh);
    const before = await mesh.groupKeys.office();
    await expect(recovery.requestRecovery(...(await signed(mesh)))).to.emit(recovery, "RecoveryRequested");
    const { until } = await recovery.standing();
    await expect(recovery.beginRecovery(1)).to.be.revertedWithCustomError(recovery, "WindowLasts");
    await expect(recovery.startRecovery(1))
      .to.be.revertedWithCustomError(recovery, "WrongStage")
      .withArgs(Stage.Requested, Stage.Begun);
    // A running handover of a committee that has lost its shares.
    await reshareToDealing(mesh);
    if (BigInt(await mesh.chain.networkHelpers.time.latest()) <= until) await passWindow(mesh);
    await expect(recovery.beginRecovery(1)).to.emit(recovery, "RecoveryBegun").withArgs(1n);
    await expect(recovery.startRecovery(1))
      .to.emit(mesh.ceremony, "AttemptFailed")
      .to.emit(generations, "RecoveryStarted")
      .withArgs(3n, 2n);
    await expect(recovery.startRecovery(1)).to.be.revertedWithCustomError(mesh.ceremony, "CeremonyRunning");

    await takeOfficeByRecovery(mesh);
    const office = await mesh.groupKeys.office();
    expect([office.generation, office.epoch]).to.deep.equal([2n, 2n]);
    expect(office.edKey).not.to.equal(before.edKey);
    expect([...office.committee]).to.have.members(mesh.members.slice(-4).map(({ wallet }) => wallet.address));
    expect(await recovery.isUnderWay()).to.equal(false);
    await expect(recovery.startRecovery(1)).to.be.revertedWithCustomError(recovery, "WrongGeneration");
    await handOver(mesh);
    expect((await mesh.groupKeys.office()).edKey).to.equal(office.edKey);
  });

  it("is requested only by the root CA, for the current keys, once for each number, with members in ascending order", async () => {
    const mesh = await savedInOffice(4, 8);
    const { recovery } = await contractsOf(mesh);
    const [request, r, s] = await signed(mesh);
    const refused = (change: Asked) => {
      const members = (change.members ?? request.members).map((member) => ({ ...member }));
      return recovery.requestRecovery({ ...request, ...change, members }, r, s);
    };
    const others = named(mesh, mesh.members.slice(0, 4));
    for (const change of [{ isCompromised: true }, { members: others }]) {
      await expect(refused(change)).to.be.revertedWithCustomError(recovery, "InvalidRootSignature");
    }
    await expect(recovery.requestRecovery(request, s, r)).to.be.revertedWithCustomError(
      recovery,
      "InvalidRootSignature",
    );
    await expect(refused({ generation: 2n }))
      .to.be.revertedWithCustomError(recovery, "WrongGeneration")
      .withArgs(2n, 1n);
    for (const number of [0n, 2n]) {
      await expect(refused({ number })).to.be.revertedWithCustomError(recovery, "WrongRequest").withArgs(number, 1n);
    }
    await expect(refused({ members: request.members.slice(1) }))
      .to.be.revertedWithCustomError(recovery, "InvalidMembers")
      .withArgs(3n);
    const [first, second, ...rest] = request.members;
    for (const members of [
      [present(second, "member"), present(first, "member"), ...rest],
      [present(first, "member"), present(first, "member"), ...rest],
    ]) {
      await expect(refused({ members })).to.be.revertedWithCustomError(recovery, "UnorderedMember");
    }
    await recovery.requestRecovery(request, r, s);
    await expect(recovery.requestRecovery(request, r, s)).to.be.revertedWithCustomError(recovery, "WrongRequest");
  });

  it("is cancelled by the swarm, so that a stolen root key has no effect", async () => {
    const mesh = await savedInOffice(4, 8);
    const { recovery } = await contractsOf(mesh);
    const cancellation = (number: bigint, seats?: readonly number[]) =>
      swarmSign(mesh, recovery, "RecoveryCancellation", { number }, seats);
    await expect(recovery.cancelRecovery(1, cancellation(1n))).to.be.revertedWithCustomError(recovery, "WrongRequest");
    await recovery.requestRecovery(...(await signed(mesh)));
    const tooFew = cancellation(1n, [1, 2]);
    await expect(recovery.cancelRecovery(1, tooFew)).to.be.revertedWithCustomError(recovery, "InvalidSwarmSignature");
    await expect(recovery.cancelRecovery(1, cancellation(1n)))
      .to.emit(recovery, "RecoveryCancelled")
      .withArgs(1n);
    await passWindow(mesh);
    await expect(recovery.beginRecovery(1))
      .to.be.revertedWithCustomError(recovery, "WrongStage")
      .withArgs(Stage.Cancelled, Stage.Requested);

    // The next request requires another cancellation, which the swarm can also give after the window.
    await recovery.requestRecovery(...(await signed(mesh, { number: 2n })));
    await expect(recovery.cancelRecovery(2, cancellation(1n))).to.be.revertedWithCustomError(
      recovery,
      "InvalidSwarmSignature",
    );
    await passWindow(mesh);
    await expect(recovery.cancelRecovery(2, cancellation(2n))).to.emit(recovery, "RecoveryCancelled");
  });

  for (const end of ["a cancellation", "the expiry of its request"]) {
    it(`activates no keys after ${end}`, async () => {
      const mesh = await savedInOffice(4, 8);
      const { recovery, generations } = await contractsOf(mesh);
      const cancellation = swarmSign(mesh, recovery, "RecoveryCancellation", { number: 1n });
      await recovery.requestRecovery(...(await signed(mesh)));
      await passWindow(mesh);
      await recovery.beginRecovery(1);
      if (end !== "a cancellation") await mesh.chain.networkHelpers.time.increaseTo((await recovery.expiry()) - 300n);
      await recovery.startRecovery(1);
      await joinNewKeyCeremony(mesh);
      const derived = await newKeysToAcknowledge(mesh);
      const signature = mesh.sign(derived, seatsUpTo(3), mesh.activationDigest(derived, mesh.meshId, 2n, 2n));
      await generations.activateRecovery.staticCall(mesh.id, 1, derived.outcome, signature);

      if (end === "a cancellation") await recovery.cancelRecovery(1, cancellation);
      else await mesh.chain.networkHelpers.time.increase(300);
      await expect(generations.activateRecovery(mesh.id, 1, derived.outcome, signature)).to.be.revertedWithCustomError(
        generations,
        "RecoveryLapsed",
      );
      expect(await recovery.isUnderWay()).to.equal(false);
    });
  }

  for (const isCompromised of [false, true]) {
    it(`expires 30 days after its window if nobody carries it out, for ${isCompromised ? "stolen" : "lost"} keys`, async () => {
      const mesh = await savedInOffice(4, 8);
      const { recovery } = await contractsOf(mesh);
      const { time } = mesh.chain.networkHelpers;
      await recovery.requestRecovery(...(await signed(mesh, { isCompromised })));
      const expiry = BigInt(await time.latest()) + (isCompromised ? 0n : WINDOW) + 30n * 86_400n;
      await time.increaseTo(expiry);
      expect((await recovery.standing()).stage).to.equal(Stage.Requested);

      const member = recovery.connect(mesh.memberAt(1).wallet);
      await expect(isCompromised ? member.declareCompromise(1) : member.beginRecovery(1))
        .to.be.revertedWithCustomError(recovery, "WrongStage")
        .withArgs(Stage.Expired, Stage.Requested);
    });
  }

  it("of compromised keys requires declarations by more than a third of the committee, and no signature by these keys stops it", async () => {
    const mesh = await savedInOffice(4, 8);
    const { recovery, generations } = await contractsOf(mesh);
    await recovery.requestRecovery(...(await signed(mesh, { isCompromised: true })));
    const cancellation = swarmSign(mesh, recovery, "RecoveryCancellation", { number: 1n });
    await expect(recovery.cancelRecovery(1, cancellation)).to.be.revertedWithCustomError(recovery, "NotCancellable");
    await passWindow(mesh);
    const declare = (member: Member) => recovery.connect(member.wallet).declareCompromise(1);
    const [one, two] = mesh.seated;
    await declare(present(one, "member"));
    await expect(declare(present(one, "member"))).to.be.revertedWithCustomError(recovery, "AlreadyDeclared");
    const outsider = present(mesh.members.at(-1), "outsider");
    await expect(declare(outsider))
      .to.be.revertedWithCustomError(recovery, "NotInOffice")
      .withArgs(outsider.wallet.address);
    await expect(recovery.beginRecovery(1))
      .to.be.revertedWithCustomError(recovery, "TooFewDeclarations")
      .withArgs(1n, 2n);
    await declare(present(two, "member"));
    const stolen = async () =>
      stolenGeneration(
        BigInt(await mesh.chain.networkHelpers.getStorageAt(await recovery.getAddress(), RECOVERY_SLOTS.standing)),
      );
    expect(await stolen()).to.equal(undefined);
    await recovery.beginRecovery(1);
    expect(await stolen(), "as validators prove it").to.equal(1n);
    // A holder of the keys can no longer start a re-key, and a handover is abandoned.
    const rekey = { generation: 2n, ceremony: await mesh.ceremony.current(), expiry: 5_000_000_000n };
    await expect(
      generations.startRekey(rekey.generation, rekey.expiry, swarmSign(mesh, generations, "RekeyAfter", rekey)),
    ).to.be.revertedWithCustomError(generations, "RecoveryUnderWay");
    await refreshAll(mesh);
    await takeTurn(mesh);
    await startResharing(mesh);
    await recovery.startRecovery(1);
    const stored = await mesh.chain.networkHelpers.getStorageAt(
      await generations.getAddress(),
      GENERATIONS_SLOTS.recovery,
    );
    expect(bitsOf(BigInt(stored), 8n, 64n), "as validators prove it").to.equal(await mesh.ceremony.current());
    await takeOfficeByRecovery(mesh);
    expect(await mesh.groupKeys.generation()).to.equal(2n);
  });

  it("of lost keys accepts no declarations", async () => {
    const mesh = await savedInOffice(4, 8);
    const { recovery } = await contractsOf(mesh);
    await recovery.requestRecovery(...(await signed(mesh)));
    await expect(recovery.connect(mesh.memberAt(1).wallet).declareCompromise(1)).to.be.revertedWithCustomError(
      recovery,
      "NotCompromised",
    );
  });

  it("admits new members, waits until they are registered, and can be started again after a failed attempt", async () => {
    const mesh = await savedInOffice(4, 8);
    const { recovery, generations } = await contractsOf(mesh);
    await expect(mesh.registry.acceptRecovery([])).to.be.revertedWithCustomError(mesh.registry, "WrongCaller");
    await expect(generations.startRecovery([])).to.be.revertedWithCustomError(generations, "WrongCaller");
    const { ethers, networkHelpers } = mesh.chain;
    const strangers: Member[] = [];
    for (let i = 0; i < 4; i++) {
      const wallet = ethers.Wallet.createRandom().connect(ethers.provider) as unknown as Member["wallet"];
      await networkHelpers.setBalance(wallet.address, 10n * STAKE);
      strangers.push({ wallet, secret: 0n });
    }
    // An operator that already has a candidate, and new ones.
    const members = named(mesh, strangers).map(({ account }, i) => ({
      account,
      operator: i === 0 ? id("operator 0") : id(`stranger ${i}`),
    }));
    await recovery.requestRecovery(...(await signed(mesh, { members })));
    await passWindow(mesh);
    await recovery.beginRecovery(1);
    await expect(recovery.startRecovery(1)).to.be.revertedWithCustomError(recovery, "TooFewEligible").withArgs(0n, 3n);
    mesh.members.push(...strangers);
    for (const stranger of strangers.slice(0, 3)) await register(mesh, stranger);
    await recovery.startRecovery(1);
    await joinNewKeyCeremony(mesh);
    await mesh.advanceLate();
    await mesh.advanceLate().catch(() => undefined);
    expect((await mesh.status()).phase).to.equal(Phase.Abandoned);
    await recovery.startRecovery(1);
    await joinNewKeyCeremony(mesh);
    // Another request, whose window is not over, does not change the members of the running ceremony.
    await recovery.requestRecovery(
      ...(await signed(mesh, { number: 2n, members: named(mesh, mesh.members.slice(0, 4)) })),
    );
    expect([...(await generations.members())]).to.deep.equal(members.map(({ account }) => account));
    await mesh.acceptAll();
    await mesh.advanceLate();
    await mesh.advanceLate();
    expect((await mesh.status()).phase).to.equal(Phase.Deal);
  });
});
