import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { approvalCode } from "../../../src/issuer/core/chain-kind.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { NOW, meshId } from "../../ca/core/fixtures.js";
import { madeChain } from "../../issuer/core/made-chain.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";

const CODE = approvalCode((await madeChain({ meshId, now: NOW })).chain);

describe("validator approve-p256-root", () => {
  let folder: string;
  beforeEach(async () => {
    folder = await scratchFolder();
    await writeFile(join(folder, "folder.json"), '{"role":"validator"}');
  });
  after(removeScratchFolders);

  const approve = (code: string, data = folder) =>
    swarmkeepInProcess(["validator", "approve-p256-root", code, "--data", data], {});
  const approvals = (): Promise<string[]> => readdir(join(folder, "approvals")).catch(() => []);

  it("stores one approval for a stopped validator, also if it is run twice or with capitals", async () => {
    for (const code of [CODE, CODE, CODE.toUpperCase()]) expect((await approve(code)).code).to.equal(0);
    expect(await approvals()).to.deep.equal([`p256-root-${CODE}`]);
  });

  it("refuses a mistyped code, and approves nothing", async () => {
    const changed = (at: number): string => CODE.slice(0, at) + (CODE[at] === "0" ? "1" : "0") + CODE.slice(at + 1);
    for (const code of [changed(0), changed(30), changed(63), CODE.slice(1), `${CODE}0`, `x${CODE.slice(1)}`])
      expect((await approve(code)).stderr, code).to.include("bad-approval-code");
    expect(await approvals()).to.deep.equal([]);
  });

  it("refuses a folder without a validator", async () => {
    expect((await approve(CODE, await scratchFolder())).stderr).to.include("no-validator");
  });
});
