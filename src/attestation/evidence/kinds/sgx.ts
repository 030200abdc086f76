/** Quotes of Intel SGX enclaves. */
import { toBytes } from "../../../base/crypto/bytes.js";
import { INTEL_ROOTS, MAXIMUM_DCAP_LENGTH, verifyDcap } from "../dcap.js";
import { readEnclaveReport } from "../dcap-quote.js";
import { type Claims, type EvidenceKind, type VendorRoots, lengths, nonceOf } from "../evidence.js";

const DEBUG = 0x02;

/**
 * Returns the verifier of SGX quotes.
 * @param roots overrides Intel's root certificate, for tests
 */
export function sgx(roots: VendorRoots = INTEL_ROOTS): EvidenceKind {
  return {
    name: "sgx",
    number: 3,
    maximumLength: MAXIMUM_DCAP_LENGTH,
    measurements: new Map([...lengths(["enclave", "signer"], 32), ...lengths(["product"], 2)]),
    versions: ["enclave", "tcbEvaluation"],
    currentStatus: "UpToDate",
    identifying: { names: ["enclave", "signer"], otherwise: "any enclave" },
    verify(evidence, time): Claims {
      const { report, status, evaluation } = verifyDcap(evidence, { tee: "sgx", time, roots }, () => undefined);
      const { enclave, signer, productId, version, reportData, attributes } = readEnclaveReport(report);
      return {
        nonce: nonceOf(reportData),
        measurements: new Map([
          ["enclave", enclave],
          ["signer", signer],
          ["product", toBytes(productId, 2)],
        ]),
        versions: new Map([
          ["enclave", version],
          ["tcbEvaluation", evaluation],
        ]),
        status,
        isDebug: ((attributes[0] as number) & DEBUG) !== 0,
      };
    },
  };
}
