/** Contracts that are added to a mesh that runs without them. */
import { join } from "node:path";

import { expect } from "chai";
import { getBytes } from "ethers";
import { network } from "hardhat";

import { AttestationLog__factory } from "../../../typechain-types/factories/AttestationLog__factory.js";
import { KeyDirectory__factory } from "../../../typechain-types/factories/KeyDirectory__factory.js";
import { addCompanion } from "../../../src/operator/mesh/companions.js";
import { createOperatorFolder } from "../../../src/operator/mesh/operator-folder.js";
import { LOCAL_PARAMETERS } from "../../../src/committee/client/parameters.js";
import { writeMeshFile } from "../../../src/base/runtime/mesh-file.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { openMesh } from "../../contracts/mesh.js";
import { serve } from "../../ledger/support/serve.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";

describe("contracts beside those of a mesh", () => {
  after(removeScratchFolders);

  it("are deployed once beside a mesh that runs, and named in its mesh file", async () => {
    const mesh = await openMesh(await network.create());
    const { ethers, provider } = mesh.on;
    const served = await serve(provider);
    const operator = await createOperatorFolder(join(await scratchFolder(), "operator"), "correct horse", {
      rootName: "Test root CA",
      parameters: LOCAL_PARAMETERS,
      now: Math.floor(Date.now() / 1_000),
      cost: LIGHT_KDF,
    });
    try {
      const anchor = await mesh.anchor.getAddress();
      const file = { ...TEST_MESH, meshId: getBytes(mesh.meshId), anchor, deployedBlock: 1, rpc: [served.url] };
      await writeMeshFile(operator.folder.file("mesh.json"), file);
      await mesh.registrar.sendTransaction({ to: operator.address, value: 10n ** 18n });

      const keyDirectory = await addCompanion(operator, "keyDirectory");
      expect(await KeyDirectory__factory.connect(keyDirectory, ethers.provider).anchor()).to.equal(anchor);
      const attestationLog = await addCompanion(operator, "attestationLog");
      const log = AttestationLog__factory.connect(attestationLog, ethers.provider);
      expect([await log.anchor(), await log.decisions()]).to.deep.equal([anchor, 0n]);
      expect(await operator.meshFile()).to.deep.equal({ ...file, keyDirectory, attestationLog });
      const sent = await ethers.provider.getTransactionCount(operator.address);
      expect(await addCompanion(operator, "attestationLog")).to.equal(attestationLog);
      expect(await ethers.provider.getTransactionCount(operator.address)).to.equal(sent);

      const replaced = await addCompanion(operator, "keyDirectory", { replace: true });
      expect(replaced).not.to.equal(keyDirectory);
      expect(await KeyDirectory__factory.connect(replaced, ethers.provider).anchor()).to.equal(anchor);
      expect(await operator.meshFile()).to.deep.equal({ ...file, keyDirectory: replaced, attestationLog });
    } finally {
      await operator.close();
      await served.close();
    }
  });
});
