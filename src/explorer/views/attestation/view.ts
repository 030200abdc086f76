/** Attestation: which devices run approved software, since when and under which policy, and why others do not. */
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

/** A record of a device. */
export interface RecordLine {
  readonly id: number;
  readonly device: number;
  readonly fleetId?: number;
  readonly state: AttestationState;
  /** Since when it has satisfied its policies, or failed, without interruption. */
  readonly since: number;
  readonly issued: number;
  readonly expires: number;
  /** Kind of evidence. */
  readonly evidence: string;
  /** What the members found. */
  readonly verdict: string;
  /** SHA-256. */
  readonly policy: string;
  /** Whether the policy is the one that the registrar of the device's fleet has set. */
  readonly isOfFleet: boolean;
  /** Number of its batch. */
  readonly batch: number;
}

/** Where a device stands with its attestation. */
export interface DeviceAttestation {
  /** `missing`: it has no record; `unknown`: it may have one in a batch that was not read. */
  readonly state: AttestationState | "missing" | "unknown";
  /** Whether its fleet has a policy. */
  readonly isRequired: boolean;
  /** The newest one. */
  readonly record?: RecordLine;
}

export interface FleetPolicyLine {
  readonly id: number;
  readonly fleetId: number;
  readonly version: number;
  /** SHA-256. */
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
  /** Whether its records are in the index. */
  readonly isRead: boolean;
  readonly source: Source;
}

export interface AttestationTotals {
  readonly attested: number;
  readonly failed: number;
  readonly expired: number;
  readonly batches: number;
  /** Number of batches whose records are not in the index. */
  readonly unread: number;
}
