/**
 * Reports of AMD SEV-SNP. The key is certified for a chip and the versions of its firmware (VCEK), or for a cloud provider (VLEK):
 * "Versioned Chip Endorsement Key Certificate and KDS Interface Specification" (57230).
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { MAXIMUM_EVIDENCE_LENGTH } from "../../core/attestation-request.js";
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { DER, DerReader, derOid } from "../../../base/encoding/der.js";
import { bytes, extendedTuple, list, tuple } from "../../../base/encoding/reader.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { EvidenceError } from "../errors.js";
import { type Claims, type EvidenceKind, type VendorRoots, lengths, nonceOf } from "../evidence.js";
import {
  PARAVISOR_MEASUREMENTS,
  PARAVISOR_NEEDS,
  type Paravisor,
  behindParavisor,
  paravisorItems,
  readParavisor,
} from "../paravisor.js";
import { REPORT_LENGTH, type SnpReport, TCB_LAYOUTS, parseSnpReport } from "../snp-report.js";
import { MAXIMUM_CHAIN, verifyChain } from "../vendor-certificate.js";
import { checkAgainst, issuerCount } from "../vendor-crl.js";
import { type VendorCertificate, keyOfCertificate } from "../vendor-x509.js";
import { REVOCATION_LISTS } from "../versions.js";

/** The ARK of each generation of processors, as published at https://kdsintf.amd.com/vcek/v1/GENERATION/cert_chain. */
const AMD_ROOTS: VendorRoots = new Map([
  ["69d063b45344d26a2e94e1f4210de49ef555308287d4c174445c95639a540bcd", "Milan"],
  ["4c6598d19c18719c5dfd4a7d335f674e5bfe1d8f800cea2cf270c10d103db2f1", "Genoa"],
  ["1f084161a44bb6d93778a904877d4819cafa5d05ef4193b2ded9dd9c73dd3f6a", "Turin"],
]);

const amd = (suffix: string): string => bytesToHex(derOid(`1.3.6.1.4.1.3704.1.${suffix}`));
const CHIP_ID = amd("4");
/** Valid lengths of a chip identifier: 8 bytes since Turin, 64 before. */
const CHIP_LENGTHS = [8, 64];
/** The extension of the certificate with each component of the TCB version. */
const COMPONENTS = new Map([
  ["fmc", amd("3.9")],
  ["bootloader", amd("3.1")],
  ["tee", amd("3.2")],
  ["snp", amd("3.3")],
  ["microcode", amd("3.8")],
]);
const FIELD = "evidence.report";

export interface SevSnpEvidence {
  readonly report: Uint8Array;
  /** DER: VCEK or VLEK, its issuer, and the root. */
  readonly certificates: readonly Uint8Array[];
  /** Revocation lists of AMD, DER. */
  readonly lists?: readonly Uint8Array[] | undefined;
  readonly paravisor?: Paravisor | undefined;
}

const SIGNED = { report: bytes(REPORT_LENGTH), certificates: list(bytes(1, 4_096), 1, MAXIMUM_CHAIN) };
const readList = bytes(1, 8_192);
const readDirect = extendedTuple(SIGNED, { lists: list(readList, 1, MAXIMUM_CHAIN) });
const readOfAzure = tuple({ ...SIGNED, lists: list(readList, 0, MAXIMUM_CHAIN), paravisor: readParavisor });

export function encodeSevSnp({ report, certificates, lists = [], paravisor }: SevSnpEvidence): Uint8Array {
  const isShort = lists.length === 0 && paravisor === undefined;
  return encodeCbor([report, certificates, ...(isShort ? [] : [lists]), ...paravisorItems(paravisor)]);
}

/** Decodes a CBOR-encoded `SevSnpEvidence`. @throws Refusal `malformed` */
export function decodeSevSnp(evidence: Uint8Array): SevSnpEvidence {
  const value = decodeCbor(evidence, "evidence", { maximumLength: MAXIMUM_EVIDENCE_LENGTH, maximumDepth: 2 });
  return (Array.isArray(value) && value.length > 3 ? readOfAzure : readDirect)(value, "evidence");
}

/** Reads the value of an INTEGER extension. */
function numberIn({ extensions }: VendorCertificate, identifier = ""): number | undefined {
  const value = extensions.get(identifier);
  return value === undefined ? undefined : new DerReader(value, "evidence.certificates[0]").integer(1)[0];
}

/** Reads the identifier of the chip, which AMD stores with or without the header of an OCTET STRING. */
function chipIn({ extensions }: VendorCertificate): Uint8Array | undefined {
  const value = extensions.get(CHIP_ID) ?? new Uint8Array();
  const hasHeader = value[0] === DER.octetString && CHIP_LENGTHS.includes(value.length - 2);
  const chip = hasHeader ? value.subarray(2) : value;
  return CHIP_LENGTHS.includes(chip.length) ? chip : undefined;
}

/** Compares the reported versions and chip with those for which AMD certified the key. */
function expectCertifiedFor(leaf: VendorCertificate, report: SnpReport, generation: string): void {
  for (const [name, version] of report.versions(generation)) {
    if (numberIn(leaf, COMPONENTS.get(name)) === version) continue;
    throw new EvidenceError("evidence-forged", FIELD, `has a version of ${name} that differs from the certificate`);
  }
  if (report.signer === "VLEK") return;
  const chip = chipIn(leaf);
  // The signature identifies the chip even if the host masks the identifier in the report.
  if (chip !== undefined && equalBytes(chip, report.chip?.subarray(0, chip.length) ?? chip)) return;
  throw new EvidenceError("evidence-forged", FIELD, "is from a different chip than the certificate");
}

/**
 * Returns the verifier of SEV-SNP reports.
 * @param roots overrides AMD's root certificates, for tests
 */
export function sevSnp(roots: VendorRoots = AMD_ROOTS): EvidenceKind {
  const ofGenerations = Object.entries(TCB_LAYOUTS).flatMap(([generation, layout]) =>
    Object.keys(layout).map((name) => `${generation.toLowerCase()}.${name}`),
  );
  return {
    name: "sev-snp",
    number: 2,
    maximumLength: MAXIMUM_EVIDENCE_LENGTH,
    measurements: new Map([
      ...lengths(["launch", "idKey"], 48),
      ...lengths(["hostData"], 32),
      ...lengths(["guestPolicy"], 8),
      ...lengths(["vmpl"], 1),
      ...lengths(["paravisorKey"], 48),
      ...PARAVISOR_MEASUREMENTS,
    ]),
    versions: [...COMPONENTS.keys(), REVOCATION_LISTS, ...ofGenerations],
    currentStatus: undefined,
    identifying: { names: ["launch", "idKey", "paravisor", "paravisorKey"], otherwise: "any image" },
    needs: PARAVISOR_NEEDS,
    verify(evidence, time): Claims {
      const { report: encoded, certificates, lists = [], paravisor } = decodeSevSnp(evidence);
      const report = parseSnpReport(encoded);
      const chain = verifyChain(certificates, { roots, time, field: "evidence.certificates" });
      for (const [at, list] of lists.entries()) checkAgainst(list, chain, { time, field: `evidence.lists[${at}]` });
      const { leaf, root } = chain;
      if (!report.isSignedBy(keyOfCertificate(leaf, "evidence.certificates[0]"))) {
        throw new EvidenceError("evidence-forged", FIELD, `is not signed by the ${report.signer} in its certificate`);
      }
      expectCertifiedFor(leaf, report, root);
      // The guest could request a report over forged claims, but not at VMPL 0, where the paravisor runs.
      if (paravisor !== undefined && report.vmpl !== 0) {
        throw new EvidenceError("evidence-forged", FIELD, `is from VMPL ${report.vmpl}, not from the paravisor`);
      }
      const versions = report.versions(root);
      if (lists.length > 0) versions.set(REVOCATION_LISTS, issuerCount(lists));
      const claims: Claims = {
        nonce: nonceOf(report.reportData),
        measurements: report.measurements,
        versions,
        generation: root.toLowerCase(),
        status: undefined,
        isDebug: report.isDebug,
      };
      return behindParavisor(claims, paravisor, time);
    },
  };
}
