/** A device with a year-long certificate, whose fleet gets an appraisal policy and loses it again. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { storeEvidenceSettings } from "../../../src/attestation/client/collectors/settings.js";
import { POLICY_HEADER, policyNewsIn } from "../../../src/attestation/core/policy-news.js";
import { SOFTWARE } from "../../../src/attestation/evidence/kinds/software.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import { encodePolicy } from "../../../src/attestation/evidence/policy.js";
import type { Certificate } from "../../../src/ca/core/certificate.js";
import { CLOCK_SECONDS } from "../../../src/device/schedule.js";
import { letMembersAttest } from "../../attestation/evidence/attesting-members.js";
import { decodeAttestationRecord } from "../../../src/ca/core/attestation-record.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { NOW } from "../../ca/core/fixtures.js";
import { type TestDevice, expectFailure, makeDevice, openTestDevice } from "../device-fixture.js";
import { TestMesh } from "../mesh-fixture.js";

const [HOUR, DAY, YEAR] = [3_600, 86_400, 365 * 86_400];
const lifetimeOf = (one: Certificate | undefined): number | undefined => one && one.expires - one.notBefore;

describe("a new appraisal policy", () => {
  let mesh: TestMesh;
  let device: TestDevice;
  let file: string;

  beforeEach(async () => {
    mesh = await TestMesh.create(4, undefined, 5 * YEAR);
    mesh.maximumLifetime = YEAR;
    letMembersAttest(mesh);
    device = await makeDevice(mesh, { changes: { lifetimeSeconds: YEAR } });
    await device.agent.adoptBundle(mesh.bundle);
    await device.agent.enrol({ x509: false });
    file = join(device.path, "kernel");
    await writeFile(file, "kernel 1");
    await storeEvidenceSettings(join(device.path, "evidence.json"), { kind: "software", files: [file] });
    expect(await device.agent.renewIfDue()).to.equal(undefined);
  });
  afterEach(() => device.agent.close());
  after(removeScratchFolders);

  async function setPolicy(maximumAge: number, since = device.agent.now() + 1): Promise<void> {
    const { evidence } = await (await device.agent.evidence()).source(new Uint8Array(32));
    mesh.appraisal = encodePolicy(policyFor(SOFTWARE, SOFTWARE.verify(evidence, NOW), maximumAge));
    mesh.appraisalSince = since;
  }

  /** Returns the lifetime of the certificate that the device gets after some time, if any. */
  async function renewalAfter(seconds: number = CLOCK_SECONDS.answered): Promise<number | undefined> {
    mesh.clock.milliseconds += 1_000 * seconds;
    mesh.nextHead();
    return lifetimeOf(await device.agent.renewIfDue());
  }

  it("makes the agent attest at its next regular check, once for each policy", async () => {
    for (const maximumAge of [7 * DAY, 8 * DAY]) {
      await setPolicy(maximumAge);
      expect(await renewalAfter()).to.equal(maximumAge - 60);
      expect(await renewalAfter()).to.equal(undefined);
    }
  });

  it("replaces a certificate that was issued before the policy was final", async () => {
    await setPolicy(HOUR, NOW - 600);
    expect(await renewalAfter()).to.equal(HOUR - 60);
  });

  it("finds changed software, and lets the agent rest once the policy is removed", async () => {
    await setPolicy(HOUR);
    await writeFile(file, "kernel 2");
    await expectFailure(renewalAfter(), "not-attested");
    mesh.appraisal = undefined;
    expect([await renewalAfter(60), await renewalAfter(60)]).to.deep.equal([YEAR, undefined]);
  });

  it("brings back a device that was held while it was switched off", async () => {
    await setPolicy(HOUR);
    mesh.unattested = 0b10n;
    await expectFailure(renewalAfter(5 * DAY), "on-hold");
    expect(await device.store.attestation()).not.to.equal(undefined);
    mesh.unattested = 0n;
    expect(await renewalAfter(60)).to.equal(HOUR - 60);
  });

  it("attests a repaired machine again although its certificate is not due", async () => {
    await setPolicy(30 * DAY);
    await renewalAfter();
    await writeFile(file, "kernel 2");
    await expectFailure(device.agent.renew({ x509: false }), "not-attested");
    await device.agent.close();
    mesh.unattested = 0b10n;
    await writeFile(file, "kernel 1");

    device = await openTestDevice(mesh, device.path);
    await expectFailure(renewalAfter(60), "on-hold");
    expect(decodeAttestationRecord((await device.store.attestation()) as Uint8Array).reason).to.equal(0);
    expect(await renewalAfter(60), "its certificate is good again after the release").to.equal(undefined);
  });

  it("renews for no failed record in a fleet without a policy", async () => {
    await setPolicy(30 * DAY);
    await writeFile(file, "kernel 2");
    await expectFailure(device.agent.renew({ x509: false }), "not-attested");
    mesh.appraisal = undefined;
    expect(await renewalAfter()).to.equal(undefined);
  });

  it("shortens certificates only while it lasts", async () => {
    await setPolicy(HOUR);
    await device.agent.renew({ x509: false });
    expect(await renewalAfter(HOUR)).to.equal(HOUR - 60);
    await device.agent.close();
    device = await openTestDevice(mesh, device.path);
    mesh.appraisal = undefined;
    expect(await renewalAfter(HOUR)).to.equal(YEAR);
  });

  it("asks a quorum if one of the members that confirm the clock hides a policy", async () => {
    let liar: number | undefined;
    for (const validator of mesh.validators) {
      const honest = validator.handle.bind(validator);
      validator.handle = (call) => {
        const answer = honest(call);
        const isLiar = (liar ??= validator.seat) === validator.seat;
        return isLiar ? { ...answer, headers: { ...answer.headers, [POLICY_HEADER]: "" } } : answer;
      };
    }
    await setPolicy(HOUR);
    expect(await renewalAfter()).to.equal(HOUR - 60);
  });

  it("lets f members neither invent nor hide a policy", async () => {
    const liar = mesh.validator(1);
    const honest = liar.handle.bind(liar);
    liar.handle = (call) => ({ ...honest(call), headers: mesh.appraisal ? {} : { [POLICY_HEADER]: "0 1" } });
    mesh.validator(4).misbehaviour = "dead";
    expect(await renewalAfter()).to.equal(undefined);
    await setPolicy(HOUR);
    expect(await renewalAfter()).to.equal(HOUR - 60);
    for (const value of ["", "1", "-1 1", "1 1 1", `${"9".repeat(16)} 1`, ["1 1"]]) {
      expect(policyNewsIn({ [POLICY_HEADER]: value })).to.equal(undefined);
    }
  });
});
