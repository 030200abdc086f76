import { expect } from "chai";
import { network } from "hardhat";

import { type MeshLedger, withSender } from "../../../src/committee/client/ledger.js";
import { claimRewards, payIntoPool } from "../../../src/operator/validators/rewards.js";
import { readRotationHistory } from "../../../src/operator/mesh/rotation-history.js";
import { describeHistory, validatorHistory } from "../../../src/operator/validators/validator-history.js";
import type { TransactionSender } from "../../../src/ledger/sender.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { contractsOf, hold } from "../../contracts/measurement-fixture.js";
import {
  PARAMETERS,
  deployMesh,
  genesisOf,
  officeOf,
  openMesh,
  registrationOf,
  secretOf,
  submit,
  type Mesh,
  type Signer,
} from "../../contracts/mesh.js";
import { serve, type Served } from "../../ledger/support/serve.js";
import { errorOf } from "../../errors.js";
import { REGISTRAR, openLedger, walletOf } from "../../committee/client/mesh-ledger.js";

const ETHER = 10n ** 18n;

describe("rewards", () => {
  let mesh: Mesh;
  let served: Served;
  let ledger: MeshLedger;

  const by = <T>(index: number, work: (sender: TransactionSender) => Promise<T>): Promise<T> =>
    withSender(ledger.endpoint, walletOf(index), work);

  before(async () => {
    mesh = await openMesh(await network.create());
    served = await serve(mesh.on.provider);
    ledger = await openLedger(mesh, [served.url]);
    const own = mesh.members[0] as Signer;
    const registration = await registrationOf(mesh, own.address, secretOf(100n), 1n);
    await mesh.registry.connect(own).register(registration, { value: PARAMETERS.minimumStake });
  });

  after(async () => {
    ledger.close();
    await served.close();
  });

  it("pays members their rewards from a pool that a registrar funds", async () => {
    expect(REGISTRAR.address).to.equal(mesh.registrar.address);
    const paid = await by(8, (sender) => payIntoPool(ledger, sender, { amount: ETHER, grantId: undefined }));
    expect(paid).to.include({ grantId: 1n, amount: ETHER, unallotted: ETHER });
    const stranger = by(9, (sender) => payIntoPool(ledger, sender, { amount: ETHER, grantId: undefined }));
    expect(await errorOf(stranger)).to.include({ code: "no-grant", kind: "usage" });

    const measured = await contractsOf(mesh);
    const view = { qualities: [15, 9], participation: [15, 15, 6, 0] };
    await hold(measured, new Map([1, 2, 3].map((seat) => [seat, view])));
    await measured.reputation.credit(1n, measured.committee);
    await measured.pool.allot(1n, measured.committee);
    const share = ETHER / 100n / 4n;
    const claimed = await by(0, (sender) => claimRewards(ledger, sender));
    expect(claimed.amount).to.equal(share);
    expect(await errorOf(by(0, (sender) => claimRewards(ledger, sender)))).to.include({ code: "nothing-owed" });

    const history = await readRotationHistory(ledger);
    const first = validatorHistory(history, measured.committee[0] as string);
    expect(first).to.deep.include({
      state: "active",
      quality: 8,
      reputation: 12,
      weight: 0,
      served: [{ epoch: 1n, seat: 1, participated: 15, score: 12, reported: true, earned: share }],
      rounds: [{ epoch: 1n, quality: 8 }],
      earned: share,
      owed: 0n,
    });
    expect(describeHistory(first))
      .to.include("participation 15 of 15, reputation 12 since")
      .and.to.include("0.0025 ETH");
    const fourth = validatorHistory(history, (measured.committee[3] as string).toLowerCase());
    expect(fourth.served).to.deep.equal([
      { epoch: 1n, seat: 4, participated: 0, score: 4, reported: false, earned: 0n },
    ]);
    expect(describeHistory(fourth)).to.include("no report").and.to.include("admitted, stake unknown until");
    expect(describeHistory(first)).to.include("active, stake 1 ETH");
    const nobody = mesh.stranger.address;
    expect(() => validatorHistory(history, nobody)).to.throw(SwarmkeepError, nobody);
  });

  it("refuses a payment into the reward pool if the mesh was founded without rewards", async () => {
    const other = await deployMesh(mesh.on, 2n);
    await submit(other, await genesisOf(other, { rewardBps: 0 }));
    await other.ceremony.install(officeOf(other));
    const without = await openLedger(other, [served.url]);
    const paying = by(8, (sender) => payIntoPool(without, sender, { amount: 1n, grantId: undefined }));
    expect(await errorOf(paying)).to.include({ code: "rewards-off", kind: "refused" });
    without.close();
  });
});
