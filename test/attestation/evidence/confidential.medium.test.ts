/** Confidential machines of test vendors: generations, versions of formats, Azure, and the files of vendors' tools. */
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { expect } from "chai";

import { readVendorFiles } from "../../../src/attestation/client/vendor-folder.js";
import { decodeDcap, encodeDcap } from "../../../src/attestation/evidence/dcap.js";
import type { Claims } from "../../../src/attestation/evidence/evidence.js";
import { judge } from "../../../src/attestation/evidence/findings.js";
import { decodeSevSnp, encodeSevSnp, sevSnp } from "../../../src/attestation/evidence/kinds/sev-snp.js";
import type { AttestationPolicy } from "../../../src/attestation/evidence/policy.js";
import { parsePolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor, policyWith } from "../../../src/attestation/evidence/policy-making.js";
import { parseCertificateTable } from "../../../src/attestation/evidence/snp-report.js";
import { evidenceFromFiles } from "../../../src/attestation/evidence/vendor-files.js";
import { concatBytes, toBytes } from "../../../src/base/crypto/bytes.js";
import { DER, DerReader, readSequence } from "../../../src/base/encoding/der.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { codeOfCall } from "../../errors.js";
import { expectFailure } from "../../device/device-fixture.js";
import {
  type IntelMachine,
  type Made,
  NONCE,
  type SnpMachine,
  intelMachine,
  nitroEnclave,
  snpMachine,
} from "./made-evidence.js";
import { NOW } from "./test-vendor.js";
import {
  type AzureMachine,
  USER_DATA,
  asPem,
  azureMachine,
  certificateTable,
  pcsAnswers,
  utf8,
} from "./vendor-tools.js";

const claimsOf = ({ kind, evidence }: Made): Claims => kind.verify(evidence, NOW);
const refusal = (made: Made): string => codeOfCall(() => claimsOf(made));
const policyOf = (fields: object): AttestationPolicy =>
  parsePolicyFile(utf8(JSON.stringify({ evidence: { "sev-snp": fields } })), "policy.json");
const LAUNCH = "01".repeat(48);

describe("SEV-SNP of several generations", () => {
  const objection = (policy: AttestationPolicy, machine: SnpMachine): string =>
    judge(claimsOf(snpMachine(machine)), sevSnp(), policy).detail;

  it("has reports of versions 2 to 5", () => {
    const codes = [1, 2, 3, 4, 5, 6].map((version) => refusal(snpMachine({ version, root: "Genoa" })));
    expect(codes).to.deep.equal(["evidence-unsupported", "done", "done", "done", "done", "evidence-unsupported"]);
  });

  it("may mask the chip, but not name another one", () => {
    for (const root of ["Milan", "Turin"] as const) {
      expect(refusal(snpMachine({ root, isMasked: true }))).to.equal("done");
      expect(refusal(snpMachine({ root, certifiedChip: new Uint8Array(8).fill(1) }))).to.equal("evidence-forged");
      expect(refusal(snpMachine({ root, certifiedChip: new Uint8Array() }))).to.equal("evidence-forged");
    }
  });

  it("is refused with BER around the signature of a certificate", () => {
    const { kind, evidence } = snpMachine();
    const { report, certificates } = decodeSevSnp(evidence);
    const parts = readSequence(certificates[0]!, "vcek", "certificate");
    const [tbs, algorithm] = [parts.whole(DER.sequence), parts.whole(DER.sequence)];
    const signature = parts.whole(DER.bitString);
    const sized = (tag: number, content: Uint8Array, bytes: number): Uint8Array =>
      concatBytes(Uint8Array.of(tag, 0x80 + bytes), toBytes(content.length, bytes), content);
    const longer = (item: Uint8Array): Uint8Array => sized(item[0]!, new DerReader(item, "item").content(item[0]!), 3);
    const withEnd = (...end: Uint8Array[]): string => {
      const changed = certificates.with(0, sized(DER.sequence, concatBytes(tbs, ...end), 2));
      return refusal({ kind, evidence: encodeSevSnp({ report, certificates: changed }) });
    };
    expect(withEnd(algorithm, signature)).to.equal("done");
    expect(withEnd(algorithm, longer(signature))).to.equal("malformed");
    expect(withEnd(longer(algorithm), signature)).to.equal("evidence-forged");
  });

  it("is held to the minima of its own generation, and refused if only others have any", () => {
    const minimumVersions = { "milan.snp": 24, "turin.snp": 4, microcode: 100 };
    const policy = policyOf({ measurements: { launch: LAUNCH }, minimumVersions });
    expect(objection(policy, { root: "Milan", snp: 24 })).to.equal("");
    expect(objection(policy, { root: "Milan", snp: 23 })).to.equal("milan.snp");
    expect(objection(policy, { root: "Turin", snp: 4 })).to.equal("");
    expect(objection(policy, { root: "Turin", snp: 3 })).to.equal("turin.snp");
    expect(objection(policy, { root: "Genoa", snp: 99 })).to.equal("genoa");
    const forAll = policyOf({ measurements: { launch: LAUNCH }, minimumVersions: { snp: 5 } });
    expect([5, 4].map((snp) => objection(forAll, { root: "Genoa", snp }))).to.deep.equal(["", "snp"]);
  });

  it("a policy refuses evidence that lacks a version for which it has a minimum", () => {
    const policy = policyOf({ measurements: { launch: LAUNCH }, minimumVersions: { revocationLists: 2 } });
    expect(objection(policy, { revokedByRoot: [8], revokedByAuthority: [] })).to.equal("");
    expect(objection(policy, {}), "without CRLs").to.equal("revocationLists");
  });

  it("is added to a policy without lowering the minima of another generation", () => {
    const first = policyFor(sevSnp(), claimsOf(snpMachine({ snp: 24 })), 3_600);
    const both = policyWith(first, sevSnp(), claimsOf(snpMachine({ root: "Turin", snp: 4 })));
    const machines = [{ snp: 24 }, { snp: 23 }, { root: "Turin", snp: 4 }, { root: "Turin", snp: 3 }] as const;
    expect(machines.map((machine) => objection(both, machine))).to.deep.equal(["", "milan.snp", "", "turin.snp"]);
  });
});

describe("quotes of version 5", () => {
  it("have the measurements of version 4, and with TDX 1.5 those of service machines", () => {
    for (const tee of ["sgx", "tdx"] as const) {
      expect(claimsOf(intelMachine(tee, { version: 5 }))).to.deep.equal(claimsOf(intelMachine(tee)));
    }
    const { measurements } = claimsOf(intelMachine("tdx", { version: 5, current: [5, 1, 5] }));
    expect(measurements.get("serviceTd")).to.deep.equal(new Uint8Array(48).fill(9));
  });

  it("are refused with a report of another type or length", () => {
    const { kind, evidence } = intelMachine("tdx", { version: 5 });
    const parts = decodeDcap(evidence);
    const withType = (type: number): string =>
      refusal({ kind, evidence: encodeDcap({ ...parts, quote: parts.quote.with(48, type) }) });
    expect([1, 2, 3, 9].map(withType)).to.deep.equal([
      "evidence-unsupported",
      "done",
      "malformed",
      "evidence-unsupported",
    ]);
  });

  it("advise a relaunch if only the module at the launch was outdated", () => {
    const level = (isvsvn: number, tcbStatus: string): object => ({ tcb: { isvsvn }, tcbStatus });
    const identity = { mrsigner: "00".repeat(48), attributes: "00".repeat(8), attributesMask: "ff".repeat(8) };
    const tcbLevels = [level(6, "UpToDate"), level(5, "OutOfDate")];
    const tcbInfo = { tdxModuleIdentities: [{ ...identity, id: "TDX_01", tcbLevels }] };
    const status = (current: readonly number[], machine: IntelMachine = {}): string | undefined =>
      claimsOf(intelMachine("tdx", { version: 5, current, tcbInfo, ...machine })).status;
    expect(status([6, 1, 5])).to.equal("TDRelaunchAdvised");
    expect(status([6, 1, 5], { status: "ConfigurationNeeded" })).to.equal("TDRelaunchAdvisedConfigurationNeeded");
    expect(status([5, 1, 5])).to.equal("OutOfDate");
    expect(status([6, 1, 4])).to.equal("OutOfDate");
    expect(status([6, 1, 5], { status: "OutOfDate" })).to.equal("OutOfDate");
    expect(status([6, 1, 5], { enclaveStatus: "OutOfDate" })).to.equal("OutOfDate");
  });
});

describe("a Nitro document of indefinite length", () => {
  it("has the same claims", () => {
    expect(claimsOf(nitroEnclave({ isIndefinite: true }))).to.deep.equal(claimsOf(nitroEnclave()));
  });
});

describe("confidential machines of Azure", () => {
  let [amd, intel] = [] as unknown as [AzureMachine, AzureMachine];
  before(() => {
    [amd, intel] = [azureMachine("sev-snp"), azureMachine("tdx", {}, 2)];
  });
  const made = ({ kind, hcl, others }: AzureMachine, ...quote: readonly Uint8Array[]): Made => ({
    kind,
    evidence: evidenceFromFiles([...others, ...quote, hcl]).evidence,
  });

  it("show the registers and the nonce of their virtual TPM, or else their user data", () => {
    for (const machine of [amd, intel]) {
      const claims = claimsOf(made(machine, machine.quote));
      expect(claims).to.deep.include({ nonce: NONCE });
      expect([...claims.measurements.keys()]).to.include.members(["paravisor", "vtpmKey", "pcr4", "secureBoot"]);
      const alone = claimsOf(made(machine));
      expect(alone.nonce).to.deep.equal(USER_DATA);
      expect(alone.measurements.get("vtpmKey")).to.deep.equal(claims.measurements.get("vtpmKey"));
      expect(alone.measurements.has("pcr4")).to.equal(false);
    }
  });

  it("are refused with another TPM, changed claims, or a report that the guest asked for", () => {
    expect(refusal(made(amd, intel.quote))).to.equal("evidence-unbound");
    for (const machine of [amd, intel]) {
      const hcl = machine.hcl.with(Buffer.from(machine.hcl).lastIndexOf("5555"), 0x36);
      expect(refusal(made({ ...machine, hcl }))).to.equal("evidence-forged");
    }
    expect(refusal(made(azureMachine("sev-snp", { vmpl: 2 })))).to.equal("evidence-forged");
  });

  it("do not satisfy the policy of an ordinary image, whose report could vouch for an invented TPM", () => {
    const verdict = judge(claimsOf(made(amd, amd.quote)), sevSnp(), policyOf({ measurements: { launch: LAUNCH } }));
    expect(verdict.detail).to.equal("launch");
  });

  it("need a policy that names both the paravisor and the guest", () => {
    const pcr4 = "02".repeat(32);
    const problem = (measurements: object) => () => policyOf({ measurements });
    expect(problem({ paravisor: LAUNCH })).to.throw(/accepts any confidential machine of Azure/);
    expect(problem({ paravisor: LAUNCH, pcr9: pcr4, pcr11: pcr4 })).to.throw(/any confidential machine of Azure/);
    expect(problem({ pcr4 })).to.throw(/must list launch/);
    expect(problem({ launch: LAUNCH, pcr4 })).to.throw(/pcr4 needs paravisor/);
    expect(problem({ paravisor: LAUNCH, pcr4 })).not.to.throw();
  });
});

describe("the files of vendors' tools", () => {
  const amd = snpMachine({ revokedByRoot: [] });
  const { report, certificates, lists = [] } = decodeSevSnp(amd.evidence);
  const [vcek, ask, ark] = certificates as [Uint8Array, Uint8Array, Uint8Array];
  const other = decodeSevSnp(snpMachine().evidence);
  let folder: string;
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), "swarmkeep-test-"));
  });
  afterEach(() => rm(folder, { recursive: true }));

  it("are found in snpguest's folder, beside the certificates of another machine", async () => {
    await mkdir(join(folder, "certs"));
    const files = {
      "attestation-report.bin": report,
      "random-request-file.txt": new Uint8Array(64).fill(0x30),
      "certs/another.pem": asPem(...other.certificates),
      "certs/ark.pem": asPem(ark),
      "certs/ask.der": ask,
      "certs/crl.pem": pem("X509 CRL", lists[0] as Uint8Array),
      "certs/vcek.pem": asPem(vcek),
    };
    for (const [name, content] of Object.entries(files)) await writeFile(join(folder, name), content);
    expect(evidenceFromFiles(await readVendorFiles([folder])).evidence).to.deep.equal(amd.evidence);
  });

  it("are found in an entry of configfs-tsm, in an extended report, and in the answer of Azure's metadata service", async () => {
    const auxblob = certificateTable([ask, vcek, Uint8Array.of(1, 2, 3), ark, ...lists]);
    const files = { auxblob, generation: "1\n", outblob: report, provider: "sev_guest\n" };
    for (const [name, content] of Object.entries(files)) await writeFile(join(folder, name), content);
    await writeFile(join(folder, "inblob"), other.report, { mode: 0o200 });
    const json = utf8(JSON.stringify({ vcekCert: asPem(vcek), tcbm: "00", certificateChain: asPem(ask, ark) }));
    for (const all of [await readVendorFiles([folder]), [concatBytes(report, auxblob)], [report, json, ...lists]]) {
      expect(evidenceFromFiles(all).evidence).to.deep.equal(amd.evidence);
    }
  });

  it("are refused if they are too many, have two reports, lack the key, or point outside a table", async () => {
    for (let at = 0; at < 33; at++) await writeFile(join(folder, `${at}`), "");
    await expectFailure(readVendorFiles([folder]), "evidence-files");
    expect(() => evidenceFromFiles([report, other.report, vcek])).to.throw(/2 reports/);
    expect(() => evidenceFromFiles([report, ask, ark])).to.throw(/certificate of the VCEK is missing/);
    expect(() => evidenceFromFiles([report, utf8(asPem(ask).repeat(65))])).to.throw(/limit of 64/);
    expect(() => parseCertificateTable(certificateTable([vcek]).subarray(0, 100))).to.throw(/outside of its data/);
  });

  it("are the answers of Intel's PCS, also reformatted, and each missing one is named", () => {
    const intel = intelMachine("tdx", { identity: { note: 'a "}" and a space' } });
    const [{ quote }, answers] = [decodeDcap(intel.evidence), pcsAnswers(intel)];
    const identity = utf8(JSON.stringify(JSON.parse(Buffer.from(answers.identity).toString()), undefined, 2));
    const platformCrl = utf8(pem("X509 CRL", answers.platformCrl));
    for (const all of [answers, { ...answers, identity, platformCrl }]) {
      const files = [...Object.values(all), concatBytes(quote, utf8("rest of a buffer"))];
      expect(evidenceFromFiles(files).evidence).to.deep.equal(intel.evidence);
    }
    const missing = { tcb: /TCB info/, identity: /quoting enclave/, platformCrl: /PCK CRL/, rootCrl: /Intel's root/ };
    for (const [name, problem] of Object.entries(missing)) {
      expect(() => evidenceFromFiles([quote, ...Object.values({ ...answers, [name]: utf8("") })])).to.throw(problem);
    }
  });
});
