/** The error for custodians before 0.5.0, which accept only the grants of accounts. */
import { lacks } from "../../../base/compat/peer.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { isDeviceGrant } from "../../core/users.js";

/** Gives a clearer error when a custodian cannot decode a device's grant. */
export function custodianWithoutDeviceGrants(endpoint: string, grant: Uint8Array | undefined, error: unknown): unknown {
  if (grant === undefined || !isDeviceGrant(grant) || !lacks("device-grants", error)) return error;
  if (!(error as Error).message.includes("grant")) return error;
  return new SwarmkeepError(`${endpoint} runs an older version, which accepts no grant of a device`, {
    kind: "refused",
    code: "custody-grant",
    advice: "Have its operator update Swarmkeep.",
    details: { endpoint },
    cause: error,
  });
}
