/** A device with a long certificate attests after its machine has booted. */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { storeEvidenceSettings } from "../../../src/attestation/client/collectors/settings.js";
import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import { SOFTWARE } from "../../../src/attestation/evidence/kinds/software.js";
import { encodePolicy } from "../../../src/attestation/evidence/policy.js";
import { decodeAttestationRecord } from "../../../src/ca/core/attestation-record.js";
import { BOOT_PACE, Boots } from "../../../src/device/attestation/boots.js";
import { letMembersAttest } from "../../attestation/evidence/attesting-members.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { type TestDevice, expectFailure, makeDevice, openTestDevice } from "../device-fixture.js";
import { TestMesh } from "../mesh-fixture.js";

const DAY = 86_400;

describe("attestation after a boot", () => {
  withoutDiskSynchronisation();
  let mesh: TestMesh;
  let device: TestDevice;
  let kernel: string;

  beforeEach(async () => {
    mesh = await TestMesh.create(4);
    mesh.maximumLifetime = DAY;
    letMembersAttest(mesh);
    await enrol();
  });
  afterEach(() => device.agent.close());
  after(removeScratchFolders);

  /** Enrols a new device under a policy for its kernel. @param base first index of its batch */
  async function enrol(base = 256): Promise<void> {
    device = await makeDevice(mesh, { base, changes: { lifetimeSeconds: DAY } });
    await device.agent.adoptBundle(mesh.bundle);
    kernel = join(device.path, "kernel");
    await writeFile(kernel, "kernel 1");
    await storeEvidenceSettings(join(device.path, "evidence.json"), { kind: "software", files: [kernel] });
    const measurements = [{ name: kernel, values: [sha256(Buffer.from("kernel 1"))] }];
    const kinds = [{ kind: SOFTWARE.number, measurements, versions: [], statuses: [], acceptsDebug: false }];
    mesh.appraisal = encodePolicy({ maximumAge: DAY, kinds });
    mesh.appraisalSince = device.agent.now() - DAY;
    await start("first");
    await device.agent.enrol({ x509: false });
  }

  /** Starts the agent again after some time, in this boot of the machine. */
  async function start(boot: string, seconds = 0): Promise<void> {
    await device.agent.close();
    mesh.clock.milliseconds += 1_000 * seconds;
    mesh.nextHead();
    device = await openTestDevice(mesh, device.path, mesh.transport, undefined, { bootId: async () => boot });
  }

  /** Returns the paths that a start requests, which must get no certificate. */
  async function requestsOf(boot: string, seconds = 60): Promise<string[]> {
    await start(boot, seconds);
    for (const { calls } of mesh.validators) calls.length = 0;
    expect(await device.agent.renewIfDue()).to.equal(undefined);
    return [...new Set(mesh.validators.flatMap(({ calls }) => calls))].sort();
  }
  const attests = async (boot: string, seconds?: number): Promise<boolean> =>
    (await requestsOf(boot, seconds)).includes(ATTESTATION_PATH.verdict);

  it("attests once after a boot without using a certificate, and not after a restart of the agent", async () => {
    expect([await attests("first"), await attests("second"), await attests("second", 3_600)]).to.deep.equal([
      false,
      true,
      false,
    ]);
  });

  it("reports changed software at the next boot", async () => {
    await writeFile(kernel, "kernel 2");
    await expectFailure(attests("second"), "not-attested");
    expect(decodeAttestationRecord((await device.store.attestation()) as Uint8Array).detail).to.equal(kernel);
  });

  it("attests once in ten minutes in a boot loop", async () => {
    const attested: number[] = [];
    for (let boot = 0; boot < 7; boot++) if (await attests(`loop ${boot}`, BOOT_PACE.seconds / 5)) attested.push(boot);
    expect(attested).to.deep.equal([0, 5]);
  });

  it("attests a boot that had to wait while the agent keeps running", async () => {
    await attests("second");
    await start("third", 45);
    const [stop, due] = [new AbortController(), device.agent.now() - 45 + BOOT_PACE.seconds];
    for (const member of mesh.validators) member.holder = () => Promise.reject(stop.abort());
    await device.agent.keepCertified(stop.signal, () => stop.abort());
    expect(device.agent.now()).to.be.closeTo(due, 5);
  });

  it("sends nothing more after a boot than after a restart if its fleet has no policy", async () => {
    mesh.appraisal = undefined;
    expect(await requestsOf("second")).to.deep.equal(await requestsOf("first"));
  });

  /** Returns when a device with this index attests next. Its attestations fail with `overloaded`. */
  function dueOf(index: number, now: number, boot = "second", isFailing = false): Promise<number> {
    const { store } = device;
    return new Boots({ ...store, provisioning: { ...store.provisioning, index } }, boot).attestIfDue(now, {
      fails: async () => isFailing,
      attest: () => Promise.reject(Object.assign(new Error("the members are overloaded"), { code: "overloaded" })),
    });
  }

  it("spreads a mesh that boots together to ten devices a second, and again after a failure", async () => {
    expect([await dueOf(1_010, 0), await dueOf(1_020, 0), await dueOf(961_000, 0)]).to.deep.equal([1, 2, 96_000]);
    expect(await dueOf(961_000, 95_999), "after a restart").to.equal(96_000);
    await expectFailure(dueOf(961_000, 96_000), "overloaded");
    expect(await dueOf(961_000, 96_000 + BOOT_PACE.seconds)).to.equal(192_000);
    expect(await dueOf(961_000, 300_000, "third"), "after another power cut").to.equal(396_000);
    expect(await dueOf(1, 50, "third"), "after a correction of the clock").to.equal(50 + BOOT_PACE.seconds);
  });

  it("spreads failing boots over ten minutes, and repeats their reports every ten minutes", async () => {
    expect([await dueOf(961_010, 0), await dueOf(966_990, 0)]).to.deep.equal([1, 599]);
    await expectFailure(dueOf(961_010, 1, "second", true), "overloaded");
    expect(await dueOf(961_010, 2, "second", true)).to.equal(1 + BOOT_PACE.seconds);
    await expectFailure(dueOf(961_010, 1 + BOOT_PACE.seconds, "second", true), "overloaded");
  });

  it("reports a good boot early if members may have signed a failure that the device has not received", async () => {
    await expectFailure(dueOf(961_000, 0, "second", true), "overloaded");
    await expectFailure(dueOf(961_000, BOOT_PACE.seconds, "third"), "overloaded");
  });

  describe("of a device whose turn comes after 14 hours", () => {
    const TURN = 51_100;
    const lastDetail = async (): Promise<string> =>
      decodeAttestationRecord((await device.store.attestation()) as Uint8Array).detail;

    beforeEach(async () => {
      await device.agent.close();
      await enrol(512_000);
    });

    it("reports a failing boot within ten minutes, and the repaired one at once", async () => {
      await writeFile(kernel, "kernel 2");
      await attests("second");
      await expectFailure(attests("second", BOOT_PACE.seconds), "not-attested");
      expect(await lastDetail()).to.equal(kernel);
      await writeFile(kernel, "kernel 1");
      await start("third", 60);
      await device.agent.renewIfDue();
      expect(await lastDetail()).to.equal("");
    });

    it("sends no more after a good boot than after a restart until its turn", async () => {
      const usual = await requestsOf("first");
      expect([await requestsOf("second"), await requestsOf("second", BOOT_PACE.seconds)]).to.deep.equal([usual, usual]);
      await start("second", TURN - BOOT_PACE.seconds);
      for (const { calls } of mesh.validators) calls.length = 0;
      await device.agent.renewIfDue();
      expect(mesh.validators.flatMap(({ calls }) => calls)).to.contain(ATTESTATION_PATH.verdict);
    });

    it("keeps its turn without a copy of the policy, as after an upgrade", async () => {
      for (const name of ["boot.json", "fleet-policy.cbor"]) await rm(join(device.path, name));
      expect([await attests("second"), await attests("second", BOOT_PACE.seconds)]).to.deep.equal([false, false]);
    });
  });
});
