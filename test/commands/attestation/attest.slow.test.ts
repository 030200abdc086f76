/** `attest`, with members over TLS on loopback. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { encodeEvidenceFile } from "../../../src/attestation/evidence/evidence-file.js";
import { SOFTWARE } from "../../../src/attestation/evidence/kinds/software.js";
import { encodePolicy } from "../../../src/attestation/evidence/policy.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { initDevice } from "../../../src/device/open.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { letMembersAttest } from "../../attestation/evidence/attesting-members.js";
import { tpmMachine } from "../../attestation/evidence/made-evidence.js";
import { SNP_TIME } from "../../attestation/evidence/real-evidence.js";
import { issue } from "../../attestation/evidence/test-vendor.js";
import { keySecret } from "../../device/device-fixture.js";
import { type TlsMesh, startTlsMesh } from "../../device/tls-mesh.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { clockAhead } from "../../e2e/mesh-clock.js";
import { readVectorBytes, withVectors } from "../../vectors.js";
import { type Outcome, PASSPHRASE, expectSentence, swarmkeep } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";

describe("attest", () => {
  let tls: TlsMesh;
  let folder: string;
  const file = (name: string): string => join(folder, name);
  const attest = (...words: readonly string[]): Promise<Outcome> =>
    swarmkeepInProcess(["attest", ...words, "--data", file("device")]);

  async function succeed(...words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await attest(...words);
    expect(code, stderr).to.equal(0);
    return stdout;
  }

  before(async () => {
    tls = await startTlsMesh(4);
    letMembersAttest(tls.mesh);
    folder = await scratchFolder();
    const secret = keySecret();
    const provisioning = tls.mesh.provision(secret, { validators: [tls.mesh.validator(1).endpoint] });
    await initDevice(file("device"), PASSPHRASE, provisioning, secret, { cost: LIGHT_KDF });
    const enrolled = await swarmkeepInProcess(["device", "enroll", "--data", file("device")]);
    expect(enrolled.code, enrolled.stderr).to.equal(0);
    await writeFile(file("kernel"), "kernel 1");
  });
  after(async () => {
    await tls.close();
    await removeScratchFolders();
  });

  it("makes a policy from a machine, records of others, and verifies them offline", async () => {
    const measured = ["--evidence", "software", "--file", file("kernel")];
    await succeed("evidence", ...measured, "--out", file("good.evidence"));
    await succeed("policy", "init", "--from", file("good.evidence"), "--out", file("made.json"));
    const made = await readFile(file("made.json"), "utf8");
    const again = ["policy", "init", "--from", file("good.evidence"), "--out", file("made.json")] as const;
    await succeed(...again);
    await writeFile(file("made.json"), made.replace("4d", "2d"));
    expectSentence(await attest(...again), "usage", "policy-exists");
    expect(await readFile(file("made.json"), "utf8")).to.contain("2d");
    expectSentence(await attest("polcy", "init"), "usage", "unknown-command");
    await writeFile(file("policy.json"), `\ufeff${made}`);
    await writeFile(file("other.json"), made.replace('"4d"', '"12h"'));
    expect(await succeed("policy", "check", file("policy.json"))).to.match(/kinds +software/);

    expect(await succeed(...measured, "--policy", file("policy.json"))).to.match(/the machine satisfies the policy/);
    const record = join(file("device"), "attestation.cbor");
    const verify = (index: number, policy = "policy.json") =>
      ["verify", record, `--device=${index}`, "--policy", file(policy)] as const;
    expect(await succeed(...verify(257))).to.match(/^accepted\n +satisfied +true/);
    expectSentence(await attest(...verify(257, "other.json")), "refused", "other-policy");
    expectSentence(await attest(...verify(258)), "refused", "other-device");

    await writeFile(file("kernel"), "kernel 2");
    const failed = await attest(...measured);
    expectSentence(failed, "refused", "not-attested");
    expect(failed.stderr).to.match(/kernel does not have an approved value \(not-attested\)/);
    expectSentence(await attest(...verify(257)), "refused", "not-attested");
  });

  withVectors("policies from a vendor's files", () => {
    it("makes a policy from a vendor's report, unless its machine can be debugged", async () => {
      const names = ["attestation.bin", "vcek.testcer", "milan.testcer"];
      for (const name of names) await writeFile(file(name), readVectorBytes("attestation", "sev-snp", name));
      const from = ["attest", "policy", "init", "--from", ...names.map(file), "--data", file("device")];
      // The machine's certificate expires in 2029.
      const environment = { HOME: folder, ...clockAhead(SNP_TIME - Math.floor(Date.now() / 1_000)) };
      expectSentence(await swarmkeep(from, environment), "refused", "machine-in-debug");
      const { code, stdout, stderr } = await swarmkeepInProcess([...from, "--accept-debug"], environment);
      expect(code, stderr).to.equal(0);
      expect(stdout).to.match(/"launch": \[\s+"b07af962[^]+"milan\.snp": 5,[^]+"acceptDebug": true/);
      expectSentence(await attest("policy", "init", "--from", file("attestation.bin")), "usage", "evidence-files");
    });
  });

  it("makes a policy for all TPMs of a manufacturer", async () => {
    const [{ evidence }, authority] = [tpmMachine(), issue("manufacturer", "P-384").certificate];
    await writeFile(file("tpm.evidence"), encodeEvidenceFile({ kind: 1, evidence }));
    await writeFile(file("manufacturer.pem"), pem("CERTIFICATE", authority));
    const from = ["policy", "init", "--from", file("tpm.evidence")];
    expect(await succeed(...from)).to.match(/"attestationKey"/);
    const text = await succeed(...from, "--endorsement-authority", file("manufacturer.pem"));
    expect(text)
      .to.contain(Buffer.from(sha256(authority)).toString("hex"))
      .and.not.to.contain("attestationKey");
  });

  it("is part of `device enroll` and `device renew` if the fleet has a policy", async () => {
    await writeFile(file("kernel"), "kernel 1");
    const measurements = [{ name: file("kernel"), values: [sha256(Buffer.from("kernel 1"))] }];
    const kind = { kind: SOFTWARE.number, measurements, versions: [], statuses: [], acceptsDebug: false };
    tls.mesh.appraisal = encodePolicy({ maximumAge: 3_600, kinds: [kind] });
    const device = (...words: readonly string[]): Promise<Outcome> =>
      swarmkeepInProcess(["device", ...words, "--data", file("device")]);
    try {
      const enrolled = await device("enroll", "--evidence", "software", "--file", file("kernel"));
      expect(enrolled.stdout, enrolled.stderr).to.match(/is certified/);
      await writeFile(file("kernel"), "kernel 2");
      expectSentence(await device("renew"), "refused", "not-attested");
    } finally {
      tls.mesh.appraisal = undefined;
    }
  });

  it("names the mistake in a policy, an option and a file", async () => {
    await writeFile(file("bad.json"), '{"evidence": {"tpm": {}}}');
    expectSentence(await attest("policy", "check", file("bad.json")), "usage", "bad-policy");
    expectSentence(await attest("--evidence", "software"), "usage", "option-missing");
    expectSentence(await attest("--evidence", "sgx"), "usage", "bad-choice");
    expectSentence(await attest("policy", "init", "--from", file("kernel")), "usage", "evidence-files");
    const expected = ["--device=257", "--policy", file("policy.json")];
    expectSentence(await attest("verify", file("kernel"), ...expected), "refused", "malformed");
  });
});
