/** A device whose delivery names the group keys enrols after changes of the mesh that it has missed. */
import { expect } from "chai";

import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { registry, revocationList } from "../../ca/core/fixtures.js";
import { group } from "../../ca/core/roots/root-world.js";
import { errorOf } from "../../errors.js";
import { makeDevice } from "../device-fixture.js";
import { TestMesh } from "../mesh-fixture.js";

describe("a device from the shelf", () => {
  let mesh: TestMesh;
  beforeEach(async () => void (mesh = await TestMesh.create(4)));
  after(removeScratchFolders);

  async function delivered(keys = mesh.trust.keys) {
    const validators = mesh.validators.map(({ endpoint }) => endpoint);
    const changes = { validators, registry, revocationList, groupKeys: { generation: 1, keys } };
    return (await makeDevice(mesh, { changes })).agent;
  }

  it("enrols under the successors of its delivery's keys", async () => {
    const agent = await delivered();
    await mesh.rekey();
    expect((await agent.enrol({ x509: false })).generation).to.equal(2);
    await agent.close();
  });

  it("advises `device recover` if all validators have other keys than its delivery", async () => {
    const agent = await delivered(group(1).keys);
    const { code, advice } = await errorOf(agent.enrol());
    await agent.close();
    expect([code, agent.trust]).to.deep.equal(["no-bundle-found", undefined]);
    expect(advice).to.include("device recover");
  });
});
