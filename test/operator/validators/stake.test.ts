import { expect } from "chai";
import { network } from "hardhat";

import { type MeshLedger, withSender } from "../../../src/committee/client/ledger.js";
import { addStake, leaveJail, startExit, withdrawStake } from "../../../src/operator/validators/stake.js";
import type { TransactionSender } from "../../../src/ledger/sender.js";
import {
  PARAMETERS,
  officeOf,
  openMesh,
  passProbation,
  registrationOf,
  secretOf,
  type Mesh,
  type Signer,
} from "../../contracts/mesh.js";
import { register, reportTwoHeads } from "../../contracts/move-fixture.js";
import { serve, type Served } from "../../ledger/support/serve.js";
import { codeOf } from "../../errors.js";
import { openLedger, walletOf } from "../../committee/client/mesh-ledger.js";

const { minimumStake, unbondingSeconds } = PARAMETERS;

describe("the stake of a validator", () => {
  let mesh: Mesh;
  let served: Served;
  let ledger: MeshLedger;
  /** A registered member without a seat. */
  const OWN = 5;

  const by = <T>(index: number, work: (sender: TransactionSender) => Promise<T>): Promise<T> =>
    withSender(ledger.endpoint, walletOf(index), work);

  before(async () => {
    mesh = await openMesh(await network.create());
    served = await serve(mesh.on.provider);
    ledger = await openLedger(mesh, [served.url]);
    const own = mesh.members[OWN] as Signer;
    expect(own.address).to.equal(walletOf(OWN).address);
    const registration = await registrationOf(mesh, own.address, secretOf(100n), 1n);
    await mesh.registry.connect(own).register(registration, { value: minimumStake });
  });

  after(async () => {
    ledger.close();
    await served.close();
  });

  it("withdraws the initial and added stake only after the unbonding time", async () => {
    const { stake } = await by(OWN, (sender) => addStake(ledger, sender, 5n));
    expect(stake).to.equal(BigInt(minimumStake) + 5n);
    expect(await codeOf(by(OWN, (sender) => withdrawStake(ledger, sender)))).to.equal("wrong-state");
    expect(await codeOf(by(OWN, (sender) => leaveJail(ledger, sender)))).to.equal("not-jailed");

    const { withdrawable } = await by(OWN, (sender) => startExit(ledger, sender));
    expect(await codeOf(by(OWN, (sender) => withdrawStake(ledger, sender)))).to.equal("still-bonded");
    expect(await codeOf(by(OWN, (sender) => addStake(ledger, sender, 5n)))).to.equal("wrong-state");
    await mesh.on.networkHelpers.time.increaseTo(withdrawable);
    expect(await by(OWN, (sender) => withdrawStake(ledger, sender))).to.include({ amount: stake });
    expect(await codeOf(by(OWN, (sender) => withdrawStake(ledger, sender)))).to.equal("wrong-state");
    expect(Number(unbondingSeconds)).to.be.greaterThan(0);
  });

  it("starts unbonding a member's stake at its first withdrawal after leaving office", async () => {
    const SEATED = 0;
    const seated = mesh.members[SEATED] as Signer;
    const registration = await registrationOf(mesh, seated.address, secretOf(101n), 2n);
    await mesh.registry.connect(seated).register(registration, { value: minimumStake });
    const { withdrawable: none } = await by(SEATED, (sender) => startExit(ledger, sender));
    expect(none).to.equal(0);
    await mesh.on.networkHelpers.time.increase(unbondingSeconds);
    const early = await by(SEATED, (sender) => withdrawStake(ledger, sender)).catch((error: unknown) => error);
    expect((early as Error).message).to.include("InOffice");
    const committee = mesh.members.slice(1, 5).map(({ address }) => address);
    await mesh.ceremony.install({ ...officeOf(mesh, 2n), committee });
    await passProbation(mesh);
    const begun = await by(SEATED, (sender) => withdrawStake(ledger, sender));
    const now = await mesh.on.networkHelpers.time.latest();
    expect(begun).to.include({ withdrawable: now + unbondingSeconds });
    expect(await codeOf(by(SEATED, (sender) => withdrawStake(ledger, sender)))).to.equal("still-bonded");
    await mesh.on.networkHelpers.time.increase(unbondingSeconds);
    const paid = await by(SEATED, (sender) => withdrawStake(ledger, sender));
    expect(paid).to.include({ amount: BigInt(minimumStake) });
  });

  it("a jailed validator can leave jail once it has served its term, and not before", async () => {
    const JAILED = 6;
    const { time } = mesh.on.networkHelpers;
    const jailedUntil = async () => Number((await mesh.registry.validator(walletOf(JAILED).address)).jailedUntil);
    await register(mesh, JAILED);
    const tick = (BigInt(await time.latest()) - (await mesh.anchor.start())) / BigInt(PARAMETERS.tickSeconds);
    await reportTwoHeads(mesh, JAILED, tick);
    expect(await codeOf(by(JAILED, (sender) => leaveJail(ledger, sender)))).to.equal("still-jailed");
    await time.increaseTo((await jailedUntil()) + 1);
    await by(JAILED, (sender) => leaveJail(ledger, sender));
    expect(await jailedUntil()).to.equal(0);
  });

  it("refuses exit, withdrawal and release from jail for an account that is not a validator", async () => {
    for (const work of [startExit, withdrawStake, leaveJail]) {
      expect(await codeOf(by(9, (sender) => work(ledger, sender)))).to.equal("wrong-state");
    }
  });
});
