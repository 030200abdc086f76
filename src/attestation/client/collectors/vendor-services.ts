/**
 * Requests for the certificates and collateral of a report: to AMD's Key Distribution Service (specification 57230), and to version
 * 4 of Intel's Provisioning Certification Service, or to caches with their interfaces.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { platformOf } from "../../evidence/dcap-collateral.js";
import { type Tee, parseDcapQuote, teeOfQuote, withoutExtraBytes } from "../../evidence/dcap-quote.js";
import { isHclReport, parseHclReport } from "../../evidence/paravisor.js";
import { REPORT_LENGTH, isSnpReport, parseSnpReport } from "../../evidence/snp-report.js";
import { objectsIn } from "../../evidence/vendor-objects.js";
import { readVendorCertificate } from "../../evidence/vendor-x509.js";

/** Alternative URL paths for one object. Each service supports one of them. */
export type Wanted = readonly string[];

/** The parameter for each component of a TCB version. */
const PARAMETERS: Readonly<Record<string, string>> = {
  fmc: "fmcSPL",
  bootloader: "blSPL",
  tee: "teeSPL",
  snp: "snpSPL",
  microcode: "ucodeSPL",
};
/** Position of CPUID_FAM_ID and CPUID_MOD_ID, which reports have since version 3. */
const CPUID = 0x188;
const TURIN_CHIP_BYTES = 8;

/** Returns the AMD processor generations that a report may come from. Siena and Bergamo use Genoa's keys. */
function generationsOf(report: Uint8Array): readonly string[] {
  const [family, model = 0] = report.subarray(CPUID);
  if (family === 0x19) return [model < 0x10 ? "Milan" : "Genoa"];
  return family === 0x1a ? ["Turin"] : ["Milan", "Genoa", "Turin"];
}

function ofAmd(report: Uint8Array, files: readonly Uint8Array[]): readonly (readonly Wanted[])[] {
  const { signer, chip, versions } = parseSnpReport(report);
  // Do not request the signing key's certificate if the files have one, or if AMD cannot supply it: AMD gives a VLEK
  // only to the cloud provider, and cannot look up a VCEK if the host masks the chip id.
  const hasKey =
    signer === "VLEK" || chip === undefined || objectsIn(files).certificates.some((one) => !one.isAuthority);
  return generationsOf(report).map((generation) => {
    const base = `${signer.toLowerCase()}/v1/${generation}`;
    const above = [[`${base}/cert_chain`], [`${base}/crl`]];
    if (hasKey) return above;
    const query = [...versions(generation)].map(([name, value]) => `${PARAMETERS[name]}=${value}`).join("&");
    const identifier = bytesToHex(generation === "Turin" ? chip.subarray(0, TURIN_CHIP_BYTES) : chip);
    return [[`${base}/${identifier}?${query}`], ...above];
  });
}

function ofIntel(quote: Uint8Array, tee: Tee): readonly Wanted[] {
  const [encoded = new Uint8Array()] = parseDcapQuote(withoutExtraBytes(quote, tee), tee).chain;
  const platform = readVendorCertificate(encoded, "quote.certificates[0]");
  const fmspc = bytesToHex(platformOf(platform, "quote.certificates[0]").fmspc).toUpperCase();
  const authority = platform.x509.issuer.includes("PCK Processor CA") ? "processor" : "platform";
  return [
    [`${tee}/certification/v4/tcb?fmspc=${fmspc}`],
    [`${tee}/certification/v4/qe/identity`],
    [`sgx/certification/v4/pckcrl?ca=${authority}&encoding=der`],
    // Caching services use the first path. Intel serves the second path, on its certificate host.
    ["sgx/certification/v4/rootcacrl", "IntelSGXRootCA.der"],
  ];
}

/**
 * Returns the collateral to request for the report among `files`, as alternative sets to try in turn. The result is
 * empty if the evidence needs no collateral.
 * @throws Refusal `malformed`; EvidenceError
 */
export function wantedFor(files: readonly Uint8Array[]): readonly (readonly Wanted[])[] {
  for (const file of files) {
    const tee = teeOfQuote(file);
    if (tee !== undefined) return [ofIntel(file, tee)];
    const wrapped = isHclReport(file) ? parseHclReport(file) : undefined;
    if (wrapped?.hardware === "sev-snp") return ofAmd(wrapped.report, files);
    if (isSnpReport(file)) return ofAmd(file.subarray(0, REPORT_LENGTH), [...files, file.subarray(REPORT_LENGTH)]);
  }
  return [];
}
