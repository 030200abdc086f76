/** The rule on host names that a registrar reads from four validators, and signs again with a change. */
import { expect } from "chai";

import { refused } from "../../src/base/statements/errors.js";
import { hostNamesOf } from "../../src/fleet/host-names.js";
import { FLEET, context, hostNamesMessage, registrar } from "../est/node/est-world.js";

describe("the rule on host names that a registrar reads", () => {
  /** Returns the time of the rule. Each validator has it, has none, or is away. */
  async function issued(...members: ("rule" | "no-host-names" | "unreachable")[]): Promise<number | undefined> {
    const body = hostNamesMessage({ allowed: [], dropsOthers: true }, { issued: 7 });
    const client = (answer: string) => ({
      request: () => (answer === "rule" ? Promise.resolve({ body }) : Promise.reject(refused(answer, "none", ""))),
    });
    const [ledger, validators] = [
      { separator: () => context.separators.fleets },
      { members, client, quorum: { t: 3 } },
    ];
    return (await hostNamesOf(ledger as never, validators as never, registrar, FLEET)).issued;
  }

  it("is not a void one that a single validator shows while t have none", async () => {
    expect(await issued("rule", "no-host-names", "no-host-names", "no-host-names")).to.equal(undefined);
    expect(await issued("rule", "no-host-names", "no-host-names", "unreachable")).to.equal(7);
  });
});
