/** A device obtains records of what it runs, from members that judge by themselves. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { encodeEvidenceFile } from "../../../src/attestation/evidence/evidence-file.js";
import { encodePolicy, policyDigest } from "../../../src/attestation/evidence/policy.js";
import { formatPolicyFile, parsePolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import { SOFTWARE } from "../../../src/attestation/evidence/kinds/software.js";
import {
  ATTESTATION_REASON,
  MAXIMUM_RECORD_LENGTH,
  attestationPayload,
  attestationToSign,
  decodeAttestationRecord,
  encodeAttestationRecord,
  authenticRecord,
} from "../../../src/ca/core/attestation-record.js";
import {
  type AttestationClaim,
  MAXIMUM_EVIDENCE_LENGTH,
  attestationNonce,
  decodeAttestationClaim,
  decodeAttestationRequest,
  encodeAttestationRequest,
  signAttestationClaim,
} from "../../../src/attestation/core/attestation-request.js";
import { commandSource } from "../../../src/attestation/client/collectors/command.js";
import { storeEvidenceSettings } from "../../../src/attestation/client/collectors/settings.js";
import { softwareSource } from "../../../src/attestation/client/collectors/software.js";
import { generateDeviceKey, softwareIdentity } from "../../../src/ca/client/provisioning/identity.js";
import { preSharedKeyIdentity } from "../../../src/ca/core/pre-shared-key.js";
import { sha256 } from "../../../src/base/runtime/kdf.js";
import { JOIN_METHOD, KEY_TYPE } from "../../../src/base/statements/cose.js";
import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { judgeAgentRequest } from "../../../src/ca/node/issuing/agent-requests.js";
import { attestingOptions, letMembersAttest } from "../../attestation/evidence/attesting-members.js";
import { NONCE, snpMachine } from "../../attestation/evidence/made-evidence.js";
import { NOW, meshId } from "../../ca/core/fixtures.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOfCall } from "../../errors.js";
import { type TestDevice, expectFailure, makeDevice, openTestDevice } from "../device-fixture.js";
import { type Call, TestMesh, checks } from "../mesh-fixture.js";
import type { EvidenceSource } from "../../../src/attestation/client/evidence-source.js";

const AGE = 3_600;

describe("attestation of a device", () => {
  let mesh: TestMesh;
  let device: TestDevice;
  let file: string;
  let source: EvidenceSource;
  let policy: Uint8Array;

  beforeEach(async () => {
    mesh = await TestMesh.create(4);
    letMembersAttest(mesh);
    device = await makeDevice(mesh);
    await device.agent.adoptBundle(mesh.bundle);
    await device.agent.enrol();
    file = join(await scratchFolder(), "kernel");
    await writeFile(file, "kernel 1");
    source = softwareSource([file], device.keystore.identity);
    const claims = SOFTWARE.verify((await source(new Uint8Array(32))).evidence, NOW);
    policy = Buffer.from(formatPolicyFile(policyFor(SOFTWARE, claims, AGE)));
  });
  afterEach(() => device.agent.close());
  after(removeScratchFolders);

  it("precedes each certificate if its fleet has an appraisal policy", async () => {
    const settings = join(device.path, "evidence.json");
    await storeEvidenceSettings(settings, { kind: "software", files: [file] });
    mesh.appraisal = encodePolicy(parsePolicyFile(policy, "policy.json"));
    const renewed = await device.agent.renew({ lifetimeSeconds: 3_600 });
    expect(renewed.expires).to.be.at.most(Math.floor(mesh.clock.now() / 1_000) + AGE);
    await writeFile(file, "kernel 2");
    await expectFailure(device.agent.renew(), "not-attested");
    await writeFile(file, "kernel 1");
    mesh.clock.milliseconds = 1_000 * (renewed.expires + 1);
    expect((await device.agent.renew()).index, "after the certificate has expired").to.equal(257);

    const next = await makeDevice(mesh);
    await next.agent.adoptBundle(mesh.bundle);
    await storeEvidenceSettings(join(next.path, "evidence.json"), { kind: "software", files: [file] });
    expect((await next.agent.enrol()).key).to.deep.equal(next.keystore.identity.key);
    mesh.validator(2).misbehaviour = "garbage";
    expect((await next.agent.enrol({ newKey: KEY_TYPE.p256 })).key.type).to.equal(KEY_TYPE.p256);
    await next.agent.close();
  });

  it("returns a passing record to the members, and succeeds if they lack that route", async () => {
    const returned: Uint8Array[] = [];
    for (const member of mesh.validators) {
      member.onCall = ({ path, body }) => void (path === ATTESTATION_PATH.record && returned.push(body));
    }
    const { encoded } = await device.agent.attest(source, { policy });
    expect(returned.length).to.be.at.least(3);
    for (const body of returned.splice(0)) expect(body).to.deep.equal(encoded);
    await writeFile(file, "kernel 2");
    expect((await device.agent.attest(source, { policy })).reason).to.equal(ATTESTATION_REASON.measurement);
    expect(returned).to.deep.equal([]);
  });

  it("gives members the record of a certificate request, in case its return was lost", async () => {
    await storeEvidenceSettings(join(device.path, "evidence.json"), { kind: "software", files: [file] });
    mesh.appraisal = encodePolicy(parsePolicyFile(policy, "policy.json"));
    const requests: Call[] = [];
    for (const member of mesh.validators) {
      member.onCall = (call) => void (call.path === CA_PATH.issue && requests.push(call));
    }
    await device.agent.renew({ x509: false });
    const { body, binding } = requests.at(-1) as Call;
    const taken: Uint8Array[] = [];
    const options = {
      ...attestingOptions(mesh, mesh.validator(1)),
      issued: { hasSigned: () => false },
      onAttestation: (record: Uint8Array) => taken.push(record),
    };
    judgeAgentRequest(options as never, body, { binding, device: undefined });
    expect(taken).to.deep.equal([await device.store.attestation()]);
  });

  it("is under the fleet's policy without a file, until the registrar changes that", async () => {
    await storeEvidenceSettings(join(device.path, "evidence.json"), { kind: "software", files: [file] });
    const approved = parsePolicyFile(policy, "policy.json");
    for (const maximumAge of [AGE, 2 * AGE]) {
      mesh.appraisal = encodePolicy({ ...approved, maximumAge });
      await expectFailure(device.agent.attest(source), "no-attestation-policy");
      await device.agent.renew();
      mesh.nextHead();
      const record = await device.agent.attest(source);
      expect([record.reason, record.expires - record.issued]).to.deep.equal([0, maximumAge]);
    }
    for (const member of mesh.validators) member.misbehaviour = "dead";
    await expectFailure(device.agent.attest(source), "too-few-validators");
  });

  it("is repeated on hold, and after a failure, until the ledger releases the device", async () => {
    await storeEvidenceSettings(join(device.path, "evidence.json"), { kind: "software", files: [file] });
    mesh.appraisal = encodePolicy(parsePolicyFile(policy, "policy.json"));
    const stored = async () => decodeAttestationRecord((await device.store.attestation()) ?? new Uint8Array());
    const requests = (): number =>
      mesh.validators.flatMap(({ calls }) => calls).filter((path) => path === "/v1/attestation").length;
    await writeFile(file, "kernel 2");
    await expectFailure(device.agent.renew(), "not-attested");
    await writeFile(file, "kernel 1");
    await expectFailure(device.agent.renew(), "on-hold");
    expect((await stored()).reason, "with the head of the failure").to.equal(ATTESTATION_REASON.measurement);

    mesh.unattested = 0b10n;
    mesh.nextHead();
    await expectFailure(device.agent.renew(), "on-hold");
    expect((await stored()).reason, "members judge a device on hold").to.equal(ATTESTATION_REASON.accepted);
    const before = requests();
    await expectFailure(device.agent.enrol(), "on-hold");
    expect(requests(), "once for each head").to.equal(before);
    mesh.unattested = 0n;
    expect((await device.agent.renew()).index).to.equal(257);
  });

  it("does not replace the pre-shared key that a fleet demands", async () => {
    mesh.appraisal = encodePolicy(parsePolicyFile(policy, "policy.json"));
    mesh.joinMethods = JOIN_METHOD.preSharedKey;
    const enrol = async (next: TestDevice): Promise<number> => {
      await next.agent.adoptBundle(mesh.bundle);
      await storeEvidenceSettings(join(next.path, "evidence.json"), { kind: "software", files: [file] });
      return (await next.agent.enrol()).index;
    };
    const without = await makeDevice(mesh);
    await expectFailure(enrol(without), "join-method");
    const preSharedKey = new Uint8Array(32).fill(9);
    const device = await makeDevice(mesh, { secret: { kind: "pre-shared-key", preSharedKey } });
    mesh.sharePreSharedKey(preSharedKeyIdentity(meshId, 257), preSharedKey);
    expect(await enrol(device)).to.equal(257);
    await without.agent.close();
    await device.agent.close();
  });

  it("gives a record that verifies offline, and is stored", async () => {
    const record = await device.agent.attest(source, { policy });
    expect(record).to.include({ index: 257, kind: SOFTWARE.number, reason: ATTESTATION_REASON.accepted, detail: "" });
    expect(record.expires - record.issued).to.equal(AGE);
    expect(record.encoded.length).to.be.below(MAXIMUM_RECORD_LENGTH);
    expect(await device.store.attestation()).to.deep.equal(Buffer.from(record.encoded));
    const verified = authenticRecord(record.encoded, mesh.trust, NOW, checks.bls);
    expect(verified.key).to.deep.equal(device.keystore.identity.key);
  });

  it("fails while the software is another one, and recovers with it", async () => {
    expect((await device.agent.attest(source, { policy })).reason).to.equal(ATTESTATION_REASON.accepted);
    await writeFile(file, "kernel 2");
    const failed = await device.agent.attest(source);
    expect(failed).to.include({ reason: ATTESTATION_REASON.measurement, detail: file });
    authenticRecord(failed.encoded, mesh.trust, NOW, checks.bls);
    await writeFile(file, "kernel 1");
    expect((await device.agent.attest(source)).reason).to.equal(ATTESTATION_REASON.accepted);
  });

  it("succeeds with f members that sign something else or nothing, and not with more", async () => {
    for (const misbehaviour of ["wrong-partial", "dead", "garbage", "refuses"] as const) {
      mesh.validator(2).misbehaviour = misbehaviour;
      expect((await device.agent.attest(source, { policy })).reason, misbehaviour).to.equal(0);
    }
    mesh.validator(3).misbehaviour = "dead";
    await expectFailure(device.agent.attest(source, { policy, attempts: 1 }), "too-few-validators");
  });

  it("gives no record to fewer than t members that combine their shares", () => {
    const [hash, issued] = [new Uint8Array(32), Math.floor(mesh.clock.now() / 1_000)];
    const subject = { generation: 1, index: 257, key: device.keystore.identity.key, kind: SOFTWARE.number };
    const verdict = { reason: 0, detail: "", measurements: hash, policy: hash, nonce: hash } as const;
    const payload = attestationPayload({ ...subject, ...verdict, issued, expires: issued + AGE });
    const forgedBy = (t: number): string => {
      const keys = { ...mesh.keys, bls: { ...mesh.keys.bls, t } };
      const signature = mesh.groupSign(attestationToSign(mesh.trust.externalAad, payload), keys);
      const record = encodeAttestationRecord(payload, signature);
      return codeOfCall(() => authenticRecord(record, mesh.trust, issued, checks.bls));
    };
    expect([1, 2, 3].map(forgedBy)).to.deep.equal(["bad-signature", "bad-signature", "done"]);
  });

  it("uses the stored policy after a restart, and asks for one before", async () => {
    await expectFailure(device.agent.attest(source), "no-attestation-policy");
    await device.agent.attest(source, { policy });
    await device.agent.close();
    device = await openTestDevice(mesh, device.path);
    expect((await device.agent.attest(softwareSource([file], device.keystore.identity))).reason).to.equal(0);
  });

  it("is refused with evidence for another nonce, before anything is sent", async () => {
    const old = await source(new Uint8Array(32));
    await expectFailure(
      device.agent.attest(async () => old, { policy }),
      "evidence-unbound",
    );
    expect(mesh.validators.flatMap(({ calls }) => calls)).not.to.include("/v1/attestation");
  });

  it("takes evidence that another program collects, such as a vendor's tool", async () => {
    const machine = join(await scratchFolder(), "machine");
    const made = snpMachine();
    await writeFile(machine, encodeEvidenceFile({ kind: made.kind.number, evidence: made.evidence }));
    const collected = await commandSource(`cp ${machine} evidence`)(NONCE);
    expect(collected.evidence).to.deep.equal(Buffer.from(made.evidence));
    const largest = { kind: 1, evidence: new Uint8Array(MAXIMUM_EVIDENCE_LENGTH) };
    await writeFile(machine, encodeEvidenceFile(largest));
    expect((await commandSource(`cp ${machine} evidence`)(NONCE)).evidence).to.have.length(MAXIMUM_EVIDENCE_LENGTH);
    const seen = join(await scratchFolder(), "seen");
    await expectFailure(commandSource(`echo "$SWARMKEEP_NONCE" > ${seen}; exit 3`)(NONCE), "collection-failed");
    expect((await readFile(seen, "utf8")).trim()).to.equal(Buffer.from(NONCE).toString("hex"));
    await expectFailure(commandSource("true")(NONCE), "evidence-files");
  });

  describe("is refused by members", () => {
    /** Sends the requests of a correct device to the members after a change. */
    const changed = (change: (body: Uint8Array) => Uint8Array): void => {
      for (const member of mesh.validators) {
        const { holder } = member;
        member.holder = (call) => holder?.({ ...call, body: change(call.body) }) as Promise<Uint8Array>;
      }
    };

    /** Sends claims that were changed and signed again. */
    const signedAgain = (change: (claim: AttestationClaim) => AttestationClaim, signer = device.keystore.identity) => {
      for (const member of mesh.validators) {
        const { holder } = member;
        member.holder = async (call) => {
          const request = decodeAttestationRequest(call.body);
          const changedClaim = change(decodeAttestationClaim(request.claim).claim);
          const claim = await signAttestationClaim(changedClaim, signer, mesh.trust.externalAad);
          return holder?.({ ...call, body: encodeAttestationRequest({ ...request, claim }) }) as Promise<Uint8Array>;
        };
      }
    };

    it("with a revocation head that the swarm did not sign", async () => {
      signedAgain(({ head: { head, bls, ed25519 }, ...claim }) => ({
        ...claim,
        head: { head: { ...head, issued: head.issued + 1 }, bls, ed25519 },
      }));
      await expectFailure(device.agent.attest(source, { policy }), "bad-signature");
    });

    it("with the signature of another key", async () => {
      signedAgain((claim) => claim, softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519)));
      await expectFailure(device.agent.attest(source, { policy }), "bad-signature");
    });

    it("if it expects another record", async () => {
      signedAgain((claim) => ({ ...claim, recordHash: new Uint8Array(32) }));
      await expectFailure(device.agent.attest(source, { policy }), "verdict-differs");
    });

    it("if the device is revoked", async () => {
      mesh.revoked.add(257);
      await expectFailure(device.agent.attest(source, { policy }), "revoked");
    });

    it("with a policy that the device did not sign", async () => {
      signedAgain((claim) => ({ ...claim, policyHash: new Uint8Array(32) }));
      await expectFailure(device.agent.attest(source, { policy }), "bad-signature");
    });

    it("with evidence that the device did not sign", async () => {
      const { evidence } = await source(new Uint8Array(32).fill(1));
      changed((body) => encodeAttestationRequest({ ...decodeAttestationRequest(body), evidence }));
      await expectFailure(device.agent.attest(source, { policy }), "bad-signature");
    });

    it("with approved evidence that was recorded earlier, or for another device or key", async () => {
      const { key } = device.keystore.identity;
      const policyHash = policyDigest(encodePolicy(parsePolicyFile(policy, "policy.json")));
      const [earlier, other] = [{ bls: new Uint8Array(96) }, softwareIdentity(generateDeviceKey(KEY_TYPE.ed25519))];
      let recorded: { head?: typeof earlier; index?: number; key?: typeof key } = {};
      for (const member of mesh.validators) {
        const { holder } = member;
        member.holder = async (call) => {
          const request = decodeAttestationRequest(call.body);
          const { claim: honest } = decodeAttestationClaim(request.claim);
          if (Object.keys(recorded).length === 0) earlier.bls = Uint8Array.from(honest.head.bls);
          const subject = { index: 257, key, policyHash, ...recorded };
          const { evidence } = await source(
            attestationNonce(recorded.head ?? honest.head, subject, mesh.trust.externalAad),
          );
          const swapped = { ...honest, evidenceHash: sha256(evidence) };
          const claim = await signAttestationClaim(swapped, device.keystore.identity, mesh.trust.externalAad);
          const body = encodeAttestationRequest({ ...request, claim, evidence });
          return holder?.({ ...call, body }) as Promise<Uint8Array>;
        };
      }
      expect((await device.agent.attest(source, { policy })).reason).to.equal(0);
      mesh.clock.milliseconds += 60_000;
      mesh.nextHead();
      for (recorded of [{ head: earlier }, { index: 258 }, { key: other.key }]) {
        await expectFailure(device.agent.attest(source, { policy }), "evidence-unbound");
      }
    });

    it("over another connection", async () => {
      for (const member of mesh.validators) {
        const { holder } = member;
        member.holder = (call) => holder?.({ ...call, binding: new Uint8Array(32) }) as Promise<Uint8Array>;
      }
      await expectFailure(device.agent.attest(source, { policy }), "wrong-channel");
    });

    it("too often", async () => {
      letMembersAttest(mesh, { perSecond: 1 / 60, burst: 1 });
      await device.agent.attest(source, { policy });
      await expectFailure(device.agent.attest(source, { policy, attempts: 1 }), "too-few-validators");
    });
  });
});
