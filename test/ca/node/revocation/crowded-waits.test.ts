/** The release of many waiting requests. */
import { expect } from "chai";

import { systemClock } from "../../../../src/base/runtime/clock.js";
import { ownTurn } from "../../../../src/base/runtime/pace.js";
import { ListWaits } from "../../../../src/ca/node/revocation/list-waits.js";

describe("a crowd that waits for another list", () => {
  it("gets eight answers in one turn of the event loop", async () => {
    const list = { issued: 1 };
    const waits = new ListWaits(() => ({ list, roots: "" }), { ...systemClock, sleep: () => ownTurn() });
    let released = 0;
    const answers = Array.from({ length: 203 }, () =>
      waits.untilNews({
        parameters: {},
        query: new Map(Object.entries({ since: "1", wait: "270" })),
        hold: (wait) => wait(new AbortController().signal).then(() => void released++),
      }),
    );
    list.issued++;
    await answers[0];
    expect(released).to.equal(8);
    await Promise.all(answers);
  });
});
