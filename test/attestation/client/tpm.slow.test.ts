/** A machine with a TPM in software (swtpm), used through tpm2-tools: its boot values decide, and its keys answer for it alone. */
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { TPM2, decodeTpm2, encodeTpm2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { formatPolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import { type AttestationPolicy, encodePolicy } from "../../../src/attestation/evidence/policy.js";
import { ATTESTATION_REASON } from "../../../src/ca/core/attestation-record.js";
import { verifyClaimDisclosure } from "../../../src/attestation/core/anonymous/claim-disclosure.js";
import { decodeAttestationRecord } from "../../../src/ca/core/attestation-record.js";
import { parseSinglePem } from "../../../src/base/encoding/pem.js";
import { SoftwareTpm, missingForTpm } from "../../../src/demo/software-tpm.js";
import { type EvidenceSettings, storeEvidenceSettings } from "../../../src/attestation/client/collectors/settings.js";
import { createAgent } from "../../../src/device/agent.js";
import { concatBytes } from "../../../src/base/crypto/bytes.js";
import { Tpm } from "../../../src/attestation/client/collectors/tpm.js";
import { tpm2Source } from "../../../src/attestation/client/collectors/tpm2.js";
import { claimRoute } from "../../../src/attestation/node/anonymous/claim-signing.js";
import { attestingOptions, letMembersAttest } from "../evidence/attesting-members.js";
import { answerBy } from "../anonymous/members.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type TestDevice, expectFailure, makeDevice } from "../../device/device-fixture.js";
import { LeapingClock, TestMesh, checks } from "../../device/mesh-fixture.js";
import { expectNoSecret } from "../../secrets.js";

const REGISTERS = [0, 4, 7];
const stage = (byte: number): Uint8Array => new Uint8Array(32).fill(byte);
const APPROVED = { 0: stage(0xa0), 4: stage(0xb0), 7: stage(0xc0) };
const missing = await missingForTpm();

describe("a machine with a TPM", () => {
  if (missing !== undefined) return void it.skip(`install ${missing} to run these`);
  let machine: SoftwareTpm;
  let other: SoftwareTpm;
  let manufacturer: string;
  before(async () => {
    const folder = await scratchFolder();
    manufacturer = join(folder, "manufacturer");
    machine = await SoftwareTpm.create(join(folder, "machine"), manufacturer);
    other = await SoftwareTpm.create(join(folder, "other"), manufacturer);
  });
  after(async () => {
    await machine.off();
    await other.off();
    await removeScratchFolders();
  });

  it("loses its record when it boots something else, and gets one again after a repair", async () => {
    await machine.boot(APPROVED);
    const mesh = await TestMesh.create(4);
    letMembersAttest(mesh);
    const { agent } = await makeDevice(mesh);
    await agent.adoptBundle(mesh.bundle);
    await agent.enrol();
    const source = tpm2Source({ tpm: Tpm.at(machine.tcti), registers: REGISTERS, hasEventLog: false });
    const claims = TPM2.verify((await source(new Uint8Array(32))).evidence, 0);
    const policy = Buffer.from(formatPolicyFile(policyFor(TPM2, claims, 3_600)));
    expect((await agent.attest(source, { policy })).reason).to.equal(ATTESTATION_REASON.accepted);

    await machine.boot({ ...APPROVED, 4: stage(0xbb) });
    expect(await agent.attest(source)).to.include({ reason: ATTESTATION_REASON.measurement, detail: "pcr4" });

    await machine.boot(APPROVED);
    expect((await agent.attest(source)).reason).to.equal(ATTESTATION_REASON.accepted);

    await machine.off();
    await expectFailure(agent.attest(source), "tpm-failed");
    await agent.close();
  });

  describe("with a certificate by its manufacturer", () => {
    /** Approves every TPM of the manufacturer, with these boot values. */
    const policy = (authority = machine.authority): AttestationPolicy => ({
      maximumAge: 3_600,
      kinds: [
        {
          kind: TPM2.number,
          measurements: [
            { name: "endorsementAuthority", values: [sha256(authority)] },
            ...Object.entries(APPROVED).map(([register, value]) => ({
              name: `pcr${register}`,
              values: [sha256(concatBytes(new Uint8Array(32), value))],
            })),
          ],
          versions: [],
          statuses: [],
          acceptsDebug: false,
        },
      ],
    });
    const settingsOf = ({ tcti, authority }: SoftwareTpm): EvidenceSettings => ({
      kind: "tpm2",
      tcti,
      registers: REGISTERS,
      authorities: [Buffer.from(authority).toString("base64")],
    });
    let mesh: TestMesh;
    let device: TestDevice;

    beforeEach(async () => {
      await machine.boot(APPROVED);
      // The manufacturer's certificates are valid from the real time on.
      const clock = new LeapingClock();
      clock.milliseconds = 1_000 * Math.ceil(Date.now() / 1_000);
      mesh = await TestMesh.create(4, clock);
      letMembersAttest(mesh);
      mesh.appraisal = encodePolicy(policy());
      device = await makeDevice(mesh);
      await device.agent.adoptBundle(mesh.bundle);
      await storeEvidenceSettings(join(device.path, "evidence.json"), settingsOf(machine));
    });
    afterEach(() => device.agent.close());

    it("enrols with a key in its TPM, and is renewed as long as it boots what the policy approves", async () => {
      const { agent, keystore } = device;
      const { key } = await agent.enrol();
      expect(key).to.deep.equal((await Tpm.at(machine.tcti).identity()).key);
      expect(key).not.to.deep.equal(keystore.identity.key);
      await agent.prove(new Uint8Array(32).fill(1));

      await machine.boot({ ...APPROVED, 4: stage(0xbb) });
      await expectFailure(agent.renew(), "not-attested");
      await machine.boot(APPROVED);
      mesh.nextHead();
      expect((await agent.renew()).key).to.deep.equal(key);
    });

    it("discloses single registers and its manufacturer, but not its attestation key", async () => {
      const { agent } = device;
      for (const member of mesh.validators) {
        const routes = [claimRoute(attestingOptions(mesh, member))];
        member.credentials = (call) => answerBy(routes, call, { kind: "anyone" });
      }
      const { key } = await agent.enrol();
      const disclosure = await agent.disclose(["pcr7", "endorsementAuthority"]);
      const { index, policy } = decodeAttestationRecord(await readFile(join(device.path, "attestation.cbor")));
      const claims = verifyClaimDisclosure(
        disclosure,
        { device: index, policy, key },
        mesh.trust,
        Math.floor(mesh.clock.now() / 1_000),
        checks.bls,
      );
      expect(claims).to.deep.include({ kind: TPM2.number, key });
      expect([...claims.measurements]).to.deep.equal([
        ["endorsementAuthority", sha256(machine.authority)],
        ["pcr7", sha256(concatBytes(new Uint8Array(32), APPROVED[7]))],
      ]);
      const { measurements } = TPM2.verify((await (await agent.evidence()).source(stage(0))).evidence, 0);
      for (const hidden of ["attestationKey", "pcr4"]) {
        expectNoSecret(disclosure, [measurements.get(hidden) as Uint8Array]);
      }
      await machine.boot({ ...APPROVED, 4: stage(0xbb) });
      await expectFailure(agent.disclose(["pcr7"]), "other-measurements");
    });

    it("is activated again once it has the certificate of the authority that the policy names", async () => {
      const file = await readFile(join(manufacturer, "swtpm-localca-rootca-cert.pem"), "latin1");
      const root = parseSinglePem(file, "CERTIFICATE");
      mesh.appraisal = encodePolicy(policy(root));
      await expectFailure(device.agent.enrol(), "evidence-option-missing");
      expect(await device.store.attestation()).to.equal(undefined);
      const authorities = [root, machine.authority].map((one) => Buffer.from(one).toString("base64"));
      await storeEvidenceSettings(join(device.path, "evidence.json"), { ...settingsOf(machine), authorities });
      mesh.nextHead();
      expect((await device.agent.enrol()).index).to.equal(257);
    });

    it("cannot answer for another machine", async () => {
      await device.agent.enrol();
      await other.boot({ ...APPROVED, 4: stage(0xbb) });
      const rogue = await makeDevice(mesh);
      await rogue.agent.adoptBundle(mesh.bundle);
      await storeEvidenceSettings(join(rogue.path, "evidence.json"), settingsOf(other));
      await expectFailure(rogue.agent.enrol(), "not-attested");

      // The good machine lends its quotes: they certify the key in its own TPM, or none.
      const { source } = await device.agent.evidence();
      const own = (await rogue.agent.evidence()).identity;
      const borrow = (change: (evidence: Uint8Array) => Uint8Array) => async (nonce: Uint8Array) => {
        const { kind, evidence } = await source(nonce);
        return { kind, evidence: change(evidence) };
      };
      const without = (evidence: Uint8Array): Uint8Array =>
        encodeTpm2({ ...decodeTpm2(evidence), endorsement: undefined });
      const lent = async (change: (evidence: Uint8Array) => Uint8Array): Promise<TestDevice> => {
        const { store, keystore } = rogue;
        const evidence = async () => ({ source: borrow(change), identity: own });
        const options = { store, keystore, transport: mesh.transport, checks, clock: mesh.clock, evidence };
        return { ...rogue, agent: await createAgent(options) };
      };
      await expectFailure((await lent((same) => same)).agent.enrol(), "evidence-unbound");
      await expectFailure((await lent(without)).agent.enrol(), "not-attested");
      await rogue.agent.close();
    });

    it("is activated by t members that challenge it themselves, and not by fewer", async () => {
      mesh.validator(2).misbehaviour = "wrong-partial";
      expect((await device.agent.enrol()).index).to.equal(257);
      mesh.validator(3).misbehaviour = "dead";
      await rm(join(device.path, "activation.cbor"));
      await expectFailure(device.agent.enrol({ attempts: 1 }), "too-few-validators");
    });
  });
});
