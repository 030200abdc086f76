/** Attestation and anonymous credentials of devices whose key is made at first boot, or stays in a token. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { verifyAnonymousPresentation } from "../../../src/api/verify.js";
import { storeEvidenceSettings } from "../../../src/attestation/client/collectors/settings.js";
import {
  type AttestationClaim,
  type Enrolling,
  decodeAttestationClaim,
  decodeAttestationRequest,
  encodeAttestationRequest,
  signAttestationClaim,
} from "../../../src/attestation/core/attestation-request.js";
import { SOFTWARE } from "../../../src/attestation/evidence/kinds/software.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import { encodePolicy, policyDigest } from "../../../src/attestation/evidence/policy.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { proofOfCode } from "../../../src/ca/client/provisioning/code-proof.js";
import { generateDeviceKey, softwareIdentity } from "../../../src/ca/client/provisioning/identity.js";
import { manifestKeyOf, openSealedKeystore } from "../../../src/ca/client/provisioning/keystore.js";
import { certificatePayload, decodeCertificate, encodeCertificate } from "../../../src/ca/core/certificate.js";
import { hashOfCode } from "../../../src/ca/core/enrolment-codes.js";
import { type FindCode, firstBootKeyHash } from "../../../src/ca/core/first-boot.js";
import { type Agent, createAgent } from "../../../src/device/agent.js";
import { createDevice, withStoredEvidence } from "../../../src/device/open.js";
import { openDeviceStore } from "../../../src/device/store.js";
import { CredentialMembers } from "../../attestation/anonymous/members.js";
import { letMembersAttest } from "../../attestation/evidence/attesting-members.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { NOW, ed25519Holder, meshId, seed } from "../../ca/core/fixtures.js";
import { PASSPHRASE, expectFailure, keySecret } from "../device-fixture.js";
import { TestMesh, checks, refused } from "../mesh-fixture.js";
import { recordRetired } from "../retired-record.js";

const CODE = "the code";
const SESSION = { audience: "gate 7", sessionKey: seed("session key"), challenge: seed("challenge") };

describe("attestation with a key that a device has made", () => {
  const { ticket, signer: codeKey } = proofOfCode(meshId, CODE);
  const stranger = ed25519Holder("stranger");
  let mesh: TestMesh;
  let agent: Agent;
  let file: string;
  let lateUntil: number;
  let isSpentByOther: boolean;

  beforeEach(async () => {
    [mesh, lateUntil, isSpentByOther] = [await TestMesh.create(4), 0, false];
    const keyHash = firstBootKeyHash(NOW + 86_400, codeKey.key);
    const code = { index: 257, codeHash: hashOfCode(ticket), keyHash, deviceClass: 1, scope: "geo:u33d" };
    const find: FindCode = (index, given) => (index === code.index && given === ticket ? code : undefined);
    const lateRenewalUntil = (): number => lateUntil;
    mesh.findCode = find;
    Object.assign(mesh.trust, { lateRenewalUntil });
    const expectOpen = async (): Promise<void> => {
      if (isSpentByOther) throw refused("code-used", "the code was used");
    };
    const spend = (): never => expect.fail("an attestation has spent the code");
    letMembersAttest(mesh, undefined, { codes: { find, expectOpen, spend }, lateRenewalUntil });
  });
  afterEach(() => agent.close());
  after(removeScratchFolders);

  /** Opens a new device in a fleet with a policy. A signer that exports no key stands in for a token. */
  async function open({ firstBoot = true, token = "none" } = {}) {
    const secret = { kind: "key", privateKey: generateDeviceKey(KEY_TYPE.p256) } as const;
    const listed = mesh.provision(firstBoot ? keySecret() : secret);
    const provisioning = { ...listed, firstBoot, enrolment: { ...listed.enrolment, key: manifestKeyOf(secret) } };
    const path = await scratchFolder();
    await createDevice(path, PASSPHRASE, provisioning, { secret, cost: LIGHT_KDF, code: firstBoot ? CODE : undefined });
    const store = await openDeviceStore(path);
    const sealed = await openSealedKeystore(store.folder, PASSPHRASE);
    const tokenKey = token === "second" ? softwareIdentity(generateDeviceKey(KEY_TYPE.p256)) : sealed.identity;
    const privateKey = (): Promise<never> => Promise.reject(refused("key-in-token", "the key is in a token"));
    const keystore = token === "none" ? sealed : { ...sealed, tokenKey, privateKey, find: async () => tokenKey };
    const { transport, clock } = mesh;
    agent = await createAgent({ store, ...withStoredEvidence(store, keystore), transport, checks, clock });
    await agent.adoptBundle(mesh.bundle);
    file = join(path, "kernel");
    await writeFile(file, "kernel 1");
    await storeEvidenceSettings(join(path, "evidence.json"), { kind: "software", files: [file] });
    const { evidence } = await (await agent.evidence()).source(new Uint8Array(32));
    mesh.appraisal = encodePolicy(policyFor(SOFTWARE, SOFTWARE.verify(evidence, NOW), 3_600));
    return { key: tokenKey.key, policy: policyDigest(mesh.appraisal), sealed };
  }

  /** Replaces the identity in each claim, and signs it with the stranger's key. */
  function impersonate(change: (identity: AttestationClaim["identity"]) => AttestationClaim["identity"]): void {
    for (const member of mesh.validators) {
      const { holder } = member;
      member.holder = async (call) => {
        const request = decodeAttestationRequest(call.body);
        const seen = decodeAttestationClaim(request.claim).claim;
        const changed = { ...seen, identity: change(seen.identity) };
        const claim = await signAttestationClaim(changed, stranger, mesh.trust.externalAad);
        return holder?.({ ...call, body: encodeAttestationRequest({ ...request, claim }) }) as Promise<Uint8Array>;
      };
    }
  }

  for (const [name, kind] of Object.entries({
    "a key of the first boot": {},
    "a token's key of the first boot": { token: "only" },
    "a token's key in the manifest": { firstBoot: false, token: "only" },
    "a token's key beside the factory's": { firstBoot: false, token: "second" },
  })) {
    it(`enrols, renews and presents an anonymous credential with ${name}`, async () => {
      const { key, policy } = await open(kind);
      expect((await agent.enrol()).key).to.deep.equal(key);
      expect((await agent.renew()).key).to.deep.equal(key);
      const members = await CredentialMembers.of(mesh);
      try {
        await members.run();
        const credentials = await agent.anonymous();
        await credentials.obtain();
        const shown = await credentials.present(SESSION);
        verifyAnonymousPresentation(shown, { ...SESSION, policy }, mesh.trust, agent.now(), checks.bls);
      } finally {
        await members.close();
      }
    });
  }

  it("keeps the code of a first boot through a failed attestation and a hold", async () => {
    await open();
    await writeFile(file, "kernel 2");
    await expectFailure(agent.enrol(), "not-attested");
    await writeFile(file, "kernel 1");
    mesh.unattested = 0b10n;
    mesh.nextHead();
    await expectFailure(agent.enrol(), "on-hold");
    mesh.unattested = 0n;
    expect((await agent.enrol({ newKey: KEY_TYPE.ed25519 })).key.type).to.equal(KEY_TYPE.ed25519);
    expect((await agent.renew({ newKey: KEY_TYPE.p256 })).key.type).to.equal(KEY_TYPE.p256);
  });

  it("attests with an expired certificate only while that can be renewed", async () => {
    await open();
    mesh.clock.milliseconds = 1_000 * ((await agent.enrol()).expires + 7_000);
    mesh.clock.milliseconds = 1_000 * ((await agent.renew()).expires + 7_200);
    await expectFailure(agent.attest((await agent.evidence()).source), "grace-over");
    lateUntil = agent.now() + 600;
    expect((await agent.renew()).notBefore).to.equal(agent.now());
  });

  it("a device without a manifest key attests and renews after it has missed the day after a re-key", async () => {
    await open();
    const certificate = await agent.enrol();
    await mesh.rekey();
    mesh.clock.milliseconds += 3 * 86_400_000;
    mesh.nextHead();
    lateUntil = Infinity;
    const retired = recordRetired(mesh, certificate);
    letMembersAttest(mesh, undefined, { lateRenewalUntil: () => lateUntil, retired });
    expect(await agent.renewIfDue()).to.deep.include({ key: certificate.key, generation: 2 });
  });

  it("gives no record for a forged certificate that has expired", async () => {
    await open();
    mesh.clock.milliseconds = 1_000 * (await agent.enrol()).expires;
    impersonate((identity) => {
      const real = decodeCertificate(identity as Uint8Array);
      return encodeCertificate(real.algorithm, certificatePayload({ ...real, key: stranger.key }), real.signature);
    });
    await expectFailure(agent.renew(), "bad-signature");
  });

  it("gives no record for a wrong or used code, or to a member that has seen the code's proof", async () => {
    const { sealed } = await open();
    await sealed.keepCode?.("another code");
    await expectFailure(agent.enrol(), "wrong-code");
    await sealed.keepCode?.(CODE);
    isSpentByOther = true;
    await expectFailure(agent.enrol(), "code-used");
    isSpentByOther = false;
    impersonate((identity) => {
      const seen = identity as Enrolling;
      return { ...seen, enrolment: { ...seen.enrolment, key: stranger.key } };
    });
    await expectFailure(agent.enrol(), "bad-signature");
  });
});
