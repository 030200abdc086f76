/** A move to contracts with an outage budget, from their naming on. */
import { expect } from "chai";

import { migrateMesh } from "../../../src/operator/mesh/migration.js";
import { ShardMapState } from "../../../src/shards/ledger/shard-map-state.js";
import { register } from "../../contracts/move-fixture.js";
import { release4 } from "../../contracts/releases.js";
import { codeOf } from "../../errors.js";
import { type MovingMesh, movingMesh, walletOf } from "../../ledger/support/moving-mesh.js";

const DAY = 86_400;

describe("mesh migrate --survive-outage", () => {
  let moving: MovingMesh;
  before(async () => {
    moving = await movingMesh(release4, undefined, { headLifetimeSeconds: 109_801, unbondingSeconds: 9 * DAY });
  });
  after(() => moving.close());

  it("completes a move only with the budget that the committee has named, and only once", async () => {
    const operator = { wallet: walletOf(0), meshFile: async () => moving.file } as never;
    const options = { proposalPath: "", waitSeconds: 0, say: () => undefined, Shards: ShardMapState };
    const move = (budgetSeconds: number) => () => migrateMesh(operator, { ...options, budgetSeconds });
    expect([await codeOf(move(3_600)), await codeOf(move(DAY))]).to.deep.equal(["move-begun", "migration-waits"]);
    for (const i of [0, 1, 2, 3]) await register(moving.next, i);
    await move(DAY)();
    expect(await codeOf(move(DAY))).to.equal("nothing-to-migrate");
  });
});
