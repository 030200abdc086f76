/** Errors for a mesh whose contracts accept no decision of the group keys in office. */
import { SwarmkeepError } from "../../base/statements/errors.js";

export function keysDisabled(): SwarmkeepError {
  return new SwarmkeepError("the group keys are declared stolen, so the ledger accepts none of their decisions", {
    kind: "refused",
    code: "keys-disabled",
    advice:
      "Try again after the founder has completed `swarmkeep mesh recover`. Until then, registrars can suspend devices with `swarmkeep revoke --hold`.",
  });
}

export function meshDissolved(): SwarmkeepError {
  return new SwarmkeepError("the mesh was dissolved, which is final", {
    kind: "refused",
    code: "mesh-dissolved",
    advice:
      "Stop its validators. Each gets its stake back with `swarmkeep validator exit` and `withdraw`, and its rewards with `claim`. Devices need another mesh.",
  });
}
