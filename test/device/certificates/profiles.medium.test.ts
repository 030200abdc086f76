import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";

import { expect } from "chai";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { meshLabel, scopeDomain } from "../../../src/base/encoding/x509/x509-names.js";
import { refused } from "../../../src/base/statements/errors.js";
import { certificateSerial } from "../../../src/ca/core/certificate.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import {
  type CertificateProfile,
  PROFILES,
  encodeProfile,
  readProfile,
} from "../../../src/ca/core/profiles/profile.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { NOW, meshId } from "../../ca/core/fixtures.js";
import { LARGEST_OF_DEVICE } from "../../ca/core/profiles/largest-profile.js";
import { partsOf } from "../../est/node/made-settings.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { addCoordinators } from "../coordinators.js";
import { type TestDevice, expectFailure, makeDevice } from "../device-fixture.js";
import { LIFETIME_SECONDS, PERIOD_SECONDS, TestMesh } from "../mesh-fixture.js";

const METERS = readProfile({ extendedKeyUsages: ["clientAuth"], subject: [{ attribute: "O", column: "Group" }] });
const serialOf = (k: number) => certificateSerial({ meshId, index: 257, period: Math.floor(NOW / PERIOD_SECONDS), k });

describe("an agent under a fleet's profile", () => {
  let mesh: TestMesh;
  let device: TestDevice;
  withoutDiskSynchronisation();
  const parts = async () => partsOf((await device.store.pemFile("certificate")) ?? "");
  const requests = () => mesh.validators.flatMap(({ calls }) => calls.splice(0));

  /** @param expiry of the grant for the device's group */
  function setProfile(profile: CertificateProfile, expiry = NOW + 86_400): void {
    const grants = [{ grantId: 1, registrar: "first", space: "O=meters", expiry }];
    const rights = () => ({ registrar: "first", grants, permitted: [], hosts: [] });
    const cells = new Map([["Group", "meters"]]);
    mesh.namingOf = () => ({ patterns: [], serialNumber: undefined, profile: { profile, cells, rights }, rights });
  }

  /** Makes members answer each request for a certificate with a correction to this profile. */
  function correctTo(profile: Uint8Array, ...seats: number[]): void {
    for (const seat of seats) {
      mesh.validator(seat).onCall = ({ path }) => {
        if (!path.startsWith(CA_PATH.issue)) return;
        throw refused("profile-differs", "another profile", "Ask for it.", { profile });
      };
    }
  }

  beforeEach(async () => {
    mesh = await TestMesh.create(4);
    device = await makeDevice(mesh);
    await device.agent.adoptBundle(mesh.bundle);
  });
  afterEach(() => device.agent.close());
  after(removeScratchFolders);

  it("follows each change of its fleet's profile with one serial, and renews through one member in between", async () => {
    const members = await addCoordinators(mesh);
    setProfile(METERS);
    expect([(await device.agent.enrol()).serial, await parts()]).to.deep.equal([
      serialOf(0),
      ["clientAuth", "O=meters"],
    ]);
    requests();
    await device.agent.renew();
    expect([requests(), await parts()]).to.deep.equal([[CA_PATH.renew], ["clientAuth", "O=meters"]]);
    setProfile(PROFILES.server);
    expect([(await device.agent.renew()).serial, await parts()]).to.deep.equal([serialOf(2), ["serverAuth"]]);
    mesh.namingOf = undefined;
    await device.agent.renew();
    expect(await parts()).to.deep.equal(["serverAuth", "clientAuth"]);
    expect(existsSync(device.store.folder.file("profile.cbor"))).to.equal(false);
    for (const { issued } of members) await issued.close();
  });

  it("gets no wider certificate with an edited or damaged file of its profile", async () => {
    setProfile(PROFILES.client);
    await device.agent.enrol();
    for (const content of [encodeProfile(PROFILES.server), "damaged"]) {
      await writeFile(device.store.folder.file("profile.cbor"), content);
      await device.agent.renew();
      expect(await parts()).to.deep.equal(["clientAuth"]);
    }
  });

  it("forgets a profile with which its certificate is too large, so that it learns a smaller one", async () => {
    const domain = `257.${scopeDomain(meshLabel(meshId), (await device.agent.enrol()).scope)}`;
    const names = [...Array(8).keys()].map((i) => `${i}.${`${"a".repeat(58)}.`.repeat(3)}${domain}`);
    await writeFile(device.store.folder.file("profile.cbor"), encodeProfile(readProfile(LARGEST_OF_DEVICE)));
    setProfile(PROFILES.client);
    await expectFailure(device.agent.renew({ names }), "name-not-allowed");
    await device.agent.renew({ names });
    expect(await parts()).to.deep.equal(["clientAuth"]);
  });

  it("takes no profile from one member's refusal", async () => {
    setProfile(PROFILES.client);
    correctTo(encodeProfile(PROFILES.server), 1);
    await device.agent.enrol();
    expect(await parts()).to.deep.equal(["clientAuth"]);
  });

  it("asks for an update if the members require a profile with a field of a later version", async () => {
    correctTo(encodeCbor(new Map([["later", ["a"]]])), 1, 2, 3, 4);
    await expectFailure(device.agent.enrol(), "agent-outdated");
  });

  it("shortens its certificate to a grant of the profile, and renews without that part afterwards", async () => {
    setProfile(METERS, NOW + 1_000);
    expect((await device.agent.enrol()).expires).to.be.at.most(NOW + 1_000);
    mesh.clock.milliseconds += 750_000;
    const { notBefore, expires } = await device.agent.renew();
    expect([await parts(), expires - notBefore]).to.deep.equal([["clientAuth"], LIFETIME_SECONDS]);
  });
});
