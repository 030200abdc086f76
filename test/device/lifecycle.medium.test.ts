import { expect } from "chai";

import { verifyCertificate } from "../../src/ca/core/certificate.js";
import { decodeDrlProof } from "../../src/ca/core/drl.js";
import { decodeCrl } from "../../src/ca/core/x509/x509-crl.js";
import { HeadMemory } from "../../src/ca/core/head-memory.js";
import { verifyPresentation } from "../../src/ca/core/verify.js";
import { backoffMilliseconds, renewalTime } from "../../src/device/mesh/backoff.js";
import { COSE_ALG, KEY_TYPE, REVOCATION_REASON } from "../../src/base/statements/cose.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { type TestDevice, expectFailure, makeDevice, openTestDevice } from "./device-fixture.js";
import { LIFETIME_SECONDS, TestMesh, checks } from "./mesh-fixture.js";

const CHALLENGE = new Uint8Array(32).fill(5);

describe("a device with a certificate", () => {
  let mesh: TestMesh;
  let device: TestDevice;
  beforeEach(async () => {
    mesh = await TestMesh.create(4);
    device = await makeDevice(mesh);
    await device.agent.adoptBundle(mesh.bundle);
    await device.agent.enrol();
  });
  after(removeScratchFolders);

  const now = (): number => Math.floor(mesh.clock.now() / 1000);
  const later = (seconds: number): void => void (mesh.clock.milliseconds += 1000 * seconds);
  const judge = (presentation: Uint8Array, audience = "") =>
    verifyPresentation({
      trust: mesh.trust,
      presentation,
      challenge: CHALLENGE,
      audience,
      scope: "geo:u33",
      now: now(),
      memory: new HeadMemory(undefined, () => undefined),
      checks,
    });

  it("renews a certificate with the same key and a new serial", async () => {
    const first = await device.agent.certificate();
    later(60);
    const second = await device.agent.renew();
    expect(second.key).to.deep.equal(first?.key);
    expect(second.serial).to.not.deep.equal(first?.serial);
    expect(second.notBefore).to.equal(now());
    expect(mesh.validator(1).calls.filter((path) => path.endsWith("issue"))).to.have.length(2);
  });

  it("renews with the lifetime of its certificate, unless specified otherwise", async () => {
    const short = await device.agent.renew({ lifetimeSeconds: 120 });
    expect(short.expires - short.notBefore).to.equal(120);
    const again = await device.agent.renew();
    expect(again.expires - again.notBefore).to.equal(120);
    const long = await device.agent.renew({ lifetimeSeconds: LIFETIME_SECONDS });
    expect(long.expires - long.notBefore).to.equal(LIFETIME_SECONDS);
  });

  it("keeps the key of its certificate when renewals and enrolments overlap", async () => {
    const { agent } = device;
    const newKey = KEY_TYPE.p256;
    await Promise.all([agent.renew(), agent.renew({ newKey })]);
    expect(judge(await agent.prove(CHALLENGE)).accepted).to.equal(true);
    later(agent.provisioning.periodSeconds);
    mesh.nextHead();
    await Promise.all([agent.enrol({ newKey }), agent.renew({ newKey })]);
    expect(judge(await agent.prove(CHALLENGE)).accepted).to.equal(true);
  });

  it("aborts a renewal that waits for another one", async () => {
    const stop = new AbortController();
    const first = device.agent.renew();
    const second = device.agent.renew({ signal: stop.signal }).catch((reason: unknown) => reason);
    const third = device.agent.renew();
    stop.abort("stopped");
    expect(await Promise.race([first, second])).to.equal("stopped");
    expect((await third).serial).to.not.deep.equal((await first).serial);
  });

  it("renews with a new key and erases the old one, except for the manifest key", async () => {
    const second = await device.agent.renew({ newKey: KEY_TYPE.p256 });
    expect(second.key.type).to.equal(KEY_TYPE.p256);
    const third = await device.agent.renew({ newKey: KEY_TYPE.ed25519 });
    expect(third.key).to.not.deep.equal(device.keystore.identity.key);
    await expectFailure(device.keystore.find(second.key), "key-missing");
    const { key } = await device.keystore.find(third.key);
    expect(key).to.deep.equal(third.key);
    expect(judge(await device.agent.prove(CHALLENGE)).accepted).to.equal(true);
  });

  it("renews an expired certificate within the grace period, and has to enrol again after it", async () => {
    later(LIFETIME_SECONDS + 100);
    await device.agent.renew();
    later(LIFETIME_SECONDS + 8_000);
    await expectFailure(device.agent.renew(), "grace-over");
    await device.agent.enrol();
  });

  it("switches from the BLS to the Ed25519 group key at a renewal if asked to", async () => {
    expect((await device.agent.renew({ algorithm: COSE_ALG.eddsa })).algorithm).to.equal(COSE_ALG.eddsa);
    expect((await device.agent.renew()).algorithm).to.equal(COSE_ALG.eddsa);
    expect(judge(await device.agent.prove(CHALLENGE)).accepted).to.equal(true);
  });

  it("reports when renewals have used up the fleet's quota", async () => {
    for (let k = 1; k < 8; k++) await device.agent.renew();
    await expectFailure(device.agent.renew(), "quota-exceeded");
  });

  it("keeps its certificate valid until it is stopped, enrolling again if a renewal is refused", async () => {
    const controller = new AbortController();
    const events: string[] = [];
    // From here on only an enrolment gives it a certificate.
    later(LIFETIME_SECONDS + 8_000);
    await expectFailure(device.agent.renew(), "grace-over");
    await device.agent.keepCertified(controller.signal, (event) => {
      events.push(event.event);
      if (events.length === 3) controller.abort();
    });
    expect(events).to.deep.equal(["certified", "certified", "certified"]);
    const certificate = await device.agent.certificate();
    expect(certificate?.expires).to.be.greaterThan(now());
  });

  it("reports a failed automatic renewal and tries again", async () => {
    const controller = new AbortController();
    const events: string[] = [];
    later(LIFETIME_SECONDS);
    for (const validator of mesh.validators) validator.misbehaviour = "dead";
    await device.agent.keepCertified(controller.signal, (event) => {
      events.push(event.event);
      for (const validator of mesh.validators) validator.misbehaviour = undefined;
      if (event.event === "certified") controller.abort();
    });
    expect(events).to.deep.equal(["failed", "certified"]);
  });

  it("ends its renewals without an error if it is stopped during a request or a pause", async () => {
    later(LIFETIME_SECONDS);
    for (const validator of mesh.validators) validator.misbehaviour = "dead";
    const [asking, pausing] = [new AbortController(), new AbortController()];
    const running = device.agent.keepCertified(asking.signal, () => expect.fail("an abort is not an event"));
    asking.abort();
    await running;
    await device.agent.keepCertified(pausing.signal, () => pausing.abort());
  });

  it("proves its identity to a verifier, for one audience", async () => {
    const presentation = await device.agent.prove(CHALLENGE, { audience: "gate 7" });
    expect(judge(presentation, "gate 7")).to.include({ accepted: true, index: 257 });
    expect(judge(presentation, "gate 8")).to.have.nested.property("refusal.code", "wrong-audience");
  });

  it("proves its identity offline while its stored proof is valid", async () => {
    await device.agent.drlProof();
    for (const validator of mesh.validators) validator.misbehaviour = "dead";
    later(600);
    expect(judge(await device.agent.prove(CHALLENGE, { fresh: false })).accepted).to.equal(true);
    later(290);
    await expectFailure(device.agent.prove(CHALLENGE, { fresh: false }), "too-few-validators");
  });

  it("asks busy validators again after their Retry-After, although others are down", async () => {
    mesh.validator(4).misbehaviour = "dead";
    for (const seat of [1, 2, 3]) mesh.validator(seat).misbehaviour = "busy";
    const sleep = mesh.clock.sleep.bind(mesh.clock);
    mesh.clock.sleep = async (milliseconds, signal) => {
      await sleep(milliseconds, signal);
      for (const seat of [1, 2, 3]) mesh.validator(seat).misbehaviour = undefined;
    };
    expect(judge(await device.agent.prove(CHALLENGE)).accepted).to.equal(true);
    expect(mesh.clock.sleeps).to.include(7_000);
  });

  it("does not use an expired certificate as proof", async () => {
    later(LIFETIME_SECONDS);
    await expectFailure(device.agent.prove(CHALLENGE), "expired");
    await expectFailure(device.agent.prove(new Uint8Array(3)), "expired");
  });

  it("refuses a challenge of an invalid length", async () => {
    await expectFailure(device.agent.prove(new Uint8Array(3)), "malformed");
  });

  it("refuses a revocation head older than one seen before, also after a restart", async () => {
    await device.agent.head();
    await device.agent.close();
    mesh.headNumber = 99;
    const { agent } = await openTestDevice(mesh, device.path);
    const error = await expectFailure(agent.head(), "too-few-validators");
    expect(error.message).to.contain("head 99 is older than head 100");
  });

  it("ignores a validator that sends a known revocation head with an invalid signature", async () => {
    await device.agent.head();
    for (const seat of [1, 2, 3]) mesh.validator(seat).misbehaviour = "garbles-signatures";
    const proof = await device.agent.drlProof();
    expect(decodeDrlProof(proof).signature).to.deep.equal(decodeDrlProof(mesh.proof("/257?alg=bls")).signature);
  });

  it("refuses a delta CRL or an older CRL in place of the current one, also after a restart", async () => {
    for (const seat of [1, 2, 3]) mesh.validator(seat).misbehaviour = "delta-crl";
    const older = await device.agent.crl();
    expect(decodeCrl(older).base).to.equal(undefined);
    later(60);
    mesh.headNumber += 1;
    await device.agent.crl();
    mesh.headNumber -= 1;
    await device.agent.close();
    device = await openTestDevice(mesh, device.path);
    const error = await expectFailure(device.agent.crl(), "too-few-validators");
    expect(error.message).to.match(/the revocation list of [^ ]+ is older than that of [^ ]+, which was seen before/);
  });

  it("accepts newer CRLs after one with an excessively high number", async () => {
    mesh.headNumber = 2 ** 50;
    await device.agent.crl();
    mesh.headNumber = 101;
    later(60);
    await device.agent.close();
    device = await openTestDevice(mesh, device.path);
    expect(decodeCrl(await device.agent.crl()).number).to.equal(101);
  });

  it("revokes its own certificate despite one dishonest validator", async () => {
    mesh.validator(2).misbehaviour = "wrong-partial";
    await device.agent.revoke(REVOCATION_REASON.keyCompromise);
    expect(mesh.revoked.has(257)).to.equal(true);
    expect(mesh.validators.filter(({ submitted }) => submitted > 0).length).to.be.at.least(2);
    mesh.headNumber += 1;
    await expectFailure(device.agent.renew(), "revoked");
    const refusal = await expectFailure(device.agent.prove(CHALLENGE), "revoked");
    expect(refusal, "for the device, not for a verifier")
      .to.have.property("advice")
      .that.contains("swarmkeep device renew");
  });

  it("revokes itself with its manifest key before it has a certificate", async () => {
    const fresh = await makeDevice(mesh);
    await fresh.agent.adoptBundle(mesh.bundle);
    await fresh.agent.revoke(REVOCATION_REASON.cessationOfOperation);
    expect(mesh.revoked.has(257)).to.equal(true);
  });

  it("revokes itself with its manifest key if its certificate is beyond the grace period", async () => {
    later(100_000);
    await expectFailure(device.agent.renew(), "grace-over");
    await device.agent.revoke(REVOCATION_REASON.cessationOfOperation);
    expect(mesh.revoked.has(257)).to.equal(true);
  });

  it("refuses to renew once the root's certificate for the group keys has expired", async () => {
    later(1_000_001);
    await expectFailure(device.agent.renew(), "bundle-expired");
  });

  it("accepts recovered group keys only with the fingerprint that the device's owner confirms", async () => {
    const [bundle, fingerprint] = await mesh.recoveredBundle();
    await expectFailure(device.agent.adoptBundle(bundle), "wrong-mesh");
    await expectFailure(device.agent.adoptBundle(bundle, new Uint8Array(32)), "wrong-mesh");
    expect(device.agent.trust?.generation).to.equal(1);
    expect(await device.agent.adoptBundle(bundle, fingerprint)).to.equal(true);
    expect(device.agent.trust?.generation).to.equal(2);
    await expectFailure(device.agent.adoptBundle(mesh.bundle), "generation-old");
    await expectFailure(device.agent.adoptBundle(mesh.bundle, fingerprint), "wrong-mesh");
  });

  it("stores a certificate that verifies under the mesh's group keys", async () => {
    verifyCertificate((await device.store.certificate()) as Uint8Array, mesh.trust, now(), checks);
  });
});

describe("the times of a device", () => {
  it("schedules a renewal at two thirds of the lifetime, or up to a tenth earlier", () => {
    const certificate = { notBefore: 1_000, expires: 4_000 };
    expect(renewalTime(certificate, 0)).to.equal(3_000);
    expect(renewalTime(certificate, 0.999)).to.equal(2_700);
  });

  it("doubles the retry delay up to a minute, with jitter", () => {
    expect(backoffMilliseconds(0, 0)).to.equal(250);
    expect(backoffMilliseconds(1, 0.5)).to.equal(750);
    expect(Math.round(backoffMilliseconds(50, 0.999999))).to.equal(60_000);
  });
});
