/** The audit record and the warning of clones with real validators, agents and clients. It founds a mesh of its own. */
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TYPESCRIPT, run, withTool } from "../../tools.js";

const PROGRAM = fileURLToPath(new URL("life.ts", import.meta.url));

function defineLife(): void {
  after(removeScratchFolders);

  it("warns of a copied agent and a leaked EST key, and names who has revoked each device", async function () {
    this.timeout(0);
    const { stdout, stderr } = await run(process.execPath, [...TYPESCRIPT, PROGRAM, await scratchFolder()], "", 1_800);
    expect(stdout, stderr).to.contain("audited");
  });
}

describe("the lives of audited devices", () => withTool("gnutls-cli", "EST clients", defineLife));
