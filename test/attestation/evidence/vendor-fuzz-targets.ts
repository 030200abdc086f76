/** Parsers of vendors' files with valid inputs. */
import { decodeDcap } from "../../../src/attestation/evidence/dcap.js";
import { parseSignedAnswer } from "../../../src/attestation/evidence/dcap-files.js";
import { parseDcapQuote } from "../../../src/attestation/evidence/dcap-quote.js";
import { decodeSevSnp } from "../../../src/attestation/evidence/kinds/sev-snp.js";
import { parseHclReport } from "../../../src/attestation/evidence/paravisor.js";
import { parseCertificateTable, parseSnpReport } from "../../../src/attestation/evidence/snp-report.js";
import { evidenceFromFiles } from "../../../src/attestation/evidence/vendor-files.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";
import { intelMachine, nitroEnclave, snpMachine } from "./made-evidence.js";
import { NOW } from "./test-vendor.js";
import { azureMachine, certificateTable, pcsAnswers } from "./vendor-tools.js";

export function vendorTargets(): readonly FuzzTarget[] {
  const { report, certificates } = decodeSevSnp(snpMachine().evidence);
  return [
    fuzzTarget("parseSnpReport", [report], (bytes) => parseSnpReport(bytes).versions("Turin")),
    fuzzTarget("parseCertificateTable", [certificateTable(certificates)], parseCertificateTable),
    fuzzTarget("parseHclReport", [azureMachine("sev-snp").hcl], parseHclReport),
    fuzzTarget("parseSignedAnswer", [pcsAnswers(intelMachine("tdx")).identity], (bytes) =>
      parseSignedAnswer(Buffer.from(bytes).toString(), "enclaveIdentity"),
    ),
  ];
}

/** Files and evidence as a whole, for hostile-child.ts. */
export function innerVendorTargets(): readonly FuzzTarget[] {
  const { report, certificates } = decodeSevSnp(snpMachine().evidence);
  const intel = intelMachine("tdx", { version: 5, current: [6, 1, 5] });
  const [{ quote }, answers] = [decodeDcap(intel.evidence), pcsAnswers(intel)];
  const { kind, hcl, others, quote: ofTpm } = azureMachine("sev-snp");
  const enclave = nitroEnclave({ isIndefinite: true });
  return [
    fuzzTarget("auxblob", [certificateTable(certificates)], (bytes) => evidenceFromFiles([report, bytes])),
    fuzzTarget("quote of version 5", [quote], (bytes) => parseDcapQuote(bytes, "tdx")),
    fuzzTarget("answer of PCS", [answers.tcb], (tcb) =>
      evidenceFromFiles([quote, ...Object.values({ ...answers, tcb })]),
    ),
    fuzzTarget("evidence of Azure", [evidenceFromFiles([hcl, ...others, ofTpm]).evidence], (bytes) =>
      kind.verify(bytes, NOW),
    ),
    fuzzTarget("indefinite document", [enclave.evidence], (bytes) => enclave.kind.verify(bytes, NOW)),
  ];
}
