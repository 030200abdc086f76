import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { GRANT_CANCELLATION } from "../../src/operator/proposals/kinds/grant-cancellation.js";
import { GRANT } from "../../src/operator/proposals/kinds/grant.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import { renewOwnNames } from "../../src/local/own-names.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { REGISTRAR, walletOf } from "../committee/client/mesh-ledger.js";
import { World } from "../operator/proposals/world.js";

describe("the names of a local mesh", () => {
  const world = new World();
  before(() => world.open(({ ethers }) => ethers.deployContract));
  after(() => Promise.all([world.close(), removeScratchFolders()]));

  it("are renewed once before their warning, unless they were cancelled or not given by up", async () => {
    const [registrar, folder] = [REGISTRAR.address, await scratchFolder()];
    for (const [name, lifetime] of Object.entries({ cancelled: "65d", due: "65d", other: "65d", later: "70d" }))
      await world.decide(GRANT, { registrar, commonName: [`${name}*`], gatewayCandidates: "0", lifetime });
    await world.decide(GRANT_CANCELLATION, { grant: ["2"] });
    const shared = { usage: ["nonRepudiation"], gatewayCandidates: "0", lifetime: "65d" };
    await world.decide(GRANT, { registrar, subject: ["O=Süd 1"], ...shared });
    await world.decide(GRANT, { registrar: walletOf(9).address, ...shared });
    const due = ["CN=due*", "O=süd 1", "usage=nonRepudiation"];
    await writeFile(join(folder, "domains.txt"), `CN=cancelled*\n${due.join("\n")}\nCN=later*\n`);
    const local = {
      ledger: world.ledger,
      mesh: world.ledger.mesh,
      operator: { wallet: walletOf(7) },
      validators: async () => world.validators(),
      workspace: { folder: { file: (name: string) => join(folder, name) }, validatorPorts: [] },
    } as unknown as LocalMesh;
    expect(await renewOwnNames(local, registrar)).to.deep.equal(due);
    expect(await renewOwnNames(local, registrar)).to.deep.equal([]);
  });
});
