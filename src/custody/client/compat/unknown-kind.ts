/** Errors for custodians and validators before 0.3.0, which know no ECDSA keys. */
import { lacks } from "../../../base/compat/peer.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { type KeyPlan, isEcdsa } from "../../core/plan.js";
import type { KeyRecord } from "../../core/record.js";

/** Gives a clearer error when a custodian rejects an ECDSA plan as malformed because it runs an older version. */
export function custodianWithoutKind(
  { endpoint }: { readonly endpoint: string },
  { kind }: KeyPlan,
  error: unknown,
): unknown {
  if (!isEcdsa(kind) || !lacks("ecdsa-keys", error)) return error;
  return new SwarmkeepError(`${endpoint} runs an older version without keys of the kind ${kind}`, {
    kind: "refused",
    code: "custody-kind-unknown",
    advice: "Have its operator update Swarmkeep, or name other custodians with --custodian.",
    details: { endpoint, kind },
    cause: error,
  });
}

/** Gives a clearer error when validators reject an ECDSA record as malformed because they run an older version. */
export function committeeWithoutKind({ plan: { kind } }: KeyRecord, error: unknown): unknown {
  if (!isEcdsa(kind) || !lacks("ecdsa-keys", error)) return error;
  return new SwarmkeepError(`committee members run an older version that cannot list keys of the kind ${kind}`, {
    kind: "refused",
    code: "custody-kind-unknown",
    advice: "Run the command again after their operators have updated Swarmkeep, or use a client without a mesh.",
    details: { kind },
    cause: error,
  });
}
