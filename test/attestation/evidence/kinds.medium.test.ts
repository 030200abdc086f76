/** What each kind of evidence accepts and refuses, with machines of a test vendor. */
import { expect } from "chai";

import type { Claims } from "../../../src/attestation/evidence/evidence.js";
import { EVIDENCE_KINDS, evidenceKind } from "../../../src/attestation/evidence/kinds.js";
import { decodeSevSnp, encodeSevSnp } from "../../../src/attestation/evidence/kinds/sev-snp.js";
import { codeOfCall } from "../../errors.js";
import {
  type Made,
  NONCE,
  PLATFORM_SERIAL,
  bootedMachine,
  eventLog,
  intelMachine,
  nitroEnclave,
  oneOfEachKind,
  secureBootVariable,
  snpMachine,
  softwareMachine,
  tpmMachine,
} from "./made-evidence.js";
import { FROM, NOW, issue, revocationList } from "./test-vendor.js";

const claimsOf = ({ kind, evidence }: Made, time = NOW): Claims => kind.verify(evidence, time);
const refusal = (made: Made, time = NOW): string => codeOfCall(() => claimsOf(made, time));

describe("evidence of every kind", () => {
  it("extracts the nonce, measurements and versions from every kind of evidence", async () => {
    for (const made of await oneOfEachKind()) {
      const { name, measurements, versions } = made.kind;
      const claims = claimsOf(made);
      expect(claims.nonce, name).to.deep.equal(NONCE);
      expect(claims.measurements.size, name).to.be.above(0);
      expect(claims.isDebug, name).to.equal(false);
      for (const [measured, digest] of claims.measurements) {
        const allowed = measurements === undefined ? [32] : measurements.get(measured);
        expect(allowed, `${name} ${measured}`).to.include(digest.length);
      }
      expect(versions, name).to.include.members([...claims.versions.keys()]);
    }
  });

  it("gives each kind of evidence a unique name and number", () => {
    expect(new Set(EVIDENCE_KINDS.map(({ name }) => name)).size).to.equal(EVIDENCE_KINDS.length);
    for (const kind of EVIDENCE_KINDS) expect(evidenceKind(kind.number)).to.equal(kind);
    expect(codeOfCall(() => evidenceKind(99))).to.equal("evidence-unsupported");
  });

  it("refuses evidence under a vendor root that is not pinned", () => {
    for (const made of [snpMachine(), intelMachine("sgx"), intelMachine("tdx"), nitroEnclave()]) {
      const real = evidenceKind(made.kind.number);
      expect(refusal({ ...made, kind: real }), real.name).to.equal("evidence-untrusted");
    }
  });

  it("refuses evidence whose certificates are not valid at the time of the verdict", () => {
    for (const made of [snpMachine(), intelMachine("sgx"), intelMachine("tdx"), nitroEnclave()]) {
      expect(refusal(made, Date.parse("2025-12-31") / 1_000), made.kind.name).to.equal("evidence-expired");
    }
  });

  it("tolerates vendor certificates issued up to an hour after the time of the verdict", () => {
    for (const made of [snpMachine(), intelMachine("sgx"), nitroEnclave()]) {
      const from = made.kind.name === "sgx" ? Date.parse("2026-12-20") / 1_000 : FROM;
      expect(refusal(made, from - 3_600), made.kind.name).to.equal("done");
      expect(refusal(made, from - 3_601), made.kind.name).to.equal("evidence-expired");
    }
  });

  it("flags debuggable and migratable machines, whose memory the host can read", () => {
    const machines = [
      snpMachine({ isDebug: true }),
      intelMachine("sgx", { isDebug: true }),
      intelMachine("tdx", { isDebug: true }),
      nitroEnclave({ isDebug: true }),
      snpMachine({ isMigratable: true }),
      intelMachine("tdx", { isMigratable: true }),
    ];
    for (const made of machines) expect(claimsOf(made).isDebug, made.kind.name).to.equal(true);
  });
});

describe("SEV-SNP reports", () => {
  it("reads the firmware versions of an SEV-SNP report only if its certificate matches", () => {
    expect([...claimsOf(snpMachine()).versions.keys()]).to.deep.equal(["bootloader", "tee", "snp", "microcode"]);
    const turin = claimsOf(snpMachine({ root: "Turin", snp: 4 })).versions;
    expect([...turin]).to.deep.equal([
      ["fmc", 1],
      ["bootloader", 3],
      ["tee", 0],
      ["snp", 4],
      ["microcode", 100],
    ]);
    expect(refusal(snpMachine({ snp: 9, certifiedSnp: 8 }))).to.equal("evidence-forged");
    expect(refusal(snpMachine({ certifiedChip: new Uint8Array(64) }))).to.equal("evidence-forged");
  });

  it("reads the privilege level and guest policy of an SEV-SNP report", () => {
    const { measurements } = claimsOf(snpMachine({ vmpl: 1 }));
    expect(measurements.get("vmpl")).to.deep.equal(Uint8Array.of(1));
    expect(measurements.get("guestPolicy")).to.deep.equal(Uint8Array.of(0, 0, 0, 0, 0, 3, 0, 0));
  });

  it("refuses an SEV-SNP report whose certificate is on an enclosed CRL of AMD", () => {
    expect(refusal(snpMachine({ revokedByRoot: [7] }))).to.equal("evidence-revoked");
    expect(refusal(snpMachine({ revokedByAuthority: [7] }))).to.equal("evidence-revoked");
    const { versions } = claimsOf(snpMachine({ revokedByRoot: [8], revokedByAuthority: [] }));
    expect(versions.get("revocationLists")).to.equal(2);
    const lists = [revocationList(issue("another ARK", "P-384"), [])];
    const { kind, evidence } = snpMachine();
    const foreign = encodeSevSnp({ ...decodeSevSnp(evidence), lists });
    expect(refusal({ kind, evidence: foreign })).to.equal("evidence-untrusted");
  });

  it("counts a CRL of AMD once if it is enclosed twice, in place of the one that revokes the machine", () => {
    const { kind, evidence } = snpMachine({ revokedByRoot: [8], revokedByAuthority: [7] });
    const decoded = decodeSevSnp(evidence);
    const [harmless] = (decoded.lists ?? []).filter((list) => {
      return refusal({ kind, evidence: encodeSevSnp({ ...decoded, lists: [list] }) }) !== "evidence-revoked";
    }) as [Uint8Array];
    const twice = encodeSevSnp({ ...decoded, lists: [harmless, harmless] });
    expect(claimsOf({ kind, evidence: twice }).versions.get("revocationLists")).to.equal(1);
  });

  it("accepts an SEV-SNP report signed by a cloud provider's key", () => {
    expect(claimsOf(snpMachine({ isProviders: true })).nonce).to.deep.equal(NONCE);
  });
});

describe("SGX and TDX quotes", () => {
  it("reports the worst TCB status among platform, quoting enclave and TDX module", () => {
    const status = (tee: "sgx" | "tdx", machine: object): string | undefined =>
      claimsOf(intelMachine(tee, machine)).status;
    expect(status("tdx", {})).to.equal("UpToDate");
    expect(status("sgx", { status: "SWHardeningNeeded" })).to.equal("SWHardeningNeeded");
    expect(status("sgx", { enclaveStatus: "OutOfDate" })).to.equal("OutOfDate");
    expect(status("tdx", { moduleStatus: "OutOfDate" })).to.equal("OutOfDate");
    expect(status("tdx", { moduleStatus: "OutOfDate", status: "ConfigurationNeeded" })).to.equal(
      "OutOfDateConfigurationNeeded",
    );
  });

  it("refuses an SGX or TDX quote from a revoked platform", () => {
    for (const tee of ["sgx", "tdx"] as const) {
      expect(refusal(intelMachine(tee, { revoked: [3, PLATFORM_SERIAL] })), tee).to.equal("evidence-revoked");
      expect(refusal(intelMachine(tee, { revoked: [3] })), tee).to.equal("done");
      expect(refusal(intelMachine(tee, { status: "Revoked" })), tee).to.equal("evidence-revoked");
    }
  });

  it("refuses an SGX quote if Intel's root revoked the platform CA or the collateral's signer", () => {
    for (const serial of [8, 9]) {
      expect(refusal(intelMachine("sgx", { revokedByRoot: [serial] })), `${serial}`).to.equal("evidence-revoked");
    }
  });

  it("refuses an Intel quote whose collateral has expired or does not match it", () => {
    const old = { nextUpdate: "2026-12-31T23:59:59Z" };
    expect(refusal(intelMachine("sgx", { tcbInfo: old }))).to.equal("evidence-expired");
    expect(refusal(intelMachine("sgx", { identity: old }))).to.equal("evidence-expired");
    const components = (svn: number): object[] => Array.from({ length: 16 }, () => ({ svn }));
    const level = (sgx: number, tdx: number, pcesvn = 5): object => ({
      tcb: { sgxtcbcomponents: components(sgx), tdxtcbcomponents: components(tdx), pcesvn },
      tcbStatus: "UpToDate",
    });
    expect(refusal(intelMachine("tdx", { tcbInfo: { tcbLevels: [level(5, 0)] } }))).to.equal("done");
    const tcbLevels = [{ tcb: { isvsvn: 4 }, tcbStatus: "UpToDate" }];
    const zeros = { mrsigner: "00".repeat(48), attributes: "00".repeat(8), attributesMask: "ff".repeat(8) };
    const module = { ...zeros, id: "TDX_01", tcbLevels };
    expect(refusal(intelMachine("tdx", { tcbInfo: { tdxModuleIdentities: [module] } }))).to.equal("done");
    const others = [
      { tcbInfo: { fmspc: "000000000000" } },
      { tcbInfo: { pceId: "0001" } },
      { tcbInfo: { tcbLevels: [level(6, 0)] } },
      { tcbInfo: { tcbLevels: [level(5, 1)] } },
      { tcbInfo: { tcbLevels: [level(5, 0, 6)] } },
      { tcbInfo: { tdxModuleIdentities: [] } },
      { tcbInfo: { tdxModuleIdentities: [{ ...module, mrsigner: "01".repeat(48) }] } },
      { tcbInfo: { tdxModuleIdentities: [{ ...module, attributes: "01".repeat(8) }] } },
      { isSignedByAuthority: true },
      { identity: { mrsigner: "00".repeat(32) } },
      { identity: { isvprodid: 2 } },
      { identity: { miscselect: "01000000" } },
      { identity: { attributes: "07000000000000000000000000000000" } },
      { identity: { tcbLevels: [{ tcb: { isvsvn: 7 }, tcbStatus: "UpToDate" }] } },
    ];
    for (const other of others) {
      expect(refusal(intelMachine("tdx", other)), JSON.stringify(other)).to.equal("evidence-untrusted");
    }
  });

  it("reports the lower TCB evaluation number, so that a policy can refuse old collateral", () => {
    const number = (tcbInfo: number, identity: number): number | undefined => {
      const [info, enclave] = [tcbInfo, identity].map((tcbEvaluationDataNumber) => ({ tcbEvaluationDataNumber }));
      return claimsOf(intelMachine("tdx", { tcbInfo: info!, identity: enclave! })).versions.get("tcbEvaluation");
    };
    expect([number(18, 18), number(17, 18), number(18, 16)]).to.deep.equal([18, 17, 16]);
  });

  it("refuses forged collateral or a TDX quote as SGX evidence", () => {
    const other = intelMachine("tdx");
    const changed = intelMachine("sgx", {
      change: (collateral) => ({ ...collateral, tcbInfo: new TextEncoder().encode('{"id":"SGX"}') }),
    });
    expect(refusal(changed)).to.equal("evidence-forged");
    expect(refusal({ kind: intelMachine("sgx").kind, evidence: other.evidence })).to.equal("malformed");
  });

  it("accepts an SGX quote of version 4", () => {
    expect(claimsOf(intelMachine("sgx", { version: 4 })).nonce).to.deep.equal(NONCE);
  });
});

describe("Nitro documents", () => {
  it("refuses a Nitro document with the wrong signer or algorithm", () => {
    expect(refusal(nitroEnclave({ signer: issue("other", "P-384") }))).to.equal("evidence-forged");
    expect(refusal(nitroEnclave({ algorithm: -7 }))).to.equal("evidence-unsupported");
  });

  it("reports an empty nonce for a Nitro document without one", () => {
    expect(claimsOf(nitroEnclave({ nonce: null })).nonce.length).to.equal(0);
  });
});

describe("TPM quotes", () => {
  it("accepts TPM quotes signed with ECDSA, RSASSA or RSA-PSS", () => {
    for (const scheme of ["ecdsa", "rsassa", "rsapss"] as const) {
      expect(claimsOf(tpmMachine({ scheme })).nonce, scheme).to.deep.equal(NONCE);
    }
  });

  it("refuses a TPM quote from an unrestricted signing key", () => {
    expect(refusal(tpmMachine({ attributes: 0x0004_0072 }))).to.equal("malformed");
  });

  it("refuses signed data that is not a TPM's quote of the given PCRs", () => {
    expect(refusal(tpmMachine({ magic: 0xff544346 }))).to.equal("malformed");
    // TPM_ST_ATTEST_CERTIFY
    expect(refusal(tpmMachine({ type: 0x8017 }))).to.equal("malformed");
    expect(refusal(tpmMachine({ claimed: [new Uint8Array(32)] }))).to.equal("evidence-forged");
    // Registers of another length than the bank's could be cut elsewhere than the TPM did.
    const uneven = new Map([32, 64].map((length, at) => [at, new Uint8Array(length)]));
    expect(refusal(tpmMachine({ registers: uneven }))).to.equal("evidence-forged");
  });

  it("reads the PCRs and the Secure Boot state from a TPM quote and its event log", () => {
    for (const state of [0, 1]) {
      const { measurements } = claimsOf(tpmMachine(bootedMachine(state)));
      expect(measurements.get("secureBoot")).to.deep.equal(Uint8Array.of(state));
      expect([...measurements.keys()]).to.include.members(["pcr0", "pcr4", "pcr7"]);
    }
  });

  it("reports no Secure Boot state from the event log of another boot", () => {
    const { registers } = bootedMachine(0);
    const { measurements } = claimsOf(tpmMachine({ registers, eventLog: bootedMachine(1).eventLog }));
    expect(measurements.has("secureBoot")).to.equal(false);
  });

  it("reports no Secure Boot state if it was measured late or PCR 7 is not quoted", () => {
    const late = eventLog([
      { register: 7, data: Buffer.from("something else") },
      { register: 7, data: secureBootVariable(1) },
    ]);
    const claims = claimsOf(tpmMachine({ registers: late.registers, eventLog: late.log }));
    expect(claims.measurements.has("secureBoot")).to.equal(false);
    const { registers, eventLog: log } = bootedMachine();
    const partial = claimsOf(tpmMachine({ registers: new Map([[0, registers.get(0)!]]), eventLog: log }));
    expect(partial.measurements.has("secureBoot")).to.equal(false);
  });
});

describe("software statements", () => {
  it("refuses software evidence with a changed digest", async () => {
    const { kind, evidence } = await softwareMachine();
    const changed = Uint8Array.from(evidence);
    changed[changed.length - 80] = (changed[changed.length - 80] as number) ^ 1;
    expect(refusal({ kind, evidence: changed })).to.equal("evidence-forged");
  });
});
