/** Number of round trips until a device has its certificate. */
import { expect } from "chai";

import { PATH } from "../../../src/committee/core/api.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { COSE_ALG } from "../../../src/base/statements/cose.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { type TestDevice, expectFailure, makeDevice, openTestDevice } from "../device-fixture.js";
import { type Misbehaviour, TestMesh } from "../mesh-fixture.js";
import { RealClock, type TlsMesh, startTlsMesh } from "../tls-mesh.js";
import { tlsTransport } from "../../../src/device/open.js";
import { codeOf } from "../../errors.js";

describe("round trips of a device", () => {
  let mesh: TestMesh;
  beforeEach(async () => void (mesh = await TestMesh.create(7)));
  after(removeScratchFolders);

  const endpoints = (): string[] => mesh.validators.map(({ endpoint }) => endpoint);
  let devices = 0;
  /** Creates a device with a separate index. */
  const newDevice = (): Promise<TestDevice> =>
    makeDevice(mesh, { changes: { validators: endpoints() }, base: 256 * (devices += 1) });
  /** Returns the requests to each validator since the last call. */
  const asked = (): string[][] => mesh.validators.map(({ calls }) => calls.splice(0));

  /**
   * Repeats `work` until it sends requests to these paths only. On a busy machine, members may seem so slow that others
   * are asked too, which takes a second round.
   */
  async function expectPaths(paths: readonly string[], work: () => Promise<unknown>): Promise<void> {
    const found: string[][] = [];
    for (let tries = 0; tries < 6; tries++) {
      asked();
      await work();
      found.push([...new Set(asked().flat())].sort());
      if (JSON.stringify(found.at(-1)) === JSON.stringify(paths)) return;
    }
    expect(found.at(-1)).to.deep.equal(paths);
  }

  it("for a first enrolment are one for the bundle and one for the certificate, in both forms", async () => {
    for (const algorithm of [COSE_ALG.bls, COSE_ALG.eddsa]) {
      await expectPaths([CA_PATH.bundle, CA_PATH.issue], async () => {
        const { agent, store } = await newDevice();
        await agent.enrol({ algorithm });
        for (const name of ["certificate", "chain", "ca"] as const) {
          expect(await store.pemFile(name), name).to.not.equal(undefined);
        }
      });
    }
  });

  it("for an enrolment do not increase if the responses with the trust bundle arrive last", async () => {
    const { agent: first, path } = await newDevice();
    await first.close();
    asked();
    const { agent } = await openTestDevice(mesh, path, (endpoint, trust) => {
      const client = mesh.transport(endpoint, trust);
      const isWhole = (asking: string): boolean => asking.startsWith(CA_PATH.bundle) && !asking.includes("bundle=none");
      return {
        ...client,
        async request(request) {
          const answer = await client.request(request);
          if (isWhole(request.path)) await new Promise((resolve) => setTimeout(resolve, 20));
          return answer;
        },
      };
    });
    await agent.enrol();
    for (const calls of asked()) expect(calls.filter((call) => call === CA_PATH.bundle)).to.have.lengthOf(1);
  });

  it("for a renewal on the direct route are one, also in another process", async () => {
    const { agent, path } = await newDevice();
    await agent.enrol();
    await agent.close();
    // These validators refuse the route that the agent tries first.
    await expectPaths([CA_PATH.issue, CA_PATH.renew], async () => {
      const again = await openTestDevice(mesh, path);
      await again.agent.renew();
      await again.agent.close();
    });
  });

  it("are never spent on members that ignore commitments in advance", async () => {
    const { agent } = await newDevice();
    await agent.enrol();
    for (const validator of mesh.validators) validator.misbehaviour = "ignores-ahead";
    asked();
    const code = await codeOf(agent.renew({ attempts: 1 }));
    for (const validator of mesh.validators) validator.misbehaviour = undefined;
    expect(code).to.equal("too-few-validators");
    expect(asked().flat()).to.not.include(PATH.frostSign);
  });

  it("increase by one if members have lost their commitments, or send invalid shares for them", async () => {
    const { agent } = await newDevice();
    await agent.enrol();
    for (const validator of mesh.validators) validator.forget();
    asked();
    await agent.renew();
    expect(asked().flat()).to.include(PATH.frostSign);
    mesh.validator(3).misbehaviour = "wrong-share";
    await agent.renew();
    await agent.renew();
  });

  for (const misbehaviour of ["hangs", "dead", "forged-bundle", "garbage"] satisfies Misbehaviour[]) {
    it(`do not depend on a validator that is ${misbehaviour}, at any position in the list`, async () => {
      for (const seat of [1, 4, 7]) {
        mesh.validator(seat).misbehaviour = misbehaviour;
        const { agent } = await newDevice();
        await agent.enrol();
        await agent.renew();
        expect(mesh.clock.sleeps).to.deep.equal([]);
        await agent.close();
        mesh.validator(seat).misbehaviour = undefined;
      }
    });
  }

  it("use first the validators that responded before, also in another process", async () => {
    mesh = await TestMesh.create(7, new RealClock());
    const { agent, path } = await newDevice();
    await agent.adoptBundle(mesh.bundle);
    for (const seat of [1, 2]) mesh.validator(seat).misbehaviour = "hangs";
    await agent.enrol({ x509: false });
    expect(mesh.asked, "the others are too few without a third").to.include.members([1, 2]);
    await agent.close();
    mesh.asked.splice(0);
    const again = await openTestDevice(mesh, path);
    await again.agent.enrol({ x509: false });
    expect(mesh.asked.slice(0, 5).sort()).to.deep.equal([3, 4, 5, 6, 7]);
    await again.agent.close();
  });

  it("with an old committee list lead to a newer one, without excluding members, also in the last attempt", async () => {
    const { agent } = await newDevice();
    await agent.adoptBundle(await mesh.resharedBundle());
    await mesh.publishBundle();
    await agent.enrol({ attempts: 1 });
    expect(mesh.clock.sleeps).to.deep.equal([]);
    const other = await newDevice();
    for (const validator of mesh.validators) validator.misbehaviour = "wrong-partial";
    const error = await expectFailure(other.agent.enrol({ attempts: 1 }), "too-few-validators");
    expect(error.message).to.contain("a partial signature that does not verify");
  });
});

describe("connections of a device", () => {
  let tls: TlsMesh;
  before(async () => void (tls = await startTlsMesh(4)));
  after(async () => {
    await tls.close();
    await removeScratchFolders();
  });

  it("from the request for the trust bundle are used for the certificate, once the bundle has verified them", async () => {
    const { mesh } = tls;
    const bindings = new Map<number, Set<string>>();
    for (const validator of mesh.validators) {
      validator.onCall = ({ binding }) => {
        const seen = bindings.get(validator.seat) ?? new Set();
        bindings.set(validator.seat, seen.add(Buffer.from(binding).toString("hex")));
      };
    }
    const validators = mesh.validators.map(({ endpoint }) => endpoint);
    const { path, agent } = await makeDevice(mesh, { changes: { validators } });
    await agent.close();
    const device = await openTestDevice(mesh, path, tlsTransport);
    await device.agent.enrol();
    await device.agent.close();
    expect([...bindings.values()].map(({ size }) => size)).to.deep.equal([1, 1, 1, 1]);
  });
});
