/** Only the cost of gas limits the number of events: a candidate emits one with each wei that it adds to its stake. */
import { expect } from "chai";

import { logsOfPlaces } from "../../src/ledger/mesh-history.js";
import type { Place } from "../../src/ledger/places.js";
import type { LedgerLog } from "../../src/ledger/source.js";

describe("the history of a mesh with more events than a function can take as arguments", () => {
  const COUNT = 200_000;
  const places = [
    { addresses: { registry: "former" }, move: undefined },
    { addresses: { registry: "next" }, move: { deployedIn: 1, blockNumber: 10 } },
  ] as Place[];

  for (const [address, where] of [
    ["former", "the contracts in use"],
    ["next", "a successor before the move"],
  ] as const)
    it(`has all events of ${where}`, async () => {
      const log = { address, topics: [], blockNumber: 5 } as unknown as LedgerLog;
      const flood = Array.from({ length: COUNT }, () => log);
      const logs = await logsOfPlaces(places, async (addresses) => (addresses.includes(address) ? flood : []), 1, 10);
      expect(logs.length).to.equal(COUNT);
    });
});
