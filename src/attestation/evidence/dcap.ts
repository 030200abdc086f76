/** Verifies quotes of Intel SGX and TDX, from the report to Intel's root. */
import { createHash } from "node:crypto";

import { MAXIMUM_EVIDENCE_LENGTH } from "../core/attestation-request.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, extendedTuple } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { concatBytes, equalBytes } from "../../base/crypto/bytes.js";
import {
  type Collateral,
  type PlatformStatus,
  type TdxModule,
  platformOf,
  platformStatus,
  readCollateral,
} from "./dcap-collateral.js";
import { type Tee, parseDcapQuote, readEnclaveReport } from "./dcap-quote.js";
import { EvidenceError } from "./errors.js";
import type { VendorRoots } from "./evidence.js";
import { isSignedBy, keyOfPoint } from "./keys.js";
import { type Paravisor, paravisorItems, readParavisor } from "./paravisor.js";
import { verifyChain } from "./vendor-certificate.js";
import { checkNotRevoked } from "./vendor-crl.js";
import { keyOfCertificate } from "./vendor-x509.js";

export const MAXIMUM_DCAP_LENGTH = MAXIMUM_EVIDENCE_LENGTH;

/** Intel SGX Root CA: https://certificates.trustedservices.intel.com/Intel_SGX_Provisioning_Certification_RootCA.cer */
export const INTEL_ROOTS: VendorRoots = new Map([
  ["44a0196b2b99f889b8e149e95b807a350e7424964399e885a7cbb8ccfab674d3", "Intel SGX Root CA"],
]);

export interface DcapEvidence {
  readonly quote: Uint8Array;
  readonly collateral: Collateral;
  /** Present only for TDX machines in Azure. */
  readonly paravisor?: Paravisor | undefined;
}

const readEvidence = extendedTuple(
  { quote: bytes(1, 16_384), collateral: readCollateral },
  { paravisor: readParavisor },
);

export function encodeDcap({ quote, collateral, paravisor }: DcapEvidence): Uint8Array {
  const { tcbInfo, tcbInfoSignature, enclaveIdentity, enclaveIdentitySignature, signers, rootCrl, platformCrl } =
    collateral;
  const identity = [enclaveIdentity, enclaveIdentitySignature] as const;
  return encodeCbor([
    quote,
    [tcbInfo, tcbInfoSignature, ...identity, signers, rootCrl, platformCrl],
    ...paravisorItems(paravisor),
  ]);
}

/** Decodes a CBOR-encoded `DcapEvidence`. @throws Refusal `malformed` */
export function decodeDcap(evidence: Uint8Array): DcapEvidence {
  const limits = { maximumLength: MAXIMUM_DCAP_LENGTH, maximumDepth: 3 };
  return readEvidence(decodeCbor(evidence, "evidence", limits), "evidence");
}

export interface VerifiedQuote extends PlatformStatus, Pick<DcapEvidence, "paravisor"> {
  readonly report: Uint8Array;
}

const RAW = { hash: "sha256", form: "raw" } as const;

/**
 * Returns the signed report, and Intel's status of the platform.
 * @param moduleOf reads the TDX module from the report
 * @throws Refusal `malformed` or `wrong-kind`; EvidenceError
 */
export function verifyDcap(
  evidence: Uint8Array,
  { tee, time, roots }: { readonly tee: Tee; readonly time: number; readonly roots: VendorRoots },
  moduleOf: (report: Uint8Array) => TdxModule | undefined,
): VerifiedQuote {
  const { quote: encoded, collateral, paravisor } = decodeDcap(evidence);
  const quote = parseDcapQuote(encoded, tee);
  const field = "evidence.quote";
  if (paravisor !== undefined && tee !== "tdx") throw malformed("evidence", "has a paravisor, which SGX has not");
  const platform = verifyChain(quote.chain, { roots, time, field: `${field}.certificates` });
  const signers = verifyChain(collateral.signers, { roots, time, field: "evidence.signers" });
  const [authority, root] = platform.authorities;
  if (
    authority === undefined ||
    root === undefined ||
    platform.authorities.length !== 2 ||
    signers.authorities.length !== 1 ||
    signers.leaf.isAuthority
  ) {
    throw new EvidenceError("evidence-untrusted", field, "does not have the chain of certificates that Intel issues");
  }
  checkNotRevoked(platform.leaf, authority, collateral.platformCrl, { time, field: "evidence.platformCrl" });
  for (const certificate of [authority, signers.leaf]) {
    checkNotRevoked(certificate, root, collateral.rootCrl, { time, field: "evidence.rootCrl" });
  }

  const platformKey = keyOfCertificate(platform.leaf, `${field}.certificates[0]`);
  if (!isSignedBy(platformKey, RAW, quote.quotingEnclave, quote.quotingEnclaveSignature)) {
    throw new EvidenceError("evidence-forged", field, "has a quoting enclave that is not signed by the platform's key");
  }
  const quotingEnclave = readEnclaveReport(quote.quotingEnclave);
  const bound = createHash("sha256").update(concatBytes(quote.attestationKey, quote.authentication)).digest();
  if (!equalBytes(quotingEnclave.reportData, concatBytes(bound, new Uint8Array(32)))) {
    throw new EvidenceError(
      "evidence-forged",
      field,
      "has an attestation key that its quoting enclave does not report",
    );
  }
  const attestationKey = keyOfPoint("P-256", quote.attestationKey, `${field}.attestationKey`);
  if (!isSignedBy(attestationKey, RAW, quote.signed, quote.signature)) {
    throw new EvidenceError("evidence-forged", field, "is not signed by its attestation key");
  }
  const platformState = platformStatus({
    tee,
    time,
    collateral,
    signer: signers.leaf,
    platform: platformOf(platform.leaf, `${field}.certificates[0]`),
    quotingEnclave,
    module: moduleOf(quote.report),
  });
  return { report: quote.report, paravisor, ...platformState };
}
