/** Decoders of evidence with valid inputs. hostile-evidence.slow.test.ts attacks the verification as a whole. */
import { decodeDcap, encodeDcap } from "../../../src/attestation/evidence/dcap.js";
import { parseDcapQuote } from "../../../src/attestation/evidence/dcap-quote.js";
import { decodeEvidenceFile, encodeEvidenceFile } from "../../../src/attestation/evidence/evidence-file.js";
import { decodeSevSnp, encodeSevSnp } from "../../../src/attestation/evidence/kinds/sev-snp.js";
import { TPM2, decodeTpm2, encodeTpm2 } from "../../../src/attestation/evidence/kinds/tpm2.js";
import { parseEndorsementTemplate } from "../../../src/attestation/client/collectors/endorsement-templates.js";
import { wantedFor } from "../../../src/attestation/client/collectors/vendor-services.js";
import { tpmEvidenceFromFiles } from "../../../src/attestation/evidence/tpm/tool-files.js";
import { parseQuote } from "../../../src/attestation/evidence/tpm/quote.js";
import { decodePolicy, encodePolicy } from "../../../src/attestation/evidence/policy.js";
import { formatPolicyFile, parsePolicyFile } from "../../../src/attestation/evidence/policy-file.js";
import { policyFor } from "../../../src/attestation/evidence/policy-making.js";
import {
  type ActivationRequest,
  decodeActivationRequest,
  decodeCredential,
  encodeActivationRequest,
  encodeCredential,
} from "../../../src/attestation/evidence/tpm/activation.js";
import {
  parseCertifiedName,
  parsePublicArea,
  parseTpmSignature,
} from "../../../src/attestation/evidence/tpm/structures.js";
import { verifyEndorsementChain } from "../../../src/attestation/evidence/vendor-certificate.js";
import { parseCollateral } from "../../../src/attestation/evidence/dcap-files.js";
import { evidenceFromFiles } from "../../../src/attestation/evidence/vendor-files.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { decodeEvidenceSettings } from "../../../src/attestation/client/collectors/settings.js";
import { bootTargets, innerBootTargets } from "./boot-fuzz-targets.js";
import { certified, crlOf } from "../../base/encoding/files/made-files.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";
import { bootedMachine, intelMachine, snpMachine, tpmMachine } from "./made-evidence.js";
import { NOW, issue } from "./test-vendor.js";
import { innerVendorTargets, vendorTargets } from "./vendor-fuzz-targets.js";

const CRL = Buffer.from(await crlOf("ca")).toString("hex");
const COLLATERAL = {
  tcb_info: "{}",
  tcb_info_signature: "ab".repeat(64),
  qe_identity: "{}",
  qe_identity_signature: "cd".repeat(64),
  tcb_info_issuer_chain: pem("CERTIFICATE", await certified("ca", "ca", 1)),
  root_ca_crl: CRL,
  pck_crl: CRL,
};

/** TPMS_ATTEST of type TPM_ST_ATTEST_CERTIFY: two names, qualifying data, clock, version, and two names of the certified key. */
const CERTIFIED = Buffer.from(
  `ff54434780170004000b0101000202${"02".repeat(1)}${"03".repeat(17)}${"04".repeat(8)}0004000b05050004000b0606`,
  "hex",
);
const CHALLENGED: ActivationRequest = {
  chain: [new Uint8Array(600), new Uint8Array(500).fill(1)],
  endorsementKey: new Uint8Array(300),
  attestationKey: new Uint8Array(90),
  secret: null,
};
/** TPMT_PUBLIC of a storage key on P-256. */
const TEMPLATE = Buffer.from("0023000b000300b2000201010006008000430010000300100002aaaa0002bbbb", "hex");
/** One register as `tpm2_quote` writes it in the format `marshaled`. */
const MARSHALED = Buffer.from(`00000001000b0301000000000001000000010020${"01".repeat(32)}`, "hex");
const SETTINGS = { kind: "tpm2", registers: [0, 7], tcti: "swtpm:port=2321", authorities: ["MAA="] };

export function attestationTargets(): readonly FuzzTarget[] {
  const tpm = tpmMachine(bootedMachine()).evidence;
  const { quote, key, signature } = decodeTpm2(tpm);
  const policy = policyFor(TPM2, TPM2.verify(tpm, 0), 3_600);
  const intel = [intelMachine("sgx"), intelMachine("tdx")].map(({ evidence }) => evidence);
  return [
    ...bootTargets(),
    fuzzTarget("decodePolicy", [encodePolicy(policy)], decodePolicy, encodePolicy),
    fuzzTarget("parsePolicyFile", [Buffer.from(formatPolicyFile(policy))], (bytes) =>
      parsePolicyFile(bytes, "policy.json"),
    ),
    fuzzTarget(
      "decodeEvidenceFile",
      [encodeEvidenceFile({ kind: 1, evidence: tpm })],
      decodeEvidenceFile,
      encodeEvidenceFile,
    ),
    fuzzTarget("parseCollateral", [Buffer.from(JSON.stringify(COLLATERAL))], parseCollateral),
    fuzzTarget("decodeTpm2", [tpm], decodeTpm2, encodeTpm2),
    fuzzTarget("parseQuote", [quote], parseQuote),
    fuzzTarget("parsePublicArea", [key, decodeTpm2(tpmMachine({ scheme: "rsapss" }).evidence).key], (bytes) =>
      parsePublicArea(bytes, "attestation key", "key"),
    ),
    fuzzTarget("parseCertifiedName", [CERTIFIED], (bytes) => parseCertifiedName(bytes, "certification")),
    fuzzTarget(
      "decodeActivationRequest",
      [CHALLENGED, { ...CHALLENGED, secret: new Uint8Array(32) }].map(encodeActivationRequest),
      decodeActivationRequest,
      encodeActivationRequest,
    ),
    fuzzTarget(
      "decodeCredential",
      [encodeCredential({ object: new Uint8Array(68), seed: new Uint8Array(256) })],
      decodeCredential,
      encodeCredential,
    ),
    fuzzTarget("decodeEvidenceSettings", [Buffer.from(JSON.stringify(SETTINGS))], (bytes) =>
      decodeEvidenceSettings(bytes, "evidence.json"),
    ),
    fuzzTarget("parseEndorsementTemplate", [TEMPLATE], parseEndorsementTemplate),
    fuzzTarget("parseTpmSignature", [signature], (bytes) => parseTpmSignature(bytes, "signature")),
    ...vendorTargets(),
    fuzzTarget("decodeSevSnp", [snpMachine().evidence], decodeSevSnp, encodeSevSnp),
    fuzzTarget("decodeDcap", intel, decodeDcap, encodeDcap),
    fuzzTarget("parseDcapQuote", [decodeDcap(intel[1] as Uint8Array).quote], (bytes) => parseDcapQuote(bytes, "tdx")),
  ];
}

/** Parsers that are part of a verification, and not decoders by their name. */
export function innerTargets(): readonly FuzzTarget[] {
  const authority = issue("Manufacturer", "P-256", undefined, { isAuthority: true });
  const { report, certificates } = decodeSevSnp(snpMachine().evidence);
  const { quote, signature, key } = decodeTpm2(tpmMachine().evidence);
  return [
    ...innerBootTargets(),
    fuzzTarget("tpmEvidenceFromFiles", [MARSHALED], (bytes) => tpmEvidenceFromFiles([quote, signature, key, bytes])),
    fuzzTarget("wantedFor", [report], (bytes) => wantedFor([bytes])),
    ...innerVendorTargets(),
    fuzzTarget("verifyEndorsementChain", [issue("TPM", "P-256", authority).certificate], (bytes) =>
      verifyEndorsementChain([bytes, authority.certificate], NOW),
    ),
    fuzzTarget(
      "evidenceFromFiles",
      [Buffer.from(certificates.map((one) => pem("CERTIFICATE", one)).join(""))],
      (bytes) => evidenceFromFiles([report, bytes]),
    ),
  ];
}
