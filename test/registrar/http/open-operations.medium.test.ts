import { expect } from "chai";

import { FakeClock } from "../../../src/base/runtime/clock.js";
import { LIMITS } from "../../../src/registrar/http/limits.js";
import { OpenOperations, type OperationRequest } from "../../../src/registrar/http/open-operations.js";
import { codeOf } from "../../errors.js";

describe("the API's operations in progress", () => {
  let clock: FakeClock;
  let open: OpenOperations;
  beforeEach(() => void (open = new OpenOperations((clock = new FakeClock()))));

  const ENDLESS: OperationRequest = {
    caller: "a",
    key: undefined,
    operation: "add",
    content: 1,
    isPolling: true,
    perform: () => new Promise(() => undefined),
    onUnattended: () => undefined,
  };
  const abandon = (request: Partial<OperationRequest>) =>
    open.outcomeOf({ ...ENDLESS, ...request }, AbortSignal.abort());
  const wait = (request: Partial<OperationRequest>) =>
    open.outcomeOf({ ...ENDLESS, ...request }, new AbortController().signal);

  it("keeps a token's places for revocations from all other operations and tokens", async () => {
    for (let i = 0; i < LIMITS.open; i++) await abandon({ caller: `token-${i}` });
    expect(await codeOf(abandon({}))).to.equal("overloaded");
    for (let i = 0; i < LIMITS.revocationsPerToken; i++) await abandon({ operation: "revoke" });
    expect(await codeOf(abandon({ operation: "revoke" }))).to.equal("too-many-requests");
    await abandon({ operation: "revoke", caller: "b" });
  });

  it("ends the oldest of too many waiting repetitions", async () => {
    const others = [wait({ key: "other" }), wait({ key: "other" })];
    const repeated = Array.from({ length: LIMITS.repetitions + 1 }, () => wait({ key: "k" }));
    expect(await Promise.race([...others, ...repeated].map((one, i) => one.then(() => i)))).to.equal(others.length);
    expect(await repeated[0]).to.have.nested.property("reason.status", 429);
  });

  const again = { key: "k", perform: async () => "second" };
  async function failUnattended(): Promise<void> {
    await abandon({ key: "k", perform: () => Promise.reject(new Error("first")) });
    await open.ended();
  }

  it("gives an uncollected failure only to the same token, within a day", async () => {
    await failUnattended();
    expect(await wait({ ...again, caller: "b" })).to.include({ value: "second" });
    await abandon(again);
    expect(await wait(again)).to.have.nested.property("reason.message", "first");
    await failUnattended();
    await clock.advance(86_400_000);
    expect(await wait(again)).to.include({ value: "second" });
  });

  it("forgets a failure when its key comes without the preference, or with another request", async () => {
    for (const other of [{ isPolling: false }, { content: 2 }, { operation: "hold" } as const]) {
      await failUnattended();
      expect(await wait({ ...again, ...other })).to.include({ value: "second" });
      expect(await wait(again)).to.include({ value: "second" });
    }
  });

  it("keeps no result in memory", async () => {
    await abandon({ key: "k", perform: async () => "a code" });
    await open.ended();
    expect(await wait(again)).to.include({ value: "second" });
  });
});
