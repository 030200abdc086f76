/**
 * The format of Intel's quotes: "Intel SGX Data Center Attestation Primitives: ECDSA Quote Library API", appendix A, and
 * "Intel TDX DCAP Quoting Library API", appendix A. SGX and TDX share everything but the report that is signed.
 */
import { parsePem } from "../../base/encoding/pem.js";
import { ByteReader } from "./byte-reader.js";
import { EvidenceError } from "./errors.js";

export const TEE = { sgx: 0x00, tdx: 0x81 } as const;
export type Tee = keyof typeof TEE;

const ENCLAVE_REPORT = 384;
const REPORT_BYTES = { sgx: ENCLAVE_REPORT, tdx: 584 } as const;
/** Versions of the quote: SGX has 3, and both may have 4. */
const VERSIONS = { sgx: [3, 4], tdx: [4] } as const;
const ECDSA_P256 = 2;
const CERTIFIED_BY = { chain: 5, quotingEnclave: 6 } as const;

/** The report of an SGX enclave. */
export interface EnclaveReport {
  readonly miscSelect: Uint8Array;
  readonly attributes: Uint8Array;
  readonly enclave: Uint8Array;
  readonly signer: Uint8Array;
  readonly productId: number;
  readonly version: number;
  readonly reportData: Uint8Array;
}

export interface DcapQuote {
  /** Header and report: the data that the attestation key signs. */
  readonly signed: Uint8Array;
  readonly report: Uint8Array;
  readonly signature: Uint8Array;
  /** x | y of a key on P-256. */
  readonly attestationKey: Uint8Array;
  /** The report of Intel's quoting enclave, signed by the platform's key. */
  readonly quotingEnclave: Uint8Array;
  readonly quotingEnclaveSignature: Uint8Array;
  /** Data that the quoting enclave hashed together with the attestation key. */
  readonly authentication: Uint8Array;
  /** DER: the platform's certificate first. */
  readonly chain: readonly Uint8Array[];
}

export function readEnclaveReport(report: Uint8Array): EnclaveReport {
  const view = new DataView(report.buffer, report.byteOffset, report.length);
  return {
    miscSelect: report.subarray(16, 20),
    attributes: report.subarray(48, 64),
    enclave: report.subarray(64, 96),
    signer: report.subarray(128, 160),
    productId: view.getUint16(256, true),
    version: view.getUint16(258, true),
    reportData: report.subarray(320, 384),
  };
}

/** @throws Refusal `malformed`; EvidenceError `evidence-unsupported` */
export function parseDcapQuote(encoded: Uint8Array, tee: Tee): DcapQuote {
  const field = "evidence.quote";
  const reader = new ByteReader(encoded, field, "little-endian");
  const version = reader.u16("the version");
  const keyType = reader.u16("the type of the key");
  const type = reader.u32("the type of the machine");
  if (type !== TEE[tee]) throw reader.problem(`is not a quote of ${tee.toUpperCase()}`);
  if (!VERSIONS[tee].some((one) => one === version) || keyType !== ECDSA_P256) {
    const found = `has version ${version} and key type ${keyType}; supported are ${VERSIONS[tee].join(" and ")} with 2`;
    throw new EvidenceError("evidence-unsupported", field, found);
  }
  reader.bytes(40, "the header");
  const report = reader.bytes(REPORT_BYTES[tee], "the report");
  const signed = encoded.subarray(0, reader.position);
  const data = new ByteReader(reader.bytes(reader.u32("a length"), "the signature"), field, "little-endian");
  // Drivers return a buffer of fixed length, with zeros after the quote.
  if (encoded.subarray(reader.position).some((byte) => byte !== 0)) throw reader.problem("has data after its end");

  const signature = data.bytes(64, "the signature");
  const attestationKey = data.bytes(64, "the attestation key");
  const certification = version === 3 ? data : enter(data, CERTIFIED_BY.quotingEnclave, field);
  const quotingEnclave = certification.bytes(ENCLAVE_REPORT, "the report of the quoting enclave");
  const quotingEnclaveSignature = certification.bytes(64, "the signature of the quoting enclave");
  const authentication = certification.sized(1_024, "the authentication data");
  const certificates = enter(certification, CERTIFIED_BY.chain, field);
  certification.end();
  const text = new TextDecoder("latin1").decode(certificates.rest("the certificates"));
  const chain = parsePem(text).map(({ der }) => der);
  return {
    signed,
    report,
    signature,
    attestationKey,
    quotingEnclave,
    quotingEnclaveSignature,
    authentication,
    chain,
  };
}

/** Enters certification data of the given type. */
function enter(reader: ByteReader, expected: number, field: string): ByteReader {
  const type = reader.u16("the type of certification");
  if (type !== expected) {
    const found = `has certification data of type ${type} instead of ${expected}`;
    throw new EvidenceError("evidence-unsupported", field, found);
  }
  const content = reader.bytes(reader.u32("a length"), "the certification data");
  return new ByteReader(content, field, "little-endian");
}
