/** The interface of all kinds of evidence. A kind is one file in `kinds/`, and its line in `kinds.ts`. */
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import type { Boot } from "./boot/events.js";

/**
 * Name of the measurement that holds the SHA-256 of the CA certificate above a machine's endorsement key.
 * `appraisal.ts` adds it, because the value comes from the committee's activation statement, which is verified there.
 */
export const ENDORSEMENT_AUTHORITY = "endorsementAuthority";

/** Links a device's key to the TPM that made the evidence. */
export interface Endorsement {
  /** The committee's statement about the attestation key (`tpm/activation.ts`), not verified yet. */
  readonly activation: Uint8Array;
  /** The hardware's name of the attestation key. */
  readonly attestationKey: Uint8Array;
  /** A key that cannot leave the hardware, certified by the attestation key. */
  readonly deviceKey: DeviceKey;
}

/** Facts about a machine from its verified evidence. */
export interface Claims {
  /** The data that the evidence is bound to, without padding. */
  readonly nonce: Uint8Array;
  /** Digests of what the machine runs, by name. A policy lists the approved values. */
  readonly measurements: ReadonlyMap<string, Uint8Array>;
  /** Security versions of firmware, by name. A policy lists the minimum. */
  readonly versions: ReadonlyMap<string, number>;
  /** Generation of the processor, if the vendor counts versions for each (`versions.ts`). */
  readonly generation?: string | undefined;
  /** The vendor's status of this version of the platform; undefined if the vendor publishes none. */
  readonly status: string | undefined;
  /** Whether the owner of the host can read or change the machine's memory. */
  readonly isDebug: boolean;
  readonly endorsement?: Endorsement | undefined;
  /** Events behind the registers of a TPM, if the evidence has a log. */
  readonly boot?: Boot | undefined;
  /** Whether the registers or their signature rely on SHA-1, which needs the approval of a policy. */
  readonly usesSha1?: boolean | undefined;
}

export interface EvidenceKind {
  /** Name in policies and commands. */
  readonly name: string;
  /** Number in evidence and records; never reused. */
  readonly number: number;
  /** Maximum length of the evidence in bytes, which `verify` has to enforce. */
  readonly maximumLength: number;
  /**
   * The measurement names that a policy may use, each with its allowed lengths in bytes. Undefined if any name is
   * allowed, with a 32-byte digest.
   */
  readonly measurements: ReadonlyMap<string, readonly number[]> | undefined;
  /** Names of security versions, for policies. */
  readonly versions: readonly string[];
  /**
   * The status that the vendor gives an up-to-date platform. Any other status is accepted only if the policy lists it.
   */
  readonly currentStatus: string | undefined;
  /**
   * A policy must list at least one of `names`; `otherwise` describes what it would accept without. Undefined if every
   * measurement identifies software.
   */
  readonly identifying: { readonly names: readonly string[]; readonly otherwise: string } | undefined;
  /**
   * Dependencies: a policy that uses a measurement in `listed` also needs one in `names`, or rules for the boot
   * programs.
   */
  readonly needs?: readonly {
    readonly listed: readonly string[];
    readonly names: readonly string[];
    readonly otherwise: string;
  }[];
  /**
   * Verifies that the evidence is genuine and valid at `time`, seconds since 1970. Depends on nothing else, so that all
   * members have the same result. The caller compares the nonce.
   * @throws Refusal `malformed` or `wrong-kind`; EvidenceError
   */
  verify(evidence: Uint8Array, time: number): Claims;
}

/** Builds entries of `EvidenceKind.measurements` that allow the same byte lengths for each of the names. */
export function lengths(
  names: readonly string[],
  ...allowed: readonly number[]
): (readonly [string, readonly number[]])[] {
  return names.map((name) => [name, allowed]);
}

/** SHA-256 of a vendor's root certificate (DER) in lower-case hex, with the name of what it certifies. */
export type VendorRoots = ReadonlyMap<string, string>;

/**
 * Evidence is appraised at the time of a revocation head, which is older than the evidence. So a vendor's certificates
 * and CRLs are accepted up to this many seconds before their validity begins.
 */
const MAXIMUM_HEAD_AGE = 3_600;

/** Returns whether certificates and CRLs with this validity are accepted at `time`; all in seconds since 1970. */
export function isValidAt(time: number, from: number, until: number): boolean {
  return time >= from - MAXIMUM_HEAD_AGE && time <= until;
}

/** Removes the padding from a field of 64 bytes that contains a digest of 32. */
export function nonceOf(reportData: Uint8Array): Uint8Array {
  return reportData.subarray(32).every((byte) => byte === 0) ? reportData.subarray(0, 32) : reportData;
}
