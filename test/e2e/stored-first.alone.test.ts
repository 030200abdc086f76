/** Scenario: the mesh that 0.1.0 stored, which had no `up`, serves its devices. stored-mesh.alone.test.ts has its longer life. */
import { expect } from "chai";

import { removeScratchFolders } from "../base/runtime/scratch.js";
import { StoredMesh } from "./stored-mesh.js";
import { eventually } from "./waiting.js";

describe("the mesh stored by Swarmkeep 0.1.0", () => {
  let mesh: StoredMesh;

  after(async () => {
    await mesh?.stop();
    await removeScratchFolders();
  });

  it("certifies its device under the same group keys, and still refuses the revoked one", async function () {
    mesh = await StoredMesh.unpack("0.1.0", "compat", this);
    const stored = await mesh.state();
    await mesh.run();
    const enrolled = await eventually("the lamp enrols", () => mesh.succeed("devices/lamp", "device", "enroll"), 240);
    expect(enrolled).to.contain("is certified for");
    await eventually("the gate is refused", async () =>
      expect((await mesh.command("devices/gate", "device", "enroll").ended).stderr).to.contain("(revoked)"),
    );
    await mesh.stop();
    expect(await mesh.state()).to.deep.equal({ ...stored, isRevoked: true });
  });
});
