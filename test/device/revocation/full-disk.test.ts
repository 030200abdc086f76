import { expect } from "chai";

import type { Agent } from "../../../src/device/agent.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { codeOf } from "../../errors.js";
import { makeDevice, openTestDevice } from "../device-fixture.js";
import { withFullDisk } from "../full-disk.js";
import { TestMesh } from "../mesh-fixture.js";

describe("a device whose disk is full", () => {
  const PEER = 3;
  let mesh: TestMesh;
  let agent: Agent;
  let path: string;
  let warnings: Set<string>;

  async function open(): Promise<void> {
    const onWarning = ({ code }: { code: string }): void => void warnings.add(code);
    ({ agent } = await openTestDevice(mesh, path, mesh.transport, undefined, { onWarning }));
  }
  /** Makes the validators serve the head of that many seconds ago, with these devices revoked. */
  function serve(age: number, ...revoked: number[]): void {
    mesh.headNumber = 100 - age;
    mesh.lastHeadTime = Math.floor(mesh.clock.now() / 1_000) - age;
    mesh.revoked.clear();
    for (const index of revoked) mesh.revoked.add(index);
  }

  beforeEach(async () => {
    [mesh, warnings] = [await TestMesh.create(), new Set()];
    const made = await makeDevice(mesh);
    await made.agent.close();
    path = made.path;
    await open();
    await agent.adoptBundle(mesh.bundle);
    serve(20);
  });
  afterEach(() => agent.close());
  after(removeScratchFolders);

  it("uses a CRL that it cannot store, refuses older ones, and stores it once there is room", async () => {
    await agent.crl();
    // The validators date a CRL by their clock.
    mesh.clock.milliseconds += 10_000;
    serve(10, PEER);
    const revoking = mesh.crl();
    await withFullDisk(path, async () => {
      expect([await agent.crl(), await agent.storedCrl()]).to.deep.equal([revoking, revoking]);
      serve(20);
      expect(await codeOf(agent.crl())).to.equal("too-few-validators");
    });
    expect([...warnings]).to.deep.equal(["disk-full"]);
    serve(10, PEER);
    await agent.crl();
    await agent.close();
    await open();
    expect(await agent.storedCrl()).to.deep.equal(revoking);
    serve(20);
    expect(await codeOf(agent.crl())).to.equal("too-few-validators");
  });

  it("remembers a revocation from a head that it cannot store", async () => {
    await agent.drlProof();
    await withFullDisk(path, async () => {
      serve(10, PEER);
      expect(await codeOf(agent.drlProof({ index: PEER }))).to.equal("revoked");
      expect(await codeOf(agent.drlProof())).to.equal("done");
      serve(20);
      expect(await codeOf(agent.drlProof({ index: PEER }))).to.equal("too-few-validators");
    });
    expect([...warnings]).to.deep.equal(["disk-full"]);
  });
});
