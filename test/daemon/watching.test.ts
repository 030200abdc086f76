/** The checks of a validator with its real parts, and its answer to a proxy. */
import { join } from "node:path";

import { expect } from "chai";

import { silentLogger as log } from "../../src/base/runtime/log.js";
import { refused } from "../../src/base/statements/errors.js";
import { type Cause, conditionOf } from "../../src/committee/core/condition.js";
import { expectIssuing, watchMember } from "../../src/daemon/watching.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { eventually } from "../e2e/waiting.js";
import { codeOf } from "../errors.js";
import { assembledValidator } from "./assembled-validator.js";

describe("the watch of a validator", () => {
  after(removeScratchFolders);

  it("reports a folder that cannot be written without its path, and then a database that needs a restart", async () => {
    const { parts, status, clock, close } = await assembledValidator();
    const [stop, writable] = [new AbortController(), await scratchFolder()];
    let root = join(writable, "gone");
    const folder = { file: (name: string) => join(root, name) } as never;
    const ledger = { clockWarning: undefined, failure: undefined };
    watchMember(parts, { folder, ledger, clock, log, signal: stop.signal, onBroken: (error) => stop.abort(error) });
    try {
      await eventually("the disk is reported", async () => status.condition().cause === "disk" || undefined);
      expect(status.condition().reason).not.to.contain(writable);
      await parts.stores.issued.close();
      root = writable;
      await clock.advance(2_000);
      await eventually("the validator is stopped", async () => stop.signal.aborted || undefined);
    } finally {
      stop.abort();
      await close();
    }
  });

  it("is not ready during a handover, with a fault or without a quorum, but on a halted chain", async () => {
    const ready = (cause: Cause, isAble: boolean, expectReady = async (): Promise<void> => undefined) => {
      const signingStatus = { inOffice: () => undefined, condition: () => ({ ...conditionOf(cause, ""), isAble }) };
      return expectIssuing({ signingStatus, replication: { expectReady } } as never);
    };
    await ready("halt", true);
    const pending = () =>
      Promise.reject(refused("counters-pending", "it is reading the records", "Try again in a few seconds."));
    expect(await codeOf(ready("halt", true, pending))).to.equal("counters-pending");
    expect([await codeOf(ready("disk", false)), await codeOf(ready("quorum", true))]).to.deep.equal([
      "not-ready",
      "not-ready",
    ]);
  });
});
