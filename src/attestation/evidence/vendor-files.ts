/** Makes evidence of the files that vendors' tools write: a report or quote, with certificates or collateral beside it. */
import { hexToBytes } from "@noble/hashes/utils.js";

import { DER } from "../../base/encoding/der.js";
import { isPem, parsePem } from "../../base/encoding/pem.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { parseJsonObject } from "../../base/statements/json.js";
import { decodeText } from "../../base/statements/text.js";
import { encodeDcap } from "./dcap.js";
import type { Collateral } from "./dcap-collateral.js";
import { TEE } from "./dcap-quote.js";
import { type CollectedEvidence, decodeEvidenceFile } from "./evidence-file.js";
import { nitro } from "./kinds/nitro.js";
import { PSA, encodePsa } from "./kinds/psa.js";
import { REPORT_LENGTH, encodeSevSnp, sevSnp } from "./kinds/sev-snp.js";
import { sgx } from "./kinds/sgx.js";
import { tdx } from "./kinds/tdx.js";
import { chainAbove } from "./vendor-certificate.js";
import { isRevocationList } from "./vendor-crl.js";
import { readVendorCertificate } from "./vendor-x509.js";

/** CBOR tag 18. */
const SIGN1_TAG = 0xd2;

function unknown(problem: string): SwarmkeepError {
  return new SwarmkeepError(`the files are not known as evidence: ${problem}`, {
    kind: "usage",
    code: "evidence-files",
    advice:
      "Give a file of `swarmkeep attest evidence`; a SEV-SNP report and its certificates; an SGX or TDX quote and its collateral in JSON; a Nitro document; or a PSA token and its public key.",
  });
}

/** Returns the certificates, revocation lists or key of a file in PEM or DER, in order. */
function vendorObjectsIn(content: Uint8Array): readonly Uint8Array[] {
  const text = decodeText(content);
  if (isPem(text)) return parsePem(text).map(({ der }) => der);
  if (content[0] === DER.sequence) return [content];
  throw unknown("a file beside the report is not a certificate or key in PEM or DER");
}

/** Reads collateral in the format of Intel's library and of caching services (PCCS): JSON with PEM, JSON texts and hex. */
export function parseCollateral(content: Uint8Array): Collateral {
  const { fields } = parseJsonObject(decodeText(content), (problem) =>
    unknown(`the collateral cannot be read: ${problem}`),
  );
  const text = (name: string): string => {
    const value = fields[name];
    if (typeof value === "string") return value;
    throw unknown(`the collateral has no text ${name}`);
  };
  const bytes = (name: string): Uint8Array => {
    if (/^([0-9a-f]{2})+$/i.test(text(name))) return hexToBytes(text(name));
    throw unknown(`${name} of the collateral does not consist of hexadecimal digits`);
  };
  const json = (name: string): Uint8Array => new TextEncoder().encode(text(name));
  return {
    tcbInfo: json("tcb_info"),
    tcbInfoSignature: bytes("tcb_info_signature"),
    enclaveIdentity: json("qe_identity"),
    enclaveIdentitySignature: bytes("qe_identity_signature"),
    signers: parsePem(text("tcb_info_issuer_chain")).map(({ der }) => der),
    rootCrl: bytes("root_ca_crl"),
    platformCrl: bytes("pck_crl"),
  };
}

/** @param files the evidence first. @throws SwarmkeepError `evidence-files`; Refusal `malformed` */
export function evidenceFromFiles([first = new Uint8Array(), ...others]: readonly Uint8Array[]): CollectedEvidence {
  if (first.length === REPORT_LENGTH && others.length > 0) {
    const objects = others.flatMap(vendorObjectsIn);
    const all = objects.filter((one) => !isRevocationList(one)).map((one) => readVendorCertificate(one, "certificate"));
    const leaf = all.find(({ isAuthority }) => !isAuthority);
    if (leaf === undefined) throw unknown("the certificate of the chip (VCEK or VLEK) is missing");
    const certificates = chainAbove(leaf, all);
    const lists = objects.filter(isRevocationList);
    return { kind: sevSnp().number, evidence: encodeSevSnp({ report: first, certificates, lists }) };
  }
  const [version, , , , type] = first;
  const isQuote = (version === 3 || version === 4) && (type === TEE.sgx || type === TEE.tdx);
  if (isQuote && others.length === 1) {
    const evidence = encodeDcap({ quote: first, collateral: parseCollateral(others[0] as Uint8Array) });
    return { kind: (type === TEE.tdx ? tdx() : sgx()).number, evidence };
  }
  // Only a token of PSA has its key in another file.
  if (first[0] === SIGN1_TAG && others.length === 1) {
    const [key = new Uint8Array()] = vendorObjectsIn(others[0] as Uint8Array);
    return { kind: PSA.number, evidence: encodePsa({ token: first, key }) };
  }
  if (others.length > 0 || isQuote || first.length === REPORT_LENGTH) {
    throw unknown("they do not belong together");
  }
  // A COSE_Sign1 is an array of four items, a file of this program one of two.
  const isDocument = first[0] === 0x84 || first[0] === SIGN1_TAG;
  if (isDocument) return { kind: nitro().number, evidence: first };
  if (first[0] !== 0x82) throw unknown("the file has none of the known formats");
  return decodeEvidenceFile(first);
}
