import { expect } from "chai";

import type { Logger } from "../../src/base/runtime/log.js";
import type { FinalisedBlock } from "../../src/committee/node/signing-status.js";
import { stepModules } from "../../src/daemon/module-steps.js";

describe("the modules of a daemon", () => {
  it("get a block in order, also if earlier ones fail", async () => {
    const [thrown, rejected] = [new Error("thrown"), new Error("rejected")];
    const seen: unknown[] = [];
    const log = { warn: ({ error }: { error: unknown }) => seen.push(error) } as unknown as Logger;
    const fail = (): never => {
      throw thrown;
    };
    await stepModules(
      [
        { onFinalised: () => Promise.reject(rejected) },
        { onFinalised: fail },
        {},
        { onFinalised: ({ number }) => void seen.push(number) },
      ],
      { number: 7 } as FinalisedBlock,
      log,
    );
    expect(seen).to.deep.equal([rejected, thrown, 7]);
  });
});
