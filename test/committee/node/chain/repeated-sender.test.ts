import { expect } from "chai";

import { LedgerError } from "../../../../src/ledger/errors.js";
import type { Call, TransactionSender } from "../../../../src/ledger/sender.js";
import type { Logger } from "../../../../src/base/runtime/log.js";
import { RepeatedSender } from "../../../../src/committee/node/chain/repeated-sender.js";

/** The newest block is 900 s ahead of the finalised one, as on Ethereum. */
const LAG = 900;
/** Two blocks have the same time, as those that a local node makes for transactions. */
const BLOCKS_A_SECOND = 2;

describe("calls that are repeated until the finalised ledger shows them", () => {
  const call = { to: "0x", data: "0x", action: "take a seat", name: "seat", variableGas: 9n };

  /** Returns how often a call is sent and what is logged, if it is requested every 2 s for the given time. */
  async function run(
    seconds: number,
    answer: (sent: Call) => Promise<unknown>,
  ): Promise<{ sent: number; said: string[] }> {
    let [now, sent] = [0, 0];
    const said: string[] = [];
    const sender = {
      send: (given: Call) => {
        sent++;
        return answer(given);
      },
      newestBlock: async () => (now + LAG) * BLOCKS_A_SECOND,
    } as unknown as TransactionSender;
    const log = (level: string) => (_fields: object, message: string) => void said.push(`${level}: ${message}`);
    const calls = new RepeatedSender(sender, { info: log("info"), warn: log("warn") } as unknown as Logger);
    for (; now < seconds; now += 2) {
      calls.send(call, { number: now * BLOCKS_A_SECOND, timestamp: now });
      await new Promise(setImmediate);
    }
    return { sent, said };
  }

  it("resends an included transaction only if its block did not become final", async () => {
    const taken = async () => ({ transactionHash: "0x", gasUsed: 1n, blockNumber: LAG * BLOCKS_A_SECOND });
    expect(await run(LAG, taken)).to.deep.equal({ sent: 1, said: ["info: sent"] });
    expect((await run(LAG + 2, taken)).sent).to.equal(2);
  });

  it("resends a transaction soon if the node was unreachable", async () => {
    const refused = () => Promise.reject(new LedgerError("refused", "nobody answers"));
    expect((await run(20, refused)).sent).to.equal(5);
  });

  it("adds a call's variable gas once it has run out of gas", async () => {
    const added: unknown[] = [];
    await run(12, ({ extraGas }) =>
      Promise.reject(new LedgerError("reverted", "refused", { isOutOfGas: added.push(extraGas) === 2 })),
    );
    expect(added).to.deep.equal([undefined, undefined, 9n]);
  });

  it("drops the variable gas after a success, and rations the call once it was mined 8 times", async () => {
    const calls: Call[] = [];
    await run(40, async (sent) => {
      if (calls.push(sent) === 1) throw new LedgerError("reverted", "refused", { isOutOfGas: true });
      return { transactionHash: "0x", gasUsed: 1n, blockNumber: 0 };
    });
    expect(calls.slice(0, 3).map(({ extraGas }) => extraGas)).to.deep.equal([undefined, 9n, undefined]);
    expect(calls.slice(0, 9).map(({ ration }) => ration)).to.deep.equal([...Array(8).fill("none"), undefined]);
  });

  it("warns once instead of resending a call that the ledger reports as already done", async () => {
    const done = () => Promise.reject(new LedgerError("reverted", "already done", { error: "AlreadyDone" }));
    const { sent, said } = await run(LAG, done);
    expect(sent).to.equal(1);
    expect(said).to.have.length(1);
    expect(said[0]).to.match(/^warn: already done/);
  });
});
