/** The ways in which manufacturers certify a TPM, and administrators protect it. tpm2-tools and swtpm make the keys. */
import { X509Certificate, createPublicKey, randomBytes } from "node:crypto";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { evidenceSettings } from "../../../src/commands/attestation/evidence-options.js";
import { type EvidenceSettings, storeEvidenceSettings } from "../../../src/attestation/client/collectors/settings.js";
import { Tpm } from "../../../src/attestation/client/collectors/tpm.js";
import { TPM2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { encodePolicy } from "../../../src/attestation/evidence/policy.js";
import { makeCredential } from "../../../src/attestation/evidence/tpm/make-credential.js";
import { parsePublicArea } from "../../../src/attestation/evidence/tpm/structures.js";
import { concatBytes } from "../../../src/base/crypto/bytes.js";
import { DER, DerReader, derBitString, derSequence } from "../../../src/base/encoding/der.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { missingForTpm } from "../../../src/demo/software-tpm.js";
import { writeTlsFolder, COMBINED_PEM } from "../../../src/device/tls/tls-folder.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { type TestDevice, expectFailure, makeDevice } from "../../device/device-fixture.js";
import { LeapingClock, TestMesh } from "../../device/mesh-fixture.js";
import { letMembersAttest } from "../evidence/attesting-members.js";
import { type Issued, issue, signDer } from "../evidence/test-vendor.js";
import { TpmMachine } from "./tpm-machine.js";
import { expectNoSecret } from "../../secrets.js";

const missing = await missingForTpm();
const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
const ALWAYS = { notBefore: 0, notAfter: Date.parse("2200-01-01") / 1_000 };

/** Returns a certificate of the issuer for a key in PEM. */
function certify(key: Uint8Array, issuer: Issued): Uint8Array {
  const parts = new DerReader(issue("TPM", "P-256", issuer, ALWAYS).certificate, "made").enter(DER.sequence, "whole");
  const reader = parts.enter(DER.sequence, "tbs");
  const fields = Array.from({ length: 8 }, () => reader.any());
  const tbs = derSequence(...fields.with(6, createPublicKey(Buffer.from(key)).export({ format: "der", type: "spki" })));
  return derSequence(tbs, parts.any(), derBitString(signDer(issuer, tbs)));
}

describe("endorsement of a TPM", () => {
  if (missing !== undefined) return void it.skip(`install ${missing} to run these`);
  let machine: TpmMachine;
  let tpm: Tpm;
  let mesh: TestMesh;
  const devices: TestDevice[] = [];
  /** The certificates of `swtpm_setup`. */
  let [ofRsa, ofP384]: readonly Uint8Array[] = [];

  before(async () => {
    machine = await TpmMachine.start();
    tpm = Tpm.at(machine.tpm.tcti);
    [ofRsa, ofP384] = (await tpm.certificates()).certificates;
    // Keys then have to come from their templates.
    await machine.tools("evictcontrol -c 0x81010001", "evictcontrol -c 0x81010016", "nvundefine -C p 0x01c00002");
    const clock = new LeapingClock();
    clock.milliseconds = 1_000 * Math.ceil(Date.now() / 1_000);
    mesh = await TestMesh.create(4, clock);
    letMembersAttest(mesh);
  });
  after(async () => {
    for (const { agent } of devices) await agent.close();
    await machine.tpm.off();
    await removeScratchFolders();
  });

  /** Returns a new device of a fleet that admits the TPMs of this authority. */
  async function deviceUnder(authority: Uint8Array, settings: Partial<EvidenceSettings>): Promise<TestDevice> {
    const measurements = [{ name: "endorsementAuthority", values: [sha256(authority)] }];
    const kinds = [{ kind: TPM2.number, measurements, versions: [], statuses: [], acceptsDebug: false }];
    mesh.appraisal = encodePolicy({ maximumAge: 3_600, kinds });
    const device = await makeDevice(mesh);
    devices.push(device);
    await device.agent.adoptBundle(mesh.bundle);
    await storeEvidenceSettings(join(device.path, "evidence.json"), {
      kind: "tpm2",
      tcti: machine.tpm.tcti,
      ...settings,
    });
    return device;
  }

  /** Expects that the TPM finds this key, and decrypts a member's challenge with it. */
  async function expectActivated(key: ReturnType<typeof createPublicKey>): Promise<void> {
    const [found, attestationKey, secret] = [
      await tpm.endorsementKey(key),
      await tpm.attestationKey(),
      randomBytes(32),
    ];
    const { name } = parsePublicArea(attestationKey.area, "attestation key", "key");
    const challenge = makeCredential(parsePublicArea(found.area, "endorsement key", "key"), name, secret);
    expect(Buffer.from(await tpm.activate(found, attestationKey, challenge))).to.deep.equal(secret);
  }
  const keyIn = async (name: string) => createPublicKey(Buffer.from(await machine.read(name)));

  it("enrols with only a certificate in the high range, and keeps a folder for TLS without the key", async () => {
    const { authority } = machine.tpm;
    expect(new X509Certificate(ofP384 as Uint8Array).publicKey.asymmetricKeyDetails?.namedCurve).to.equal("secp384r1");
    const { agent, keystore } = await deviceUnder(authority, { authorities: [base64(authority)] });
    const options = { agent, keystore, folder: machine.path("tls"), intervalSeconds: 60 };
    const { appraisal } = mesh;
    mesh.appraisal = undefined;
    await agent.enrol();
    expect(await writeTlsFolder(options)).to.include("tls.key");

    mesh.appraisal = appraisal;
    expect((await agent.renew()).key).to.deep.equal((await tpm.identity()).key);
    expect(await writeTlsFolder(options)).to.deep.equal(["tls.crt"]);
    await expectFailure(readFile(machine.path("tls/tls.key")), "ENOENT");
    await machine.tools("readpublic -c 0x81010a7f -f pem -o @device.pem");
    const { publicKey } = new X509Certificate(await machine.read("tls/tls.crt"));
    expect(publicKey.equals(await keyIn("device.pem"))).to.equal(true);
    await expectFailure(writeTlsFolder({ ...options, forms: [COMBINED_PEM] }), "key-in-tpm");
  });

  for (const type of ["ecc", "ecc521", "rsa3072"]) {
    it(`derives the key of the default template for ${type}`, async () => {
      await machine.tools(`createek -G ${type} -c @ek -f pem -u @ek.pem`, "flushcontext -t");
      await expectActivated(await keyIn("ek.pem"));
    });
  }

  it("derives keys from the manufacturer's own template and nonce", async () => {
    const attributes = "fixedtpm|fixedparent|sensitivedataorigin|userwithauth|noda|restricted|decrypt";
    const create = `createprimary -C e -G ecc256:aes256cfb -a ${attributes} -c @ek -f pem -o @own.pem`;
    await machine.tools(`${create} --template-data @template`, "flushcontext -t");
    const template = await machine.read("template");
    await expectFailure(tpm.endorsementKey(await keyIn("own.pem")), "no-endorsement-key");
    await machine.store(0x01c0_0015, template);
    await expectActivated(await keyIn("own.pem"));

    await machine.store(0x01c0_000c, template);
    await machine.store(0x01c0_000b, Uint8Array.of(1, 2, 3));
    // Not by `tpm2_createek --template`, which misreads the nonce in version 5.4. x and y have 32 of 128 bytes.
    const unique = new Uint8Array(260);
    unique.set([32, 0, 1, 2, 3]);
    unique.set([32], 130);
    await writeFile(machine.path("unique"), unique);
    await machine.tools(`${create} -u @unique`, "flushcontext -t");
    await expectActivated(await keyIn("own.pem"));
    await machine.tools(...[0x01c0_0015, 0x01c0_000c, 0x01c0_000b].map((index) => `nvundefine ${index}`));
  });

  it("completes a chain of seven with the certificates in the TPM, up to the authority that the policy names", async () => {
    const root = issue("root", "P-384", undefined, { isAuthority: true, ...ALWAYS });
    const chain = [root];
    for (const name of ["intermediate", "issuing", "ROM", "kernel", "PTT"]) {
      chain.push(issue(name, "P-384", chain.at(-1), { isAuthority: true, ...ALWAYS }));
    }
    const certificates = chain.map(({ certificate }) => certificate);
    await machine.tools("createek -G ecc -c @ek -f pem -u @ek.pem", "flushcontext -t");
    const own = certify(await machine.read("ek.pem"), chain.at(-1) as Issued);
    await machine.store(0x01c0_000a, concatBytes(own, new Uint8Array(40).fill(0xff)), "ownerread|ownerwrite");
    const authorities = certificates.slice(0, 3).map(base64);
    const { agent } = await deviceUnder(root.certificate, { authorities });
    await expectFailure(agent.enrol(), "no-endorsement-chain");

    const onChip = concatBytes(...certificates.slice(3).toReversed(), new Uint8Array(16));
    await machine.store(0x01c0_0100, onChip.subarray(0, 600));
    await machine.store(0x01c0_0101, onChip.subarray(600));
    expect((await agent.enrol()).key).to.deep.equal((await tpm.identity()).key);
    const lower = await deviceUnder(certificates[2] as Uint8Array, { authorities });
    expect((await lower.agent.enrol()).key).to.deep.equal((await tpm.identity()).key);
    await machine.tools(...[0x01c0_000a, 0x01c0_0100, 0x01c0_0101].map((index) => `nvundefine ${index}`));
  });

  it("takes the certificate from a file, and the passwords of both hierarchies from no command line", async () => {
    await writeFile(machine.path("ek.der"), ofRsa as Uint8Array);
    await writeFile(machine.path("authority.pem"), pem("CERTIFICATE", machine.tpm.authority));
    const files = { endorsementCertificate: machine.path("ek.der") };
    await expectFailure(evidenceSettings(files), "option-missing");
    const settings = await evidenceSettings({ ...files, endorsementAuthority: [machine.path("authority.pem")] });
    const { agent } = await deviceUnder(machine.tpm.authority, settings as EvidenceSettings);
    await machine.tools("evictcontrol -c 0x81010a7e", "changeauth -c o owner-secret", "changeauth -c e hex:00ff2233");
    // Notes the arguments of the tools that take a password.
    await mkdir(machine.path("bin"));
    for (const name of ["createprimary", "evictcontrol", "policysecret"]) {
      const script = `#!/bin/sh\necho "$@" >>${machine.path("arguments")}\nPATH=\${PATH#*:} exec tpm2_${name} "$@"\n`;
      await writeFile(machine.path(`bin/tpm2_${name}`), script, { mode: 0o755 });
    }
    await writeFile(machine.path("password"), "owner-secret\n", { mode: 0o600 });
    const { PATH } = process.env;
    const reasonOf = async (): Promise<unknown> =>
      ((await expectFailure(agent.enrol({ attempts: 1 }), "tpm-failed")) as { details?: object }).details;
    try {
      process.env["PATH"] = `${machine.path("bin")}:${PATH}`;
      expect(await reasonOf()).to.include({ reason: "owner-password" });
      process.env["SWARMKEEP_TPM_OWNER_PASSWORD_FILE"] = machine.path("password");
      process.env["SWARMKEEP_TPM_ENDORSEMENT_PASSWORD"] = "wrong";
      expect(await reasonOf()).to.include({ reason: "endorsement-password" });
      process.env["SWARMKEEP_TPM_ENDORSEMENT_PASSWORD"] = "hex:00ff2233";
      expect((await agent.enrol()).key).to.deep.equal((await tpm.identity()).key);
      const passed = await readFile(machine.path("arguments"), "utf8");
      expect(passed).to.match(/-c e file:-/);
      expectNoSecret(passed, ["owner-secret", "00ff2233", "wrong"]);
    } finally {
      process.env["PATH"] = PATH;
      delete process.env["SWARMKEEP_TPM_OWNER_PASSWORD_FILE"];
      delete process.env["SWARMKEEP_TPM_ENDORSEMENT_PASSWORD"];
      await machine.tools("changeauth -c o -p owner-secret", "changeauth -c e -p hex:00ff2233");
      await rm(machine.path("bin"), { recursive: true });
    }
  });
});
