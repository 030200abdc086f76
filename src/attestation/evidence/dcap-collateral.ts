/**
 * Intel's collateral for quotes: which versions of a platform and of the quoting enclave are current. The formats and the
 * comparison are documented at https://api.portal.trustedservices.intel.com/content/documentation.html ("Get TCB Info",
 * "Get Quoting Enclave Identity").
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { DER, DerReader, derOid, readSequence } from "../../base/encoding/der.js";
import { readHex } from "../../base/encoding/hex.js";
import { bytes, list, tuple } from "../../base/encoding/reader.js";
import * as v from "../../base/encoding/schema.js";
import { secondsOf } from "../../base/statements/text.js";
import type { EnclaveReport, Tee } from "./dcap-quote.js";
import { EvidenceError } from "./errors.js";
import { isValidAt } from "./evidence.js";
import { isSignedBy } from "./keys.js";
import { MAXIMUM_CHAIN } from "./vendor-certificate.js";
import { MAXIMUM_VENDOR_CRL } from "./vendor-crl.js";
import { readVendorJson } from "./vendor-json.js";
import { type VendorCertificate, keyOfCertificate } from "./vendor-x509.js";

const MAXIMUM_JSON = 65_536;

export interface Collateral {
  /** JSON, as signed by Intel. */
  readonly tcbInfo: Uint8Array;
  readonly tcbInfoSignature: Uint8Array;
  /** Identity of the quoting enclave: JSON, as signed by Intel. */
  readonly enclaveIdentity: Uint8Array;
  readonly enclaveIdentitySignature: Uint8Array;
  /** The certificate that signs `tcbInfo` and `enclaveIdentity`, and Intel's root, in DER. */
  readonly signers: readonly Uint8Array[];
  /** Revocation lists of the root and of the authority that certifies platforms, DER. */
  readonly rootCrl: Uint8Array;
  readonly platformCrl: Uint8Array;
}

export const readCollateral = tuple<Collateral>({
  tcbInfo: bytes(2, MAXIMUM_JSON),
  tcbInfoSignature: bytes(64),
  enclaveIdentity: bytes(2, MAXIMUM_JSON),
  enclaveIdentitySignature: bytes(64),
  signers: list(bytes(1, 4_096), 1, MAXIMUM_CHAIN),
  rootCrl: bytes(1, MAXIMUM_VENDOR_CRL),
  platformCrl: bytes(1, MAXIMUM_VENDOR_CRL),
});

/** Versions of a platform, for which Intel certified its key. */
export interface Platform {
  /** Family, model and stepping. */
  readonly fmspc: Uint8Array;
  readonly pceId: Uint8Array;
  readonly components: readonly number[];
  readonly pceVersion: number;
}

const SGX_EXTENSION = "1.2.840.113741.1.13.1";
const oid = (suffix: string): string => bytesToHex(derOid(`${SGX_EXTENSION}${suffix}`));

/** Reads a SEQUENCE of pairs of identifier and value. */
function pairsIn(encoded: Uint8Array, field: string): ReadonlyMap<string, Uint8Array> {
  const items = readSequence(encoded, field, "sgx");
  const pairs = new Map<string, Uint8Array>();
  while (!items.done) {
    const item = items.enter(DER.sequence, "item");
    pairs.set(bytesToHex(item.whole(DER.oid)), item.any());
    item.end();
  }
  return pairs;
}

/**
 * Reads the platform's identity and security versions from the SGX extension of its PCK certificate.
 * @throws Refusal `malformed`; EvidenceError `evidence-untrusted` for a certificate that is not of a platform
 */
export function platformOf({ extensions }: VendorCertificate, field: string): Platform {
  const extension = extensions.get(oid(""));
  if (extension === undefined)
    throw new EvidenceError("evidence-untrusted", field, "is not the certificate of a platform");
  const values = pairsIn(extension, field);
  const versions = pairsIn(values.get(oid(".2")) ?? new Uint8Array(), field);
  const number = (suffix: number): number => {
    const [high = 0, low = 0] = new DerReader(versions.get(oid(`.2.${suffix}`)) ?? new Uint8Array(), field).integer(2);
    return 256 * high + low;
  };
  const octets = (suffix: string): Uint8Array =>
    new DerReader(values.get(oid(suffix)) ?? new Uint8Array(), field).content(DER.octetString);
  return {
    fmspc: octets(".4"),
    pceId: octets(".3"),
    components: Array.from({ length: 16 }, (_, position) => number(position + 1)),
    pceVersion: number(17),
  };
}

/** Statuses that a verified quote may have. */
export const TCB_STATUSES = [
  "UpToDate",
  "SWHardeningNeeded",
  "ConfigurationNeeded",
  "ConfigurationAndSWHardeningNeeded",
  "OutOfDate",
  "OutOfDateConfigurationNeeded",
  "TDRelaunchAdvised",
  "TDRelaunchAdvisedConfigurationNeeded",
] as const;
export type TcbStatus = (typeof TCB_STATUSES)[number] | "Revoked";

/** Intel may add statuses, so an unknown status is refused only if it applies to the platform. */
const STATUS = v.custom<TcbStatus>((status) => typeof status === "string", "a string");
const COMMON = {
  id: v.string(),
  version: v.number(),
  tcbEvaluationDataNumber: v.number(),
  issueDate: v.string(),
  nextUpdate: v.string(),
};
const MODULE = { mrsigner: v.string(), attributes: v.string(), attributesMask: v.string() };
const COMPONENTS = v.optional(v.array(v.object({ svn: v.number() })));
type Components = v.InferOutput<typeof COMPONENTS>;
const VERSION_LEVELS = v.array(v.object({ tcb: v.object({ isvsvn: v.number() }), tcbStatus: STATUS }));

/** The fields of the signed JSON that are in use. */
const TCB_INFO = v.object({
  ...COMMON,
  fmspc: v.string(),
  pceId: v.string(),
  tcbType: v.optional(v.unknown()),
  tdxModule: v.optional(v.object(MODULE)),
  tdxModuleIdentities: v.optional(v.array(v.object({ ...MODULE, id: v.string(), tcbLevels: VERSION_LEVELS }))),
  tcbLevels: v.array(
    v.object({
      tcb: v.object({ sgxtcbcomponents: COMPONENTS, tdxtcbcomponents: COMPONENTS, pcesvn: v.number() }),
      tcbStatus: STATUS,
    }),
  ),
});
type TcbInfo = v.InferOutput<typeof TCB_INFO>;

const ENCLAVE_IDENTITY = v.object({
  ...COMMON,
  ...MODULE,
  miscselect: v.string(),
  miscselectMask: v.string(),
  isvprodid: v.optional(v.unknown()),
  tcbLevels: VERSION_LEVELS,
});

interface Signed {
  readonly json: Uint8Array;
  readonly signature: Uint8Array;
  readonly signer: VendorCertificate;
}

/** Verifies and parses signed JSON that is valid at `time`. @throws EvidenceError; Refusal `malformed` */
function readSigned<T extends { issueDate: string; nextUpdate: string }>(
  { json, signature, signer }: Signed,
  schema: v.Schema<T>,
  time: number,
  field: string,
): T {
  if (!isSignedBy(keyOfCertificate(signer, field), { hash: "sha256", form: "raw" }, json, signature)) {
    throw new EvidenceError("evidence-forged", field, "is not signed by Intel");
  }
  const content = readVendorJson(schema, json, field);
  const [from, until] = [secondsOf(content.issueDate), secondsOf(content.nextUpdate)];
  if (from === undefined || until === undefined || !isValidAt(time, from, until)) {
    const period = `is valid from ${content.issueDate} to ${content.nextUpdate}`;
    throw new EvidenceError("evidence-expired", field, period);
  }
  return content;
}

const isWrittenAs = (bytes: Uint8Array, hex: string): boolean => bytesToHex(bytes) === hex.toLowerCase();

/** Returns whether `value` AND `mask` equals `expected`. Both strings are hex, in upper or lower case. */
function isMasked(value: Uint8Array, mask: string, expected: string): boolean {
  const bits = readHex(mask, value.length);
  return (
    bits !== undefined &&
    isWrittenAs(
      value.map((byte, at) => byte & (bits[at] as number)),
      expected,
    )
  );
}

/** Whether every version is at least the required one; false if one is missing on either side. */
function reaches(versions: readonly number[], required: Components | undefined, from = 0): boolean {
  return required?.length === 16 && required.every(({ svn }, at) => at < from || (versions[at] as number) >= svn);
}

/** Combines the platform's status with a component's status, which can only downgrade it. */
function worse(platform: TcbStatus, part: TcbStatus): TcbStatus {
  if (part === "UpToDate" || platform === "Revoked") return platform;
  if (part === "Revoked") return part;
  return platform.includes("Configuration") ? "OutOfDateConfigurationNeeded" : "OutOfDate";
}

/** The values that the TDX module reports about itself and its platform. */
export interface TdxModule {
  /** TEE_TCB_SVN: version and major version of the module, then components of the platform. */
  readonly versions: readonly number[];
  /** TEE_TCB_SVN_2 of TDX 1.5: the current versions. `versions` contains the versions at the machine's launch. */
  readonly current?: readonly number[] | undefined;
  readonly signer: Uint8Array;
  readonly attributes: Uint8Array;
}

function moduleNamed(major: number, info: TcbInfo): NonNullable<TcbInfo["tdxModuleIdentities"]>[number] | undefined {
  const name = `TDX_${major.toString(16).padStart(2, "0").toUpperCase()}`;
  return info.tdxModuleIdentities?.find(({ id }) => id === name);
}

/** Returns whether the host has loaded the newest module since the machine's launch, as Intel's verification library decides it. */
function isUpdatedSince({ current }: TdxModule, info: TcbInfo): boolean {
  if (current === undefined) return false;
  const [version = 0, major = 0, microcode = 0] = current;
  const newest = info.tcbLevels[0]?.tcb.tdxtcbcomponents;
  const wanted = major === 0 ? newest?.[0]?.svn : moduleNamed(major, info)?.tcbLevels[0]?.tcb.isvsvn;
  return version >= (wanted ?? Infinity) && microcode >= (newest?.[2]?.svn ?? Infinity);
}

/** Returns the status of a machine that was launched under an outdated module, which a restart would make current. */
function relaunchStatus(outdated: TcbStatus, processor: TcbStatus): TcbStatus {
  if ([outdated, processor].includes("Revoked") || processor.startsWith("OutOfDate")) return outdated;
  return `${outdated}${processor}`.includes("Configuration")
    ? "TDRelaunchAdvisedConfigurationNeeded"
    : "TDRelaunchAdvised";
}

function statusOfModule({ versions, signer, attributes }: TdxModule, info: TcbInfo): TcbStatus | undefined {
  const major = versions[1] as number;
  const named = moduleNamed(major, info);
  const identity = major === 0 ? info.tdxModule : named;
  const isFromIntel =
    identity !== undefined &&
    isWrittenAs(signer, identity.mrsigner) &&
    isMasked(attributes, identity.attributesMask, identity.attributes);
  if (!isFromIntel) return undefined;
  return major === 0
    ? "UpToDate"
    : named?.tcbLevels.find(({ tcb }) => (versions[0] as number) >= tcb.isvsvn)?.tcbStatus;
}

export interface StatusRequest {
  readonly tee: Tee;
  readonly time: number;
  readonly collateral: Collateral;
  /** The verified signer of the collateral. */
  readonly signer: VendorCertificate;
  readonly platform: Platform;
  readonly quotingEnclave: EnclaveReport;
  /** The TDX module; undefined for SGX. */
  readonly module: TdxModule | undefined;
}

export interface PlatformStatus {
  readonly status: TcbStatus;
  /**
   * Intel's TCB evaluation number, which increases when vulnerabilities make versions outdated. This is the lower of
   * the numbers in the TCB info and the enclave identity.
   */
  readonly evaluation: number;
}

/** Returns Intel's status of the platform, its quoting enclave and its TDX module. @throws EvidenceError */
export function platformStatus(request: StatusRequest): PlatformStatus {
  const { tee, time, collateral, signer, platform, quotingEnclave, module } = request;
  const infoField = "evidence.tcbInfo";
  const info = readSigned(
    { json: collateral.tcbInfo, signature: collateral.tcbInfoSignature, signer },
    TCB_INFO,
    time,
    infoField,
  );
  if (info.id !== tee.toUpperCase() || info.version !== 3 || info.tcbType !== 0) {
    throw new EvidenceError(
      "evidence-unsupported",
      infoField,
      `is not version 3 of the TCB info for ${tee.toUpperCase()}`,
    );
  }
  if (!isWrittenAs(platform.fmspc, info.fmspc) || !isWrittenAs(platform.pceId, info.pceId)) {
    const problem = `is for platforms ${info.fmspc.toLowerCase()}, not for ${bytesToHex(platform.fmspc)}`;
    throw new EvidenceError("evidence-untrusted", infoField, problem);
  }
  const fromPlatform = (module?.versions[1] ?? 0) > 0 ? 2 : 0;
  const ofProcessor = info.tcbLevels.filter(
    ({ tcb }) => reaches(platform.components, tcb.sgxtcbcomponents) && platform.pceVersion >= tcb.pcesvn,
  );
  const level = ofProcessor.find(
    ({ tcb }) => module === undefined || reaches(module.versions, tcb.tdxtcbcomponents, fromPlatform),
  );
  const ofModule = module === undefined ? "UpToDate" : statusOfModule(module, info);
  const ofEnclave = statusOfQuotingEnclave(request, quotingEnclave);
  if (level === undefined || ofModule === undefined) {
    const part = level === undefined ? "versions of this platform" : "TDX module";
    throw new EvidenceError("evidence-untrusted", infoField, `does not list the ${part}`);
  }
  const launched = worse(level.tcbStatus, ofModule);
  const isUpdated = module !== undefined && ofModule === "OutOfDate" && isUpdatedSince(module, info);
  const { tcbStatus: processor } = ofProcessor[0] ?? level;
  const status = worse(isUpdated ? relaunchStatus(launched, processor) : launched, ofEnclave.status);
  if (status === "Revoked") throw new EvidenceError("evidence-revoked", infoField, "lists this platform as revoked");
  return { status, evaluation: Math.min(info.tcbEvaluationDataNumber, ofEnclave.evaluation) };
}

function statusOfQuotingEnclave(
  { tee, time, collateral, signer }: StatusRequest,
  report: EnclaveReport,
): PlatformStatus {
  const field = "evidence.enclaveIdentity";
  const signed = { json: collateral.enclaveIdentity, signature: collateral.enclaveIdentitySignature, signer };
  const identity = readSigned(signed, ENCLAVE_IDENTITY, time, field);
  if (identity.id !== (tee === "tdx" ? "TD_QE" : "QE") || identity.version !== 2) {
    throw new EvidenceError("evidence-unsupported", field, `is not version 2 of the identity for ${tee.toUpperCase()}`);
  }
  const isFromIntel =
    isWrittenAs(report.signer, identity.mrsigner) &&
    report.productId === identity.isvprodid &&
    isMasked(report.miscSelect, identity.miscselectMask, identity.miscselect) &&
    isMasked(report.attributes, identity.attributesMask, identity.attributes);
  const level = identity.tcbLevels.find(({ tcb }) => report.version >= tcb.isvsvn);
  if (isFromIntel && level !== undefined) {
    return { status: level.tcbStatus, evaluation: identity.tcbEvaluationDataNumber };
  }
  throw new EvidenceError("evidence-untrusted", field, "is not that of the enclave that signed the quote");
}
