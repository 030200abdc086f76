/**
 * Confidential machines of Azure. The hardware measures only Microsoft's paravisor, which measures the guest into a virtual TPM.
 * The hardware's report is bound to the paravisor's runtime claims, and these name the TPM's attestation key:
 * https://learn.microsoft.com/azure/confidential-computing/guest-attestation-confidential-virtual-machines-design
 */
import { type KeyObject, createHash } from "node:crypto";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { CborValue } from "../../base/encoding/cbor.js";
import { readHex } from "../../base/encoding/hex.js";
import { bytes, nullable, tuple } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import * as v from "../../base/encoding/schema.js";
import { IMAGE_SIGNER } from "./boot/image-signature.js";
import { ByteReader } from "./byte-reader.js";
import { EvidenceError } from "./errors.js";
import { type Claims, ENDORSEMENT_AUTHORITY, type EvidenceKind, lengths, nonceOf } from "./evidence.js";
import { keyOfModulus } from "./keys.js";
import { TPM2, decodeTpm2 } from "./kinds/tpm2.js";
import { parsePublicArea } from "./tpm/structures.js";
import { readVendorJson } from "./vendor-json.js";

const MAXIMUM_CLAIMS = 8_192;
const FIELD = "evidence.paravisor";

export interface Paravisor {
  /** The runtime claims: JSON, as the paravisor hashed it. */
  readonly claims: Uint8Array;
  /** Evidence of the kind `tpm2` from the virtual TPM. Without it, nothing is known about the guest's software. */
  readonly quote: Uint8Array | null;
}

export const readParavisor = tuple<Paravisor>({
  claims: bytes(2, MAXIMUM_CLAIMS),
  quote: nullable(bytes(1, TPM2.maximumLength)),
});

/** Returns the CBOR item that is appended to SEV-SNP or TDX evidence from Azure; none without a paravisor. */
export const paravisorItems = (paravisor: Paravisor | undefined): readonly CborValue[] =>
  paravisor === undefined ? [] : [[paravisor.claims, paravisor.quote]];

/** TPM measurements that are dropped for Azure, where the hardware vouches for the key and `vtpmKey` identifies it. */
const OF_KEYS: readonly string[] = ["attestationKey", ENDORSEMENT_AUTHORITY];

const OF_GUEST = [
  ...lengths(["vtpmKey"], 32),
  ...[...(TPM2.measurements ?? [])].filter(([name]) => !OF_KEYS.includes(name)),
];
const OF_PARAVISOR = ["paravisor", "paravisorKey"];

/** The additional measurements that SEV-SNP and TDX evidence has in Azure. */
export const PARAVISOR_MEASUREMENTS = [...lengths(["paravisor"], 48), ...OF_GUEST];

/**
 * All Azure customers run the same paravisor, so a policy that lists it must also identify the guest. PCR 4 has boot
 * loader and kernel. PCR 9 and 11 are not enough: a system whose loader leaves them unused can extend them to approved
 * values.
 */
export const PARAVISOR_NEEDS: NonNullable<EvidenceKind["needs"]> = [
  {
    listed: OF_PARAVISOR,
    names: ["vtpmKey", "pcr4", IMAGE_SIGNER],
    otherwise: "any confidential machine of Azure",
  },
  {
    listed: OF_GUEST.map(([name]) => name),
    names: OF_PARAVISOR,
    otherwise: "no machine, since only those of Azure have it",
  },
];

/**
 * Launch measurements are renamed behind a paravisor. Otherwise an attacker could challenge an approved ordinary image
 * with the digest of forged runtime claims, and use that one report to vouch for a fake TPM indefinitely.
 */
const RENAMED = new Map([
  ["launch", "paravisor"],
  ["mrtd", "paravisor"],
  ["idKey", "paravisorKey"],
]);

const RUNTIME_CLAIMS = v.object({
  keys: v.array(v.object({ kid: v.string(), e: v.optional(v.string()), n: v.optional(v.string()) })),
  "user-data": v.optional(v.string()),
});
type RuntimeClaims = v.InferOutput<typeof RUNTIME_CLAIMS>;

function attestationKeyIn({ keys }: RuntimeClaims): KeyObject {
  const { e, n } = keys.find(({ kid }) => kid === "HCLAkPub") ?? {};
  if (e !== "AQAB" || n === undefined) throw malformed(`${FIELD}.claims`, "has no RSA key HCLAkPub");
  return keyOfModulus(Buffer.from(n, "base64url"), `${FIELD}.claims`);
}

function isDigestOf(claims: Uint8Array, reportData: Uint8Array): boolean {
  return ["sha256", "sha384", "sha512"].some((hash) => {
    const padded = new Uint8Array(64);
    padded.set(createHash(hash).update(claims).digest());
    return equalBytes(nonceOf(padded), reportData);
  });
}

function claimsOfQuote(quote: Uint8Array, key: KeyObject, time: number): Claims {
  if (parsePublicArea(decodeTpm2(quote).key, "attestation key", `${FIELD}.quote`).key.equals(key)) {
    return TPM2.verify(quote, time);
  }
  throw new EvidenceError("evidence-unbound", `${FIELD}.quote`, "is from another TPM than the paravisor's");
}

/**
 * Returns the claims about the guest, given the verified ones about the hardware. The nonce is that of the TPM's quote, or else the
 * user data that the guest gave the paravisor.
 * @throws Refusal `malformed`; EvidenceError
 */
export function behindParavisor(hardware: Claims, paravisor: Paravisor | undefined, time: number): Claims {
  if (paravisor === undefined) return hardware;
  if (!isDigestOf(paravisor.claims, hardware.nonce)) {
    throw new EvidenceError("evidence-forged", `${FIELD}.claims`, "are not those in the hardware's report");
  }
  const runtime = readVendorJson(RUNTIME_CLAIMS, paravisor.claims, `${FIELD}.claims`);
  const key = attestationKeyIn(runtime);
  const guest = paravisor.quote === null ? undefined : claimsOfQuote(paravisor.quote, key, time);
  const info = key.export({ format: "der", type: "spki" });
  return {
    ...guest,
    ...hardware,
    nonce: guest?.nonce ?? nonceOf(readHex(runtime["user-data"], 64) ?? new Uint8Array()),
    measurements: new Map([
      ...[...hardware.measurements].map(([name, value]) => [RENAMED.get(name) ?? name, value] as const),
      ["vtpmKey", Uint8Array.from(createHash("sha256").update(info).digest())],
      ...[...(guest?.measurements ?? [])].filter(([name]) => !OF_KEYS.includes(name)),
    ]),
    endorsement: undefined,
  };
}

const SIGNATURE = new TextEncoder().encode("HCLA");
const HARDWARE = new Map<number, "sev-snp" | "tdx">([
  [2, "sev-snp"],
  [4, "tdx"],
]);

export const isHclReport = (file: Uint8Array): boolean => equalBytes(file.subarray(0, SIGNATURE.length), SIGNATURE);

export interface HclReport {
  readonly hardware: "sev-snp" | "tdx";
  /** The SEV-SNP report. A TDX report is unsigned, and must be converted to a quote by Azure's metadata service. */
  readonly report: Uint8Array;
  readonly claims: Uint8Array;
}

/** Reads the content of the virtual TPM's index 0x01400001. @throws Refusal `malformed`; EvidenceError `evidence-unsupported` */
export function parseHclReport(file: Uint8Array): HclReport {
  const field = "Azure's report";
  const reader = new ByteReader(file, field, "little-endian");
  if (!isHclReport(reader.bytes(32, "the header"))) throw reader.problem("does not begin with HCLA");
  const report = reader.bytes(1_184, "the hardware's report");
  reader.u32("the length of the runtime data");
  const [version, type] = [reader.u32("the version"), reader.u32("the type of the report")];
  const hardware = HARDWARE.get(type);
  if (hardware === undefined || version < 1 || version > 2) {
    const found = `has version ${version} and type ${type}; supported are 1 and 2 with SEV-SNP (2) or TDX (4)`;
    throw new EvidenceError("evidence-unsupported", field, found);
  }
  reader.u32("the hash algorithm");
  const length = reader.u32("the length of the claims");
  if (length > MAXIMUM_CLAIMS)
    throw reader.problem(`has ${length} bytes of claims, above the limit of ${MAXIMUM_CLAIMS}`);
  if (version === 2) reader.u32("the capabilities");
  return { hardware, report, claims: reader.bytes(length, "the claims") };
}
