/** The approvals that `up` gives for its own validators. */
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { seconds, systemClock } from "../../src/base/runtime/clock.js";
import { readRepairApproval } from "../../src/committee/node/office/repair-approvals.js";
import { OWN_APPROVAL_SECONDS, approveOwnRepair } from "../../src/local/local-repairs.js";
import { gatewayFolder, validatorFolder } from "../../src/local/validator-folders.js";
import { type Workspace, openWorkspace } from "../../src/local/workspace.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { swarmkeepInProcess } from "../cli/in-process.js";

const account = `0x${"ab".repeat(20)}`;

describe("a share repair in the local mesh", () => {
  let workspace: Workspace;
  const folder = (number: number): string => validatorFolder(workspace, number);

  /** Validator 4 has moved to another machine. */
  before(async () => {
    const options = { role: "local-mesh", persist: true, fresh: false, validators: 4 };
    workspace = await openWorkspace(join(await scratchFolder(), "mesh"), options);
    for (const number of [1, 2, 3]) {
      const settings = [`--listen=127.0.0.1:700${number}`, "--scope=geo:u33", "--fast-keystore"];
      const { code, stderr } = await swarmkeepInProcess(["validator", "init", ...settings, "--data", folder(number)]);
      expect(code, stderr).to.equal(0);
    }
  });
  after(() => workspace.folder.close().then(removeScratchFolders));

  it("is approved briefly, for the asking validator's own address, and only in the other folders of this machine", async () => {
    await approveOwnRepair(workspace, folder(1), { account, epoch: 5 });
    for (const helper of [2, 3]) {
      const approval = await readRepairApproval(folder(helper), account);
      expect(approval).to.include({ account, endpoint: "127.0.0.1:7001", epoch: 5 });
      expect(approval?.expiry).to.be.at.most(seconds(systemClock) + OWN_APPROVAL_SECONDS);
    }
    expect(await readRepairApproval(folder(1), account)).to.equal(undefined);
    expect([folder(4), gatewayFolder(workspace)].filter((path) => existsSync(path))).to.deep.equal([]);
  });

  it("is not approved for a validator whose settings are damaged", async () => {
    const other = `0x${"cd".repeat(20)}`;
    await writeFile(join(folder(3), "validator.json"), "{");
    await approveOwnRepair(workspace, folder(3), { account: other, epoch: 5 });
    expect(await readRepairApproval(folder(2), other)).to.equal(undefined);
  });
});
