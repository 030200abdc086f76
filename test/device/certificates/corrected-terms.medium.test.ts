import { expect } from "chai";

import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { expectFailure, makeDevice } from "../device-fixture.js";
import { LIFETIME_SECONDS, TestMesh } from "../mesh-fixture.js";
import { NOW } from "../../ca/core/fixtures.js";

const YEAR = 365 * 86_400;
const lifetimeOf = ({ notBefore, expires }: { notBefore: number; expires: number }): number => expires - notBefore;

describe("a lifetime that members shorten", () => {
  after(removeScratchFolders);

  async function start() {
    const mesh = await TestMesh.create(4, undefined, 5 * YEAR);
    const { agent } = await makeDevice(mesh);
    await agent.adoptBundle(mesh.bundle);
    return { mesh, agent };
  }

  it("ends with the grant of the common name, and is restored with that grant", async () => {
    const { mesh, agent } = await start();
    const grant = { grantId: 1, registrar: "first", space: "CN=*", expiry: NOW + 1_000 };
    const rights = () => ({ registrar: "first", grants: [grant], permitted: [], hosts: [] });
    mesh.namingOf = () => ({ patterns: [], serialNumber: undefined, commonName: "lamp-7", rights });
    expect((await agent.enrol()).expires).to.be.at.most(grant.expiry);
    grant.expiry -= 100;
    expect((await agent.renew()).expires).to.be.at.most(grant.expiry);
    grant.expiry += YEAR;
    expect(lifetimeOf(await agent.renew())).to.equal(LIFETIME_SECONDS);
    await agent.renew({ lifetimeSeconds: 600 });
    expect(lifetimeOf(await agent.renew())).to.equal(600);
  });

  it("bridges a long period whose quota is used up, but replaces no longer certificate", async () => {
    const { mesh, agent } = await start();
    // On the first day, the periods of two tiers end together and so share their serials.
    mesh.periodOffset = 10;
    const ledgerOf = mesh.ledger.bind(mesh);
    mesh.ledger = (body) => ({
      ...ledgerOf(body),
      secondListFormat: true,
      deviceAt(index) {
        const device = ledgerOf(body).deviceAt(index);
        return device && { ...device, policy: { ...device.policy, maximumLifetime: YEAR, quota: 1 } };
      },
    });
    expect(lifetimeOf(await agent.enrol({ lifetimeSeconds: YEAR }))).to.equal(YEAR);
    await expectFailure(agent.renew(), "quota-exceeded");
    expect(lifetimeOf(await agent.enrol({ lifetimeSeconds: YEAR - 1 }))).to.equal(YEAR / 8);
    mesh.periodOffset += 46;
    expect(lifetimeOf(await agent.renew())).to.equal(YEAR - 1);
  });
});
