import { expect } from "chai";

import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { makeDevice } from "../device-fixture.js";
import { TestMesh } from "../mesh-fixture.js";

describe("a device's revocation list", () => {
  after(removeScratchFolders);

  it("is not replaced by another list of the same head, which may lack an entry", async () => {
    const mesh = await TestMesh.create();
    const { agent } = await makeDevice(mesh);
    try {
      await agent.adoptBundle(mesh.bundle);
      mesh.revoked.add(3);
      const first = await agent.crl();
      mesh.revoked.clear();
      mesh.signCrlAgain();
      expect(mesh.crl()).not.to.deep.equal(first);
      expect([await agent.crl(), await agent.storedCrl()]).to.deep.equal([first, first]);
      mesh.nextHead();
      expect(await agent.crl()).to.deep.equal(mesh.crl());
    } finally {
      await agent.close();
    }
  });
});
