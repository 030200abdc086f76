/** Ranges of a local mesh's settings, which `swarmkeep up` and the Hardhat plugin check. */
import { MAXIMUM_COMMITTEE, MINIMUM_COMMITTEE } from "../base/statements/quorum.js";

export const LIMITS = {
  /** Lower ports are reserved for system services. */
  port: { minimum: 1_024, maximum: 65_000 },
  validators: { minimum: MINIMUM_COMMITTEE, maximum: MAXIMUM_COMMITTEE },
  /** Each spare validator is another process on this machine. */
  spares: { minimum: 0, maximum: 8 },
  /** Seconds between two rotations. */
  epochSeconds: { minimum: 60, maximum: 365 * 86_400 },
  /** Sample devices, which share one process. */
  devices: { minimum: 0, maximum: 200 },
} as const;
