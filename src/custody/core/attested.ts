/**
 * Judges what a custodian shows of its machine's attestation, and whether that meets a key's requirement
 * (docs/protocol/custody.md, section 19).
 */
import { verifyByDevice } from "../../base/encoding/cose-key.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { DeviceSignatures, SwarmSignatures } from "../../base/encoding/signatures.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { ATTESTATION_REASON, authenticRecord } from "../../ca/core/attestation-record.js";
import type { CertificateTrust } from "../../ca/core/certificate.js";
import { decodeShownRecord, voucherToSign } from "../../ca/core/custodian-voucher.js";
import type { Target } from "./mandate.js";

/** Admits only custodians for which a device of the fleet vouches, with a current pass under the policy. */
export interface AttestationRequirement {
  readonly fleet: number;
  /** Digest of the fleet's appraisal policy, 32 bytes. */
  readonly policy: Uint8Array;
}

/**
 * `vouched`: the custodian shows a current pass, whose machine has signed the custodian's pin. `unvouched`: the pass
 * lacks that signature, and may be a copy. `unchecked`: the custodian or the ledger has not answered, or the client has
 * no mesh.
 */
export type AttestationState = "vouched" | "unvouched" | "failed" | "expired" | "invalid" | "none" | "unchecked";
export const ATTESTATION_STATES: readonly AttestationState[] = [
  "vouched",
  "unvouched",
  "failed",
  "expired",
  "invalid",
  "none",
  "unchecked",
];

export interface ShownAttestation {
  readonly state: AttestationState;
  /** The subject of a valid record. */
  readonly device?: number;
  readonly policy?: Uint8Array;
  /** Seconds since 1970. */
  readonly expires?: number;
}

export interface AttestationChecks {
  readonly trust: CertificateTrust;
  readonly bls: SwarmSignatures;
  readonly signatures: DeviceSignatures;
  readonly nowSeconds: number;
}

/** Verifies the voucher or record in the trust beacon of the custodian with this pin. */
export function verifyShown(shown: Uint8Array, pin: Uint8Array, checks: AttestationChecks): ShownAttestation {
  const { trust, bls, signatures, nowSeconds } = checks;
  try {
    const { record, signature } = decodeShownRecord(shown);
    const { index: device, key, reason, policy, expires } = authenticRecord(record, trust, nowSeconds, bls);
    const isVouched = signature !== undefined && verifyByDevice(key, voucherToSign(pin, record), signature, signatures);
    const state = reason !== ATTESTATION_REASON.accepted ? "failed" : isVouched ? "vouched" : "unvouched";
    return { state, device, policy, expires };
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return { state: error.code === "expired" ? "expired" : "invalid" };
  }
}

const SHORTFALL: Readonly<Record<Exclude<AttestationState, "vouched">, string>> = {
  unvouched: "it shows an attestation record whose machine does not vouch for its pin",
  failed: "its machine has failed its attestation",
  expired: "its machine's attestation record has expired",
  invalid: "its attestation record is not valid in this mesh",
  none: "no machine vouches for it",
  unchecked: "its attestation could not be checked",
};

/**
 * Returns why a custodian's attestation does not meet a requirement; undefined if it does. Ignores holds.
 * @param fleet the fleet of the attested device
 */
export function shortfallOf(
  requirement: AttestationRequirement,
  { device: named }: Pick<Target, "device">,
  { state, device, policy = new Uint8Array() }: ShownAttestation,
  fleet: number | undefined,
): string | undefined {
  if (state !== "vouched") return SHORTFALL[state];
  if (named !== undefined && named !== device) return `device ${device} vouches for it, not device ${named}`;
  if (fleet !== requirement.fleet) return `device ${device} is not in fleet ${requirement.fleet}`;
  if (!equalBytes(policy, requirement.policy)) return `device ${device} has passed another policy, ${toHex0x(policy)}`;
  return undefined;
}

/** Formats a requirement as the value of `--only-attested`. */
export function requirementText({ fleet, policy }: AttestationRequirement): string {
  return `${fleet}:${toHex0x(policy)}`;
}
