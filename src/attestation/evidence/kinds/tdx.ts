/** Quotes of Intel TDX virtual machines. */
import { INTEL_ROOTS, MAXIMUM_DCAP_LENGTH, verifyDcap } from "../dcap.js";
import { type Claims, type EvidenceKind, type VendorRoots, lengths, nonceOf } from "../evidence.js";
import { PARAVISOR_MEASUREMENTS, PARAVISOR_NEEDS, behindParavisor } from "../paravisor.js";

/** TD_ATTRIBUTES: the host chooses them. */
const ATTRIBUTES = { at: 120, length: 8 } as const;
/** MIGRATABLE, in the fourth byte: another machine, which quotes do not name, may export the memory. */
const MIGRATABLE = 0x20;
/** Positions of 48-byte measurements in the report. */
const MEASUREMENTS = {
  mrtd: 136,
  configId: 184,
  owner: 232,
  ownerConfig: 280,
  rtmr0: 328,
  rtmr1: 376,
  rtmr2: 424,
  rtmr3: 472,
  // Since TDX 1.5: the machines that serve this one, such as for migration.
  serviceTd: 600,
} as const;
/** Position of TEE_TCB_SVN_2, and the length of a report without it. */
const CURRENT_VERSIONS = 584;

/**
 * Returns the verifier of TDX quotes.
 * @param roots overrides Intel's root certificate, for tests
 */
export function tdx(roots: VendorRoots = INTEL_ROOTS): EvidenceKind {
  return {
    name: "tdx",
    number: 4,
    maximumLength: MAXIMUM_DCAP_LENGTH,
    measurements: new Map([
      ...lengths(Object.keys(MEASUREMENTS), 48),
      ...lengths(["attributes"], ATTRIBUTES.length),
      ...PARAVISOR_MEASUREMENTS,
    ]),
    versions: ["tcbEvaluation"],
    currentStatus: "UpToDate",
    identifying: { names: ["mrtd", "paravisor"], otherwise: "any image" },
    needs: PARAVISOR_NEEDS,
    verify(evidence, time): Claims {
      const { report, status, evaluation, paravisor } = verifyDcap(evidence, { tee: "tdx", time, roots }, (signed) => ({
        versions: [...signed.subarray(0, 16)],
        current:
          signed.length > CURRENT_VERSIONS ? [...signed.subarray(CURRENT_VERSIONS, CURRENT_VERSIONS + 16)] : undefined,
        signer: signed.subarray(64, 112),
        attributes: signed.subarray(112, 120),
      }));
      const measurements = Object.entries(MEASUREMENTS)
        .filter(([, at]) => at < report.length)
        .map(([name, at]) => [name, report.subarray(at, at + 48)] as const);
      const attributes = report.subarray(ATTRIBUTES.at, ATTRIBUTES.at + ATTRIBUTES.length);
      const claims: Claims = {
        nonce: nonceOf(report.subarray(520, 584)),
        measurements: new Map([...measurements, ["attributes", attributes]]),
        versions: new Map([["tcbEvaluation", evaluation]]),
        status,
        // Any flag in the first byte marks a machine under debug. A migratable machine counts too, as its memory can be
        // exported.
        isDebug: attributes[0] !== 0 || ((attributes[3] as number) & MIGRATABLE) !== 0,
      };
      return behindParavisor(claims, paravisor, time);
    },
  };
}
