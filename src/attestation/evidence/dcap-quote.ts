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
/** Lengths of reports by their type in version 5: of SGX; of TDX 1.0, 1.5, and 1.5 with the history of migrations. */
const REPORTS: Readonly<Record<Tee, ReadonlyMap<number, number>>> = {
  sgx: new Map([[1, ENCLAVE_REPORT]]),
  tdx: new Map([
    [2, 584],
    [3, 648],
    [4, 885],
  ]),
};
/** The report type of quotes before version 5, which do not state one. */
const FIRST_TYPE = { sgx: 1, tdx: 2 } as const;
/** Versions of the quote. */
const VERSIONS = { sgx: [3, 4, 5], tdx: [4, 5] } as const;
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
  readonly version: number;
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

/** Returns `sgx` or `tdx` if a file begins with a plausible quote header, and otherwise undefined. */
export function teeOfQuote(file: Uint8Array): Tee | undefined {
  const [version = 0, high, keyType = 0, ...rest] = file.subarray(0, 8);
  const isHeader = version >= 3 && version < 16 && high === 0 && keyType >= ECDSA_P256 && rest[0] === 0;
  if (!isHeader || file.length < ENCLAVE_REPORT || rest[2] !== 0 || rest[3] !== 0) return undefined;
  return (["sgx", "tdx"] as const).find((tee) => TEE[tee] === rest[1]);
}

const field = "evidence.quote";

function readReport(reader: ByteReader, tee: Tee, version: number): Uint8Array {
  const type = version < 5 ? FIRST_TYPE[tee] : reader.u16("the type of the report");
  const length = REPORTS[tee].get(type);
  if (length === undefined) {
    throw new EvidenceError("evidence-unsupported", field, `has a report of type ${type} from ${tee.toUpperCase()}`);
  }
  const stated = version < 5 ? length : reader.u32("the length of the report");
  if (stated !== length) throw reader.problem(`has a report of ${stated} bytes instead of ${length}`);
  return reader.bytes(length, "the report");
}

type Frame = Pick<DcapQuote, "version" | "report" | "signed"> & { readonly data: ByteReader; readonly length: number };

function readFrame(encoded: Uint8Array, tee: Tee): Frame {
  const reader = new ByteReader(encoded, field, "little-endian");
  const version = reader.u16("the version");
  const keyType = reader.u16("the type of the key");
  const type = reader.u32("the type of the machine");
  if (type !== TEE[tee]) throw reader.problem(`is not a quote of ${tee.toUpperCase()}`);
  if (!VERSIONS[tee].some((one) => one === version) || keyType !== ECDSA_P256) {
    const found = `has version ${version} and key type ${keyType}; supported are ${VERSIONS[tee].join(", ")} with 2`;
    throw new EvidenceError("evidence-unsupported", field, found);
  }
  reader.bytes(40, "the header");
  const report = readReport(reader, tee, version);
  const signed = encoded.subarray(0, reader.position);
  const data = new ByteReader(reader.bytes(reader.u32("a length"), "the signature"), field, "little-endian");
  return { version, report, signed, data, length: reader.position };
}

/** Removes what follows a quote in a tool's buffer; it is not signed. @throws as `parseDcapQuote` */
export function withoutExtraBytes(file: Uint8Array, tee: Tee): Uint8Array {
  return file.subarray(0, readFrame(file, tee).length);
}

/** Parses an Intel DCAP quote. @throws Refusal `malformed`; EvidenceError `evidence-unsupported` */
export function parseDcapQuote(encoded: Uint8Array, tee: Tee): DcapQuote {
  const { version, report, signed, data, length } = readFrame(encoded, tee);
  // Drivers return a buffer of fixed length, with zeros after the quote.
  if (encoded.subarray(length).some((byte) => byte !== 0)) throw data.problem("has data after its end");

  const signature = data.bytes(64, "the signature");
  const attestationKey = data.bytes(64, "the attestation key");
  const certification = version === 3 ? data : enter(data, CERTIFIED_BY.quotingEnclave);
  const quotingEnclave = certification.bytes(ENCLAVE_REPORT, "the report of the quoting enclave");
  const quotingEnclaveSignature = certification.bytes(64, "the signature of the quoting enclave");
  const authentication = certification.sized(1_024, "the authentication data");
  const certificates = enter(certification, CERTIFIED_BY.chain);
  certification.end();
  const text = new TextDecoder("latin1").decode(certificates.rest("the certificates"));
  const chain = parsePem(text).map(({ der }) => der);
  return {
    version,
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

/** Checks the type of the quote's next certification data, and returns a reader for its content. */
function enter(reader: ByteReader, expected: number): ByteReader {
  const type = reader.u16("the type of certification");
  if (type !== expected) {
    const found = `has certification data of type ${type} instead of ${expected}`;
    throw new EvidenceError("evidence-unsupported", field, found);
  }
  const content = reader.bytes(reader.u32("a length"), "the certification data");
  return new ByteReader(content, field, "little-endian");
}
