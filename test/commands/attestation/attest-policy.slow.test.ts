/** `attest policy init | add | diff | trial` on files. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { rootCertificates } from "node:tls";

import { expect } from "chai";

import { expectConsent } from "../../../src/commands/attestation/machine-files.js";
import { imageSignatureFor } from "../../../src/attestation/evidence/boot/image-signature.js";
import { claimsOfLog } from "../../../src/attestation/evidence/boot/claims.js";
import { TPM2, decodeTpm2, encodeTpm2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { encodeEvidenceFile } from "../../../src/attestation/evidence/evidence-file.js";
import { formatPolicyFile, parsePolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor, policyWith } from "../../../src/attestation/evidence/policy-making.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type Outcome, expectSentence, swarmkeep } from "../../cli/command-line.js";
import { codeOf } from "../../errors.js";
import { bootEvents, endorsed, logOf, registersAfter } from "../../attestation/evidence/made-boot.js";
import { type Made, intelMachine, snpMachine, tpmMachine } from "../../attestation/evidence/made-evidence.js";
import signed from "../../attestation/evidence/signed-image.json" with { type: "json" };
import { NOW } from "../../attestation/evidence/test-vendor.js";

const ownPolicy = ({ kind, evidence }: Made) => policyFor(kind, kind.verify(evidence, NOW), 3_600);
const parsed = (text: string) => parsePolicyFile(Buffer.from(text), "policy.json");

describe("attest policy", () => {
  let folder: string;
  const file = (name: string): string => join(folder, name);
  const policy = (...words: readonly string[]): Promise<Outcome> =>
    swarmkeep(["attest", "policy", ...words], { HOME: folder });

  async function succeed(...words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await policy(...words);
    expect(code, stderr).to.equal(0);
    return stdout;
  }

  before(async () => {
    folder = await scratchFolder();
    const { evidence } = tpmMachine({ registers: registersAfter(bootEvents()), eventLog: logOf(bootEvents()) });
    await writeFile(file("good"), encodeEvidenceFile({ kind: 1, evidence }));
    await writeFile(file("next"), logOf(bootEvents({ kernel: "linux-2", initrd: "initrd 2" })));
    await writeFile(file("old"), logOf(bootEvents({ revoked: ["old shim"] })));
  });
  after(removeScratchFolders);

  it("admits a log with binary events by its own policy, and reports a refusal by the exit code on request", async () => {
    // As in logs of Windows: a container of tagged values, which is not valid UTF-16.
    const windows = (value: string) =>
      logOf([...bootEvents(), { register: 12, type: 6, measured: Buffer.from(`010001400400000000d8${value}`, "hex") }]);
    await writeFile(file("windows"), windows("0100"));
    await writeFile(file("other options"), windows("0200"));
    const made = policyFor(TPM2, endorsed(claimsOfLog(windows("0100"))), 3_600, { rules: true });
    await writeFile(file("windows.json"), formatPolicyFile(made));
    expect(await succeed("diff", file("windows.json"), file("windows"), "--check")).to.contain("admits");
    const { code, stdout, stderr } = await policy("diff", file("windows.json"), file("other options"), "--check");
    expect(code).to.equal(4);
    expect(stdout + stderr)
      .to.contain("pcr12")
      .and.to.contain("machine-refused");
  });

  it("shows what a release changes, tries it, and adds it without losing comments", async () => {
    const made = await succeed("init", "--from", file("good"), "--rules");
    const commented = made.replace('"secureBoot": true,', '"secureBoot": true, // by the audit');
    for (const name of ["policy.json", "first.json"]) await writeFile(file(name), commented);
    const [refusals, machines, trial] = await Promise.all([
      succeed("diff", file("policy.json"), file("next")),
      succeed("diff", file("good"), file("next")),
      policy("trial", file("policy.json"), "--from", file("good"), file("next")),
    ]);
    expect(refusals).to.match(/^the rule bootChains .* event 14 .*linux-2.*\n +"\w{64}"\nthe rule files .* event 16 /);
    expect(machines).to.match(/\n- event 14 .*linux-1[^]+\n\+ event 14 .*linux-2/);
    expect([trial.code, trial.stdout.split("\n").at(-2)]).to.deep.equal([4, "1 of 2 devices would fail"]);
    expect(trial.stdout).to.contain(`${file("next")}: the rule bootChains`);

    await succeed("add", file("policy.json"), "--from", file("next"));
    expect(await readFile(file("policy.json"), "utf8")).to.match(/\/\/ by the audit\n +"secureBoot"/);
    const [again, changes, outdated, unidentified] = await Promise.all([
      succeed("trial", file("policy.json"), "--from", file("good"), file("next")),
      succeed("diff", file("first.json"), file("policy.json")),
      policy("add", file("policy.json"), "--from", file("old")),
      policy("init", "--from", file("next")),
    ]);
    expect(again).to.equal("0 of 2 devices would fail\n");
    expect(changes).to.match(
      /^\+ evidence.tpm2.eventLog.bootChains\[0\]\[2\] \w{64}\n\+ evidence.tpm2.eventLog.files \w{64}\n$/,
    );
    expectSentence(outdated, "refused", "platform-outdated");
    expectSentence(unidentified, "refused", "machine-unidentified");
  });

  it("warns that other systems of the same authorities can imitate a signed image", async () => {
    const value = Buffer.from(signed.values.sha256[0]!, "hex");
    const signatures = Buffer.from(JSON.stringify(signed.signatures));
    const imageSignature = imageSignatureFor(signatures, signed.publicKey, "sha256", value);
    const made = tpmMachine({ registers: registersAfter(bootEvents()).set(11, value), eventLog: logOf(bootEvents()) });
    const evidence = encodeTpm2({ ...decodeTpm2(made.evidence), imageSignature });
    await writeFile(file("image"), encodeEvidenceFile({ kind: 1, evidence }));
    const { code, stderr } = await policy("init", "--from", file("image"), "--rules");
    expect(code, stderr).to.equal(0);
    expect(stderr).to.match(/^warning: .* can imitate imageSigner/);
  });

  it("warns that it takes only the first of several authorities", async () => {
    await writeFile(file("authorities.pem"), rootCertificates.slice(0, 3).join("\n"));
    const { code, stderr } = await policy(
      "init",
      "--from",
      file("next"),
      "--endorsement-authority",
      file("authorities.pem"),
    );
    expect([code, stderr.includes("only the first of the 3 certificates")], stderr).to.deep.equal([0, true]);
  });

  it("asks before a policy accepts a vendor's warning or lower versions", async () => {
    const outdated = ownPolicy(intelMachine("tdx", { status: "OutOfDate" }));
    const terminal = (answer?: string) => ({
      write: () => undefined,
      ask: answer === undefined ? undefined : async () => answer,
    });
    for (const answer of [undefined, "", "no"]) {
      expect(await codeOf(expectConsent(undefined, outdated, {}, terminal(answer)))).to.equal("platform-outdated");
    }
    await expectConsent(undefined, outdated, {}, terminal("y"));
    await expectConsent(undefined, outdated, { acceptOutdated: true }, terminal());
    await expectConsent(undefined, ownPolicy(intelMachine("tdx")), {}, terminal());
    const [current, { kind, evidence }] = [ownPolicy(snpMachine({ snp: 9 })), snpMachine({ snp: 8 })];
    const lowered = policyWith(current, kind, kind.verify(evidence, NOW));
    expect(await codeOf(expectConsent(current, lowered, {}, terminal()))).to.equal("platform-outdated");
  });

  it("does not take zeros for an identity, nor a misspelt status", () => {
    expect(formatPolicyFile(ownPolicy(snpMachine())))
      .to.contain('"launch"')
      .and.not.to.contain("idKey");
    const [zeros, other] = ["00".repeat(48), "ab".repeat(48)];
    const text = (kind: string, measurements: object, more = {}): string =>
      JSON.stringify({ evidence: { [kind]: { measurements, ...more } } });
    expect(() => parsed(text("sev-snp", { idKey: zeros }))).to.throw(/other than zeros/);
    expect(() => parsed(text("nitro", { pcr8: [other, zeros] }))).to.throw(/other than zeros/);
    expect(parsed(text("nitro", { pcr0: other, pcr8: zeros })).kinds[0]?.measurements).to.have.length(2);
    expect(() => parsed(text("tdx", { mrtd: other }, { acceptStatus: "OutofDate" }))).to.throw(
      /OutOfDate.*, not "OutofDate"/,
    );
  });
});
