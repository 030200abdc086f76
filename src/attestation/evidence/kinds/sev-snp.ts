/**
 * AMD SEV-SNP attestation reports: "SEV Secure Nested Paging Firmware ABI Specification" (56860), table "ATTESTATION_REPORT".
 * The key is certified for a chip and the versions of its firmware (VCEK), or for a cloud provider (VLEK): "Versioned Chip
 * Endorsement Key Certificate and KDS Interface Specification" (57230).
 */
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { DER, DerReader, derOid } from "../../../base/encoding/der.js";
import { bytes, extendedTuple, list } from "../../../base/encoding/reader.js";
import { malformed } from "../../../base/encoding/refusal.js";
import { concatBytes, equalBytes } from "../../../base/crypto/bytes.js";
import { EvidenceError } from "../errors.js";
import { type Claims, type EvidenceKind, type VendorRoots, lengths, nonceOf } from "../evidence.js";
import { isSignedBy } from "../keys.js";
import { MAXIMUM_CHAIN, verifyChain } from "../vendor-certificate.js";
import { checkAgainst } from "../vendor-crl.js";
import { type VendorCertificate, keyOfCertificate } from "../vendor-x509.js";
import { bytesToHex } from "@noble/hashes/utils.js";

export const REPORT_LENGTH = 1_184;
const SIGNED_LENGTH = 0x2a0;
/** r and s have 72 bytes each, little-endian, of which P-384 uses 48. */
const SCALAR = { stored: 72, used: 48 } as const;
const MAXIMUM_LENGTH = 24_576;

/** The ARK of each generation of processors, as published at https://kdsintf.amd.com/vcek/v1/GENERATION/cert_chain. */
const AMD_ROOTS: VendorRoots = new Map([
  ["69d063b45344d26a2e94e1f4210de49ef555308287d4c174445c95639a540bcd", "Milan"],
  ["4c6598d19c18719c5dfd4a7d335f674e5bfe1d8f800cea2cf270c10d103db2f1", "Genoa"],
  ["1f084161a44bb6d93778a904877d4819cafa5d05ef4193b2ded9dd9c73dd3f6a", "Turin"],
]);

/** Flags of the guest policy, which the host chooses: MIGRATE_MA lets an agent export the memory, DEBUG lets the host read it. */
const READABLE = (1 << 18) | (1 << 19);
const ECDSA_P384 = 1;
const SIGNING_KEYS = ["VCEK", "VLEK"] as const;
const AMD = "1.3.6.1.4.1.3704.1";
const CHIP_ID = bytesToHex(derOid(`${AMD}.4`));

/** Position of each component in the 8 bytes of a TCB version, and the extension of the certificate with its value. */
type TcbLayout = Readonly<Record<string, { readonly byte: number; readonly extension: string }>>;
const component = (byte: number, number: number): { byte: number; extension: string } => ({
  byte,
  extension: bytesToHex(derOid(`${AMD}.3.${number}`)),
});
const BEFORE_TURIN: TcbLayout = {
  bootloader: component(0, 1),
  tee: component(1, 2),
  snp: component(6, 3),
  microcode: component(7, 8),
};
const SINCE_TURIN: TcbLayout = {
  fmc: component(0, 9),
  bootloader: component(1, 1),
  tee: component(2, 2),
  snp: component(3, 3),
  microcode: component(7, 8),
};

export interface SevSnpEvidence {
  readonly report: Uint8Array;
  /** DER: VCEK or VLEK, its issuer, and the root. */
  readonly certificates: readonly Uint8Array[];
  /** Revocation lists of AMD, DER. */
  readonly lists?: readonly Uint8Array[] | undefined;
}

const readEvidence = extendedTuple(
  { report: bytes(REPORT_LENGTH), certificates: list(bytes(1, 4_096), 1, MAXIMUM_CHAIN) },
  { lists: list(bytes(1, 8_192), 1, MAXIMUM_CHAIN) },
);

export function encodeSevSnp({ report, certificates, lists = [] }: SevSnpEvidence): Uint8Array {
  return encodeCbor([report, certificates, ...(lists.length === 0 ? [] : [lists])]);
}

/** @throws Refusal `malformed` */
export function decodeSevSnp(evidence: Uint8Array): SevSnpEvidence {
  const limits = { maximumLength: MAXIMUM_LENGTH, maximumDepth: 2 };
  return readEvidence(decodeCbor(evidence, "evidence", limits), "evidence");
}

/** Returns the signature as r | s, big-endian. @throws Refusal `malformed` if its padding is not zero */
function signatureIn(report: Uint8Array): Uint8Array {
  const stored = report.subarray(SIGNED_LENGTH);
  const isPadding = (at: number): boolean => at >= 2 * SCALAR.stored || at % SCALAR.stored >= SCALAR.used;
  if (stored.some((byte, at) => byte !== 0 && isPadding(at))) {
    throw malformed("evidence.report", "has data after its signature");
  }
  const scalar = (at: number): Uint8Array => stored.slice(at, at + SCALAR.used).toReversed();
  return concatBytes(scalar(0), scalar(SCALAR.stored));
}

/** Reads the value of an INTEGER extension. */
function numberIn({ extensions }: VendorCertificate, identifier: string): number | undefined {
  const value = extensions.get(identifier);
  return value === undefined ? undefined : new DerReader(value, "evidence.certificates[0]").integer(1)[0];
}

/** Reads the identifier of the chip, which AMD stores with or without the header of an OCTET STRING. */
function chipIn({ extensions }: VendorCertificate): Uint8Array | undefined {
  const value = extensions.get(CHIP_ID);
  const hasHeader = value !== undefined && value[0] === DER.octetString && value[1] === value.length - 2;
  return hasHeader ? value.subarray(2) : value;
}

/** Compares the reported versions and chip with those for which AMD certified the key. */
function expectCertifiedFor(leaf: VendorCertificate, versions: ReadonlyMap<string, number>, tcb: TcbLayout): void {
  for (const [name, { extension }] of Object.entries(tcb)) {
    if (numberIn(leaf, extension) === versions.get(name)) continue;
    throw new EvidenceError(
      "evidence-forged",
      "evidence.report",
      `has a version of ${name} that differs from the certificate`,
    );
  }
}

/** Number of AMD's revocation lists in the evidence. A policy that demands one refuses machines that leave it out. */
const REVOCATION_LISTS = "revocationLists";

/** @param roots other than AMD's only in tests */
export function sevSnp(roots: VendorRoots = AMD_ROOTS): EvidenceKind {
  return {
    name: "sev-snp",
    number: 2,
    maximumLength: MAXIMUM_LENGTH,
    measurements: new Map([
      ...lengths(["launch", "idKey"], 48),
      ...lengths(["hostData"], 32),
      ...lengths(["guestPolicy"], 8),
      ...lengths(["vmpl"], 1),
    ]),
    versions: [...Object.keys(SINCE_TURIN), REVOCATION_LISTS],
    currentStatus: undefined,
    identifying: { names: ["launch", "idKey"], otherwise: "any image" },
    verify(evidence, time): Claims {
      const { report, certificates, lists = [] } = decodeSevSnp(evidence);
      const field = "evidence.report";
      const view = new DataView(report.buffer, report.byteOffset, report.length);
      const version = view.getUint32(0, true);
      if (version < 2 || version > 5) {
        throw new EvidenceError("evidence-unsupported", field, `has version ${version} instead of 2 to 5`);
      }
      if (view.getUint32(0x34, true) !== ECDSA_P384) throw malformed(field, "is not signed with ECDSA on P-384");
      const signer = SIGNING_KEYS[(view.getUint32(0x48, true) >> 2) & 7];
      if (signer === undefined) throw new EvidenceError("evidence-forged", field, "is not signed by the firmware");

      const chain = verifyChain(certificates, { roots, time, field: "evidence.certificates" });
      for (const [at, list] of lists.entries()) checkAgainst(list, chain, { time, field: `evidence.lists[${at}]` });
      const { leaf, root } = chain;
      const key = keyOfCertificate(leaf, "evidence.certificates[0]");
      if (!isSignedBy(key, { hash: "sha384", form: "raw" }, report.subarray(0, SIGNED_LENGTH), signatureIn(report))) {
        throw new EvidenceError("evidence-forged", field, `is not signed by the ${signer} in its certificate`);
      }
      const tcb = root === "Turin" ? SINCE_TURIN : BEFORE_TURIN;
      const versions = new Map(Object.entries(tcb).map(([name, { byte }]) => [name, report[0x180 + byte] as number]));
      expectCertifiedFor(leaf, versions, tcb);
      if (lists.length > 0) versions.set(REVOCATION_LISTS, lists.length);
      const chip = chipIn(leaf);
      if (signer === "VCEK" && (chip === undefined || !equalBytes(chip, report.subarray(0x1a0, 0x1a0 + chip.length)))) {
        throw new EvidenceError("evidence-forged", field, "is from a different chip than the certificate");
      }
      return {
        nonce: nonceOf(report.subarray(0x50, 0x90)),
        measurements: new Map([
          ["launch", report.subarray(0x90, 0xc0)],
          ["hostData", report.subarray(0xc0, 0xe0)],
          ["idKey", report.subarray(0xe0, 0x110)],
          ["guestPolicy", report.slice(0x08, 0x10).toReversed()],
          // Software at a level above 0 is not in the launch measurement if level 0 loads it later.
          ["vmpl", report.subarray(0x30, 0x31)],
        ]),
        versions,
        status: undefined,
        isDebug: (view.getUint32(0x08, true) & READABLE) !== 0,
      };
    },
  };
}
