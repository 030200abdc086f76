/** The index replays a draw with the weights and accounts of its freeze. */
import { expect } from "chai";

import { permutation } from "../../src/committee/core/sortition.js";
import { drawOf } from "../../src/explorer/views/draws/table.js";
import { REGISTRAR, accountOf } from "./large-chain.js";
import { Stage, type StagedEvent, openStage } from "./staged.js";

const weigh = (rank: number, account: number, weight: number): StagedEvent => [
  "rotation",
  "WeightChanged",
  { rank, account: accountOf(account), weight },
];

describe("a draw in the explorer", () => {
  it("replays a draw with the candidates and weights at the time of its freeze", async () => {
    const beacon = new Uint8Array(32).fill(7);
    const events: StagedEvent[] = [
      weigh(3, 13, 40),
      weigh(0, 10, 5),
      weigh(1, 11, 20),
      weigh(4, 14, 99),
      weigh(0, 20, 30),
      ["rotation", "Frozen", { epoch: 1, seats: 2, candidates: 4 }],
      weigh(1, 21, 70),
      weigh(2, 22, 80),
      ["rotation", "BeaconPosted", { epoch: 1, beacon }],
    ];
    const stage = await openStage(
      new Stage().at(1_700_000_000, { from: REGISTRAR, contract: "rotation", method: "refresh", events }),
    );
    try {
      const frozen = stage.database.get<{ id: number }>("SELECT id FROM events WHERE name = 'Frozen'")?.id ?? 0;
      const accounts = [20, 11, 0, 13].map(accountOf);
      const places = [...permutation([30, 20, 0, 40], beacon)].map(({ leaf, weight, sum }) => ({
        account: accounts[leaf],
        weight,
        left: sum,
      }));
      expect(drawOf(stage.database, frozen)).to.deep.equal({ total: 90, places });
    } finally {
      stage.close();
    }
  });
});
