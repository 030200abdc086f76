import { existsSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { readHolderSettings } from "../../../src/daemon/holder-folder.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";

describe("swarmkeep custodian", () => {
  after(removeScratchFolders);

  it("turns a shard holder's folder into a custodian's, provided that a customer is named", async () => {
    const [folder, pin] = [join(await scratchFolder(), "custodian"), "ab".repeat(32)];
    const words = ["init", "--listen", "127.0.0.1:7450", "--fast-keystore", "--data", folder];
    expectSentence(await swarmkeepInProcess(["custodian", ...words]), "usage", "no-customer");
    expect(existsSync(folder)).to.equal(false);
    const holder = await swarmkeepInProcess(["holder", ...words]);
    const custodian = await swarmkeepInProcess(["custodian", ...words, "--customer", pin]);
    expect(custodian.stdout.split("\n")[0])
      .to.match(/^pin +0x/)
      .and.to.equal(holder.stdout.split("\n")[0]);
    expect(custodian.stdout).to.contain("swarmkeep custodian run ");
    expect((await readHolderSettings(folder)).customers).to.deep.equal([pin]);
  });
});
