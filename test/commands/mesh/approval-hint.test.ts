import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { approvalHint } from "../../../src/commands/mesh/approval-hint.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";

describe("the hint for approving a proposal", () => {
  after(removeScratchFolders);

  it("names the mesh file only if the approval requires it", async () => {
    const founder = join(await scratchFolder(), "operator");
    const hint = "written to a b. To approve it, each operator runs: swarmkeep validator approve --statement 'a b'";
    expect(approvalHint(founder, "a b", false)).to.deep.equal([hint]);
    expect(approvalHint(founder, "a b", true)).to.deep.equal([`${hint} --mesh mesh.json`]);
  });

  it("names the mesh file and the validators' folders of `up`", async () => {
    const mesh = await scratchFolder();
    await writeFile(join(mesh, "start.json"), "{}");
    expect(approvalHint(join(mesh, "operator"), "successor.json", true).at(-1)).to.contain(
      `approve --statement successor.json --mesh ${mesh}/operator/mesh.json --data ${mesh}/validators/N `,
    );
  });
});
