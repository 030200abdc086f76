/** A device in a mesh whose lists outlast an outage. */
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";

import { expect } from "chai";

import { decodeDrlProof, decodePresentation, decodeSignedMessage } from "../../src/api/verify.js";
import { type Clock, FakeClock } from "../../src/base/runtime/clock.js";
import { sharedSigner } from "../../src/device/shared-signer.js";
import { DeviceTls } from "../../src/device/tls/tls.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { codeOf } from "../errors.js";
import { PASSPHRASE, type TestDevice, makeDevice } from "./device-fixture.js";
import { TestMesh } from "./mesh-fixture.js";
import { RealClock } from "./tls-mesh.js";
import { softwareSource } from "../../src/attestation/client/collectors/software.js";
import { SOFTWARE } from "../../src/attestation/evidence/kinds/software.js";
import { formatPolicyFile } from "../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../src/attestation/evidence/policy-making.js";
import { letMembersAttest } from "../attestation/evidence/attesting-members.js";

const CHALLENGE = new Uint8Array(16);

describe("a device under an outage budget", () => {
  let mesh: TestMesh;
  let device: TestDevice;

  async function enrol(listSeconds = 88_201, clock?: RealClock): Promise<void> {
    mesh = Object.assign(await TestMesh.create(4, clock), { listSeconds });
    device = await makeDevice(mesh);
    await device.agent.adoptBundle(mesh.bundle);
    await device.agent.enrol();
  }
  const stopAll = (): void => mesh.validators.forEach((one) => (one.misbehaviour = "dead"));
  const ageOf = (proof: Uint8Array | undefined): number =>
    device.agent.now() - decodeDrlProof(proof as Uint8Array).head.issued;
  const presented = async (): Promise<number> =>
    ageOf(decodePresentation(await device.agent.prove(CHALLENGE)).drlProof);
  const signed = async (): Promise<number> =>
    ageOf(decodeSignedMessage(await device.agent.signMessage("1", { audience: "a" })).drlProof);
  const open = (more = {}): Promise<DeviceTls> =>
    DeviceTls.open({ agent: device.agent, keystore: device.keystore, ...more });

  afterEach(() => device.agent.close());
  after(removeScratchFolders);

  it("replaces the proof in its messages as early as without a budget", async () => {
    await enrol();
    await signed();
    mesh.clock.milliseconds += 1_350_000;
    mesh.nextHead();
    expect(await signed()).to.equal(0);
  });

  it("presents, signs and starts TLS with stored data while only a lying validator answers", async () => {
    await enrol();
    await Promise.all([presented(), open()]);
    stopAll();
    Object.assign(mesh.validators[0] ?? {}, { misbehaviour: "refuses" });
    mesh.clock.milliseconds += 2_000_000;
    expect(Math.min(await presented(), await signed())).to.be.at.least(2_000);
    expect((await open()).clientOptions("geo:u33")).to.have.property("secureContext");
  });

  for (const [what, lifetime] of [
    ["has no budget", 900],
    ["has expired", 164],
  ] as const) {
    it(`does not fall back on a list that ${what}`, async () => {
      await enrol(lifetime);
      await Promise.all([presented(), open()]);
      stopAll();
      mesh.clock.milliseconds += 200_000;
      expect([await codeOf(presented), await codeOf(open)]).to.deep.equal(["too-few-validators", "too-few-validators"]);
    });
  }

  it("neither keeps nor uses a proof once it has learnt of its revocation", async () => {
    await enrol();
    await presented();
    mesh.revoked.add(257);
    mesh.nextHead();
    expect(await codeOf(presented)).to.equal("revoked");
    expect(await run()).to.equal(0);
    stopAll();
    expect(await codeOf(presented)).to.equal("too-few-validators");
  });

  /** Runs the agent until its next renewal, and returns how often it has asked for a proof to keep. */
  async function run(): Promise<number> {
    const [{ agent }, stop] = [device, new AbortController()];
    const fetch = agent.drlProof.bind(agent);
    let asked = 0;
    agent.drlProof = (options) => (asked++, fetch(options));
    mesh.clock.milliseconds = 1_000 * ((await agent.renewalTime()) - 30);
    mesh.nextHead();
    await agent.keepCertified(stop.signal, () => stop.abort());
    return asked;
  }

  it("keeps its proof within the freshness limit between presentations", async () => {
    await enrol();
    await presented();
    expect(await run()).to.equal(1);
    stopAll();
    expect(await presented()).to.be.below(600);
  });

  it("keeps a proof from the time when another process signs a message", async () => {
    await enrol();
    expect(await run()).to.equal(0);
    const sign = sharedSigner(device.path, PASSPHRASE, {}, { transport: mesh.transport, clock: mesh.clock });
    await sign("1", { audience: "a" });
    await run();
    stopAll();
    expect(ageOf(decodeSignedMessage(await sign("2", { audience: "a" })).drlProof)).to.be.below(600);
  });

  it("gets no attestation record for a valid head beyond the freshness limit", async () => {
    await enrol();
    letMembersAttest(mesh);
    const source = softwareSource([import.meta.filename], device.keystore.identity);
    const claims = SOFTWARE.verify((await source(new Uint8Array(32))).evidence, device.agent.now());
    const policy = Buffer.from(formatPolicyFile(policyFor(SOFTWARE, claims, 3_600)));
    mesh.lastHeadTime = device.agent.now();
    await device.agent.attest(source, { policy });
    mesh.clock.milliseconds += 901_000;
    expect(await codeOf(() => device.agent.attest(source, { policy }))).to.equal("head-stale");
  });

  it("refuses TLS peers while its list is older than its own limit", async () => {
    await enrol(undefined, new RealClock());
    const server = (await open()).protect(createServer((socket) => socket.on("error", () => undefined).end()));
    await once(server.listen(0, "127.0.0.1"), "listening");
    const clock: Clock = new FakeClock(Date.now() + 600_000);
    const outcome = async (maximumListAgeSeconds: number): Promise<string> => {
      const tls = await open({ clock, maximumListAgeSeconds });
      expect(() => tls.clientOptions("geo:u33")).to.throw("cannot enforce");
      const socket = tls.connect({ host: "127.0.0.1", port: (server.address() as AddressInfo).port }, "geo:u33");
      return once(socket, "secureConnect")
        .then(
          () => "connected",
          (error: { code: string }) => error.code,
        )
        .finally(() => socket.destroy());
    };
    try {
      expect([await outcome(300), await outcome(1_800)]).to.deep.equal(["CRL_HAS_EXPIRED", "connected"]);
      for (const bad of [0, NaN, 1.5]) expect(await codeOf(() => outcome(bad))).to.equal("bad-list-age");
    } finally {
      server.close();
    }
  });
});
