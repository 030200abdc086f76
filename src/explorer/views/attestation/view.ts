/**
 * Attestation: which devices run approved software, since when and under which policy, and why others do not. A batch
 * here is a set of attestation records whose Merkle root is on the ledger.
 */
import type { Source } from "../../lines.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = {
  name: "attestation",
  title: "Attestation",
  group: "Devices",
  order: 36,
  paths: ["/attestation", "/attestation/:index"],
};

/** `expired`: the device has not attested since its last record ended. */
export type AttestationState = "attested" | "failed" | "expired";

/** One attestation record of a device. */
export interface RecordLine {
  readonly id: number;
  readonly device: number;
  readonly fleetId?: number;
  readonly state: AttestationState;
  /** Since when the device has continuously passed, or continuously failed, attestation. */
  readonly since: number;
  readonly issued: number;
  readonly expires: number;
  /** Kind of evidence. */
  readonly evidence: string;
  /** The members' verdict, as text. */
  readonly verdict: string;
  /** SHA-256 of the appraisal policy. */
  readonly policy: string;
  /** Whether the policy is the one that the registrar of the device's fleet has set. */
  readonly isOfFleet: boolean;
  /** The number of the batch that contains the record. */
  readonly batch: number;
}

/** A device's attestation status. */
export interface DeviceAttestation {
  /**
   * The device's attestation state. `missing` means that no record exists; `unknown` means that a record may be in a
   * batch that was not read.
   */
  readonly state: AttestationState | "missing" | "unknown";
  /** Whether its fleet has a policy. */
  readonly isRequired: boolean;
  /** The device's newest attestation record. */
  readonly record?: RecordLine;
}

export interface FleetPolicyLine {
  readonly id: number;
  readonly fleetId: number;
  readonly version: number;
  /** SHA-256 of the appraisal policy. */
  readonly policy: string;
  /** Kinds of evidence that it accepts; empty if the registrar set bytes that are not a policy. */
  readonly evidence: readonly string[];
  /** Seconds for which a record is valid. */
  readonly maximumAge: number;
  readonly devices: number;
  /** Number of devices with a valid record under this policy. */
  readonly attested: number;
  readonly source: Source;
}

export interface BatchLine {
  readonly number: number;
  readonly records: number;
  readonly root: string;
  /** Whether the explorer has downloaded the batch's records from a validator. */
  readonly isRead: boolean;
  readonly source: Source;
}

export interface AttestationTotals {
  readonly attested: number;
  readonly failed: number;
  readonly expired: number;
  readonly batches: number;
  /** Number of batches whose records the explorer has not downloaded. */
  readonly unread: number;
}
