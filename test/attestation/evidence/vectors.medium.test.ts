/** Evidence of real machines, and the same with one changed bit (docs/internals/tests.md names the sources). */
import { expect } from "chai";

import { EVIDENCE_KINDS } from "../../../src/attestation/evidence/kinds.js";
import type { Claims } from "../../../src/attestation/evidence/evidence.js";
import { toHex, readVector, withVectors } from "../../vectors.js";
import { SNP_TIME, DCAP_TIME, dcapEvidence, snpEvidence, tpmEvidence, tpmKeyName } from "./real-evidence.js";

interface Tampered {
  readonly file: string;
  readonly base: string;
  readonly what: string;
}

/** The check that has to fail for each changed part. */
const REASONS: Readonly<Record<string, RegExp>> = {
  "sev-snp/attestation.bin": /^evidence-forged: evidence\.report: is not signed by the VCEK/,
  "sev-snp/vcek.testcer": /^evidence-forged: evidence\.certificates\[0\]: is not signed by its issuer/,
  body_report_data: /^evidence-forged: evidence\.quote: is not signed by its attestation key/,
  body_measurement: /^evidence-forged: evidence\.quote: is not signed by its attestation key/,
  quote_sig: /^evidence-forged: evidence\.quote: is not signed by its attestation key/,
  qe_report: /^evidence-forged: evidence\.quote: has a quoting enclave that is not signed by the platform's key/,
  qe_auth_data: /^evidence-forged: evidence\.quote: has an attestation key that its quoting enclave does not report/,
  pck_cert_sig: /^evidence-forged: evidence\.quote\.certificates\[0\]: is not signed by its issuer/,
  "tpm2/quote.out": /^evidence-forged: evidence\.quote: is not signed by the attestation key/,
  "tpm2/quotesig.out": /^evidence-forged: evidence\.quote: is not signed by the attestation key/,
};

/** Returns evidence of a folder with one file replaced, and a time at which the original is valid. */
function evidenceWith(file: string, base: string): { kind: string; evidence: Uint8Array; time: number } {
  const replaced = new Map([[base, file]]);
  const [folder = "", name = ""] = base.split("/");
  if (folder === "sev-snp") return { kind: folder, evidence: snpEvidence(replaced), time: SNP_TIME };
  if (folder === "tpm2") return { kind: folder, evidence: tpmEvidence(replaced), time: 0 };
  const tee = name.startsWith("tdx") ? "tdx" : "sgx";
  return { kind: tee, evidence: dcapEvidence(tee, replaced), time: DCAP_TIME };
}

function verify(name: string, evidence: Uint8Array, time: number): Claims {
  const kind = EVIDENCE_KINDS.find((one) => one.name === name);
  if (kind === undefined) throw new Error(`no kind ${name}`);
  return kind.verify(evidence, time);
}

const reasonOf = (run: () => unknown): string => {
  try {
    run();
  } catch (error) {
    return `${(error as { code?: string }).code}: ${(error as Error).message}`;
  }
  return "accepted";
};

withVectors("evidence of real machines", () => {
  describe("evidence of real machines", () => {
    it("is accepted from SEV-SNP, with the measured image and the versions of the firmware", () => {
      const claims = verify("sev-snp", snpEvidence(), SNP_TIME);
      expect(toHex(claims.nonce)).to.equal(`0x0102030405${"00".repeat(27)}`);
      expect(toHex(claims.measurements.get("launch") as Uint8Array)).to.equal(
        "0xb07af9620f3b839b47996422ddec6058338951d984e312115131ea82705eaf5b6bdf8a9ece31a5a608eb0cf2e4872b01",
      );
      expect([...claims.versions]).to.deep.equal([
        ["bootloader", 2],
        ["tee", 0],
        ["snp", 5],
        ["microcode", 68],
      ]);
      expect(claims.isDebug).to.equal(true);
    });

    it("is accepted from SGX and TDX, with Intel's status", () => {
      const enclave = verify("sgx", dcapEvidence("sgx"), DCAP_TIME);
      expect(enclave.status).to.equal("ConfigurationAndSWHardeningNeeded");
      const machine = verify("tdx", dcapEvidence("tdx"), DCAP_TIME);
      expect(machine.status).to.equal("UpToDate");
      const greeting = new TextEncoder().encode("Hello, world!");
      expect(enclave.nonce.subarray(0, greeting.length)).to.deep.equal(greeting);
      expect(toHex(enclave.measurements.get("enclave") as Uint8Array)).to.equal(
        "0x33d8736db756ed4997e04ba358d27833188f1932ff7b1d156904d3f560452fbb",
      );
      expect(toHex(machine.measurements.get("mrtd") as Uint8Array)).to.equal(
        "0x91eb2b44d141d4ece09f0c75c2c53d247a3c68edd7fafe8a3520c942a604a407de03ae6dc5f87f27428b2538873118b7",
      );
      expect(machine.measurements.get("rtmr3")).to.deep.equal(new Uint8Array(48));
    });

    it("is accepted from a TPM, with the values of its registers", () => {
      const claims = verify("tpm2", tpmEvidence(), 0);
      expect(toHex(claims.nonce)).to.equal("0xdb1db298db6d60e6385b7231743e9c3056a18003");
      expect([...claims.measurements.keys()]).to.deep.equal(["attestationKey", "pcr15", "pcr16", "pcr22"]);
      expect(toHex(claims.measurements.get("pcr22") as Uint8Array)).to.equal(`0x${"ff".repeat(32)}`);
      // The name that the TPM itself computed.
      expect(claims.measurements.get("attestationKey")).to.deep.equal(tpmKeyName());
    });

    it("is refused with one changed bit, for that part of it", () => {
      const manifest = readVector<Tampered[]>("attestation", "tampered-manifest.json");
      expect(manifest.length).to.be.above(20);
      for (const { file, base, what } of manifest) {
        const { kind, evidence, time } = evidenceWith(file, base);
        expect(
          reasonOf(() => verify(kind, evidence, time)),
          file,
        ).to.match(REASONS[base] ?? (REASONS[what] as RegExp));
      }
    });

    it("is refused before and after its collateral is valid", () => {
      for (const tee of ["sgx", "tdx"] as const) {
        for (const date of ["2025-06-18", "2025-07-21"]) {
          const reason = reasonOf(() => verify(tee, dcapEvidence(tee), Date.parse(date) / 1_000));
          expect(reason, `${tee} on ${date}`).to.match(/^evidence-expired: evidence\.\w+: is valid from 2025/);
        }
      }
      expect(reasonOf(() => verify("sev-snp", snpEvidence(), Date.parse("2030-01-01") / 1_000))).to.match(
        /^evidence-expired: evidence\.certificates\[0\]: is valid from 2022-09-24T00:55:28Z to 2029-09-24T00:55:28Z/,
      );
    });
  });
});
