/** The measurements and the attestation of a custodian, as every list of custodians shows them. */
import { toHex0x } from "../../base/encoding/hex.js";
import { when } from "../../base/statements/time.js";
import type { AttestationState } from "../../custody/core/attested.js";
import { reasonAgainst } from "../../custody/client/eligibility.js";
import type { Examined } from "../../custody/client/examination.js";

export interface Measured {
  readonly trust: number | undefined;
  /** Expected response time. Failures increase it. */
  readonly milliseconds: number | undefined;
  /** Bytes a second. */
  readonly bandwidth: number | undefined;
}

export const MEASURED_HEADER = ["trust", "latency", "bandwidth", "attestation"] as const;

/** Returns the JSON fields of a custodian's machine. */
export function machineFields(examined: Examined) {
  const { state, device, policy, expires } = examined.attestation;
  return {
    attestation: {
      state,
      device,
      policy: policy && toHex0x(policy),
      expires: expires === undefined ? undefined : when(expires),
    },
    excluded: examined.exclusion,
    ineligible: reasonAgainst(examined),
  };
}

/** Returns the cells below `MEASURED_HEADER`. */
export function measuredCells({ trust, milliseconds, bandwidth }: Measured, attestation: string): string[] {
  return [
    trust?.toFixed(2) ?? "-",
    milliseconds === undefined ? "-" : `${milliseconds} ms`,
    bandwidth === undefined ? "-" : rateText(bandwidth),
    attestation,
  ];
}

/** A hold overrides the record, which stays valid until it expires. */
export function attestationText({ attestation, exclusion }: Pick<Examined, "attestation" | "exclusion">): string {
  return exclusion === "unattested" ? "on hold" : stateText(attestation.state);
}

export function stateText(state: AttestationState): string {
  return state === "unvouched" ? "record only" : state;
}

export function rateText(bytesPerSecond: number): string {
  return bytesPerSecond < 1e6
    ? `${Math.round(bytesPerSecond / 1e3)} kB/s`
    : `${(bytesPerSecond / 1e6).toFixed(1)} MB/s`;
}
