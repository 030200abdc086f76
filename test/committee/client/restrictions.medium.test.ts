/** Holds and invalidations that a registrar sends while its mesh moves to other contracts. */
import { expect } from "chai";

import { type MeshLedger, openMeshLedger, withSender } from "../../../src/committee/client/ledger.js";
import { readMeshState } from "../../../src/committee/client/mesh-state.js";
import { holdDevices } from "../../../src/fleet/revocation.js";
import { invalidateShards } from "../../../src/shards/client/registrar/map-changes.js";
import { ShardMapState } from "../../../src/shards/ledger/shard-map-state.js";
import { adoptAll, register } from "../../contracts/move-fixture.js";
import { release3 } from "../../contracts/releases.js";
import { codeOf } from "../../errors.js";
import { type MovingMesh, movingMesh, walletOf } from "../../ledger/support/moving-mesh.js";

describe("restrictions around a move", () => {
  let moving: MovingMesh;
  /** Opened before the move. */
  let ledger: MeshLedger;
  before(async () => {
    moving = await movingMesh(release3);
  });
  after(() => moving.close());
  beforeEach(async () => {
    await moving.reset();
    await adoptAll(moving.from, moving.next);
    for (const i of [0, 1, 2]) await register(moving.next, i);
    ledger = await openMeshLedger(moving.file);
  });
  afterEach(() => ledger.close());

  const registrar = walletOf(8);
  const invalidate = (version: number) =>
    withSender(ledger.endpoint, registrar, (sender) =>
      invalidateShards({ ledger, sender }, { fleetId: 1, subject: 0, version }),
    );

  it("repeats a hold and an invalidation that reached the old contracts after the move", async () => {
    const { groupKeys, revocations, shards } = moving.next;
    await groupKeys.takeOver();
    await withSender(ledger.endpoint, registrar, (sender) => holdDevices(ledger, sender, "hold", [5]));
    await invalidate(3);
    expect([await revocations.isRevoked(5), (await shards.mapOf(1, 0, 3)).invalidated]).to.deep.equal([true, true]);
  });

  it("fails if only the old contracts accept a restriction after the move", async () => {
    await moving.next.groupKeys.takeOver();
    expect(await codeOf(invalidate(1))).to.equal("reverted");
  });

  it("reads the old contracts' events up to the move's transaction, and none from the rest of its block", async () => {
    const { from, next, file } = moving;
    const [shards, fees] = [from.shards.connect(from.registrar), { gasLimit: 5_000_000 }];
    await from.on.provider.request({ method: "evm_setAutomine", params: [false] });
    try {
      // A block is ordered by the tips of its transactions.
      const tip = (gwei: bigint) => ({ ...fees, maxFeePerGas: 10n ** 11n, maxPriorityFeePerGas: gwei * 10n ** 9n });
      await shards.invalidate(1, 0, 1, tip(3n));
      await next.groupKeys.takeOver(tip(2n));
      await shards.invalidate(1, 0, 3, tip(1n));
      await from.on.provider.request({ method: "evm_mine", params: [] });
    } finally {
      await from.on.provider.request({ method: "evm_setAutomine", params: [true] });
    }
    expect((await from.shards.mapOf(1, 0, 3)).invalidated).to.equal(true);
    const moved = await openMeshLedger(file);
    const { projection } = await readMeshState(moved, { contracts: ["shards"], parts: [ShardMapState] });
    moved.close();
    const versions = projection.stateOf(ShardMapState).versions(1n, 0n);
    expect(moved.places.all).to.have.length(2);
    expect(versions.map(({ invalidated }) => invalidated)).to.deep.equal([true, true, false]);
  });
});
