/** The index of an explorer of 0.6.0, opened by the present one. */
import { expect } from "chai";

import { Follower } from "../../src/explorer/follower.js";
import { writeMeta } from "../../src/explorer/schema.js";
import { VIEWS } from "../../src/explorer/views/index.js";
import { endpointOf } from "../ledger/support/chain.js";
import { ADDRESSES, accountOf } from "./large-chain.js";
import { StagedMesh, openStage } from "./staged.js";

const T = 1_700_000_000;
const RELEASED_VIEWS =
  "addresses,api,attestation,blocks,ceremonies,certificates,contracts,draws,events,fleets,gas,inventory,keys,overview,revocation,service,shards,transactions,trends,validators";

describe("an explorer's index of 0.6.0", () => {
  it("opens without its node, with the rows that a new index would have", async () => {
    const mesh = new StagedMesh().found(T).registerFleets(T + 2, 1, 9);
    mesh.revoke(T + 5, [3]).draw(T + 60, { weights: [930] });
    mesh.handOver(T + 70).measure(T + 90, 1, [15]);
    mesh.at(T + 95, { from: accountOf(1), contract: "rotation", method: "freeze", failed: true });
    const { database, close } = await openStage(mesh);
    const endpoint = endpointOf("http://127.0.0.1:1");
    try {
      const rows = () => ["events", "transactions", "drlWords"].map((table) => database.all(`SELECT * FROM ${table}`));
      const expected = rows();
      expect(new Set(expected[1]?.map((row) => row["isRoutine"]))).to.have.keys([0, 1]);
      for (const table of ["events", "transactions"])
        database.exec(`DROP INDEX ${table}Notable; ALTER TABLE ${table} DROP COLUMN isRoutine`);
      const { anchor } = ADDRESSES;
      writeMeta(database, "identity", `15/${endpoint.chainId}/${anchor.toLowerCase()}/${RELEASED_VIEWS}`);
      for (const start of ["first", "second"]) {
        new Follower({ endpoint, anchor, database, views: VIEWS, firstBlock: 1, pollMs: 1, onChange() {} }).close();
        expect(rows(), `after the ${start} start`).to.deep.equal(expected);
      }
    } finally {
      endpoint.close();
      close();
    }
  });
});
