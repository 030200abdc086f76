/** A device that has followed a jump of the validators' time, after the mesh was restored. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { pem } from "../../src/base/encoding/pem.js";
import { type Clock, seconds } from "../../src/base/runtime/clock.js";
import { type Agent, createAgent } from "../../src/device/agent.js";
import { runOnce } from "../../src/device/run-once.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { type TestDevice, expectFailure, makeDevice } from "./device-fixture.js";
import { TestMesh, checks } from "./mesh-fixture.js";

const JUMP = 10 * 86_400;

describe("a device after the way back from a jump", () => {
  let mesh: TestMesh;
  let device: TestDevice;
  let folder: string;
  /** The true time in seconds, and the machine's. */
  let [now, shown] = [0, 0];
  let running: Agent;

  const machine: Clock = { now: () => 1000 * shown, sleep: async () => undefined };
  const started = (): Promise<Agent> => createAgent({ ...device, transport: mesh.transport, checks, clock: machine });
  const once = async (agent?: Agent): Promise<void> =>
    runOnce(
      { ...device, agent: agent ?? (await started()), folder, intervalSeconds: 30 },
      new AbortController().signal,
    );
  function setMesh(time: number, head: number): void {
    [mesh.clock.milliseconds, mesh.headNumber] = [1000 * time, head];
  }
  async function expectPresent(): Promise<void> {
    expect((await device.agent.certificate())?.notBefore).to.be.closeTo(now, 200);
    expect(await readFile(join(folder, "crl.pem"), "utf8")).to.equal(pem("X509 CRL", mesh.crl()));
  }

  beforeEach(async () => {
    mesh = await TestMesh.create();
    device = await makeDevice(mesh, { changes: { validators: mesh.validators.map(({ endpoint }) => endpoint) } });
    folder = join(await scratchFolder(), "tls");
    now = shown = seconds(mesh.clock);
    await once();
    setMesh(now + JUMP, 200);
    running = await started();
    await once(running);
    await running.head();
    expect((await running.certificate())?.notBefore).to.be.closeTo(now + JUMP, 30);
    now = shown += 100;
  });
  afterEach(() => device.agent.close());
  after(removeScratchFolders);

  for (const clock of ["a correct clock", "a clock of 1970"]) {
    for (const hasRotated of [false, true]) {
      it(`gets present files with ${clock}${hasRotated ? ", although the committee rotated during the jump" : ""}`, async () => {
        if (hasRotated) expect(await running.adoptBundle(await mesh.resharedBundle(now + JUMP))).to.equal(true);
        if (clock.endsWith("1970")) shown = 60;
        setMesh(now, 101);
        await once();
        await expectPresent();
      });
    }
  }

  it("recovers without a restart once a request has failed", async () => {
    await running.adoptBundle(await mesh.resharedBundle(now + JUMP));
    setMesh(now, 101);
    await expectFailure(running.head(), "too-few-validators");
    await once(running);
    await expectPresent();
    expect((await running.head()).head.number).to.equal(101);
  });

  it("refuses a head and a CRL from before the jump that are still valid", async () => {
    setMesh(now, 101);
    const agent = await started();
    await agent.renewIfDue();
    [mesh.lastHeadTime, mesh.headNumber] = [now - 100, 100];
    expect((await expectFailure(agent.head(), "too-few-validators")).message).to.contain("seen before");
    expect((await expectFailure(agent.crl(), "too-few-validators")).message).to.contain("seen before");
  });

  it("forgets no head or committee list if fewer than t members sign an earlier time", async () => {
    await running.adoptBundle(await mesh.resharedBundle(now + JUMP));
    const stored = [await device.store.bundle(), await running.storedCrl()];
    setMesh(now, 101);
    for (const seat of [1, 2]) mesh.validator(seat).timeError = JUMP;
    await expectFailure(once(), "tls-files-invalid");
    expect([await device.store.bundle(), await (await started()).storedCrl()]).to.deep.equal(stored);
  });

  it("keeps its CRL, and reports its date, while the members' heads are still ahead", async () => {
    mesh.lastHeadTime = now + JUMP;
    setMesh(now, 200);
    await (await started()).renew();
    expect((await expectFailure(once(), "tls-files-invalid")).message).to.contain("crl.pem is dated");
  });
});
