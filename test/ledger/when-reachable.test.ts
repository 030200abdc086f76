import { expect } from "chai";

import { LedgerError } from "../../src/ledger/errors.js";
import { whenReachable } from "../../src/ledger/when-reachable.js";
import { failure } from "./support/failure.js";

describe("a start without the ledger", () => {
  const away = new LedgerError("refused", "nobody answers");

  /** @param answers result of each attempt; the last one is repeated. */
  function start(answers: readonly unknown[], signal = new AbortController().signal) {
    const told: unknown[] = [];
    let tries = 0;
    const work = async (): Promise<unknown> => {
      const answer = answers[Math.min(tries++, answers.length - 1)];
      if (answer instanceof Error) throw answer;
      return answer;
    };
    const done = whenReachable(work, {
      signal,
      onWait: (error) => told.push(error),
      range: { firstMilliseconds: 1, longestMilliseconds: 5 },
    });
    return { done, told };
  }

  it("waits for an unreachable ledger, and reports the wait once", async () => {
    const { done, told } = start([away, away, new LedgerError("timeout", "no answer"), "here"]);
    expect(await done).to.equal("here");
    expect(told).to.deep.equal([away]);
  });

  it("fails immediately with errors that waiting does not solve", async () => {
    const { done, told } = start([new LedgerError("no-mesh", "another chain"), "here"]);
    expect((await failure(done)).code).to.equal("no-mesh");
    expect(told).to.deep.equal([]);
  });

  it("stops waiting for the ledger when aborted", async () => {
    const stop = new AbortController();
    const { done } = start([away], stop.signal);
    setTimeout(() => stop.abort(), 20);
    expect((await failure(done)).code).to.equal("refused");
  });
});
