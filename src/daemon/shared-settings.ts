/** Schemas of the settings that validators and holders both have. */
import * as v from "../base/encoding/schema.js";
import { SwarmkeepError } from "../base/statements/errors.js";

export const SHARED_SETTINGS = {
  listen: v.string(),
  endpoint: v.string(),
  ipfs: v.exactOptional(v.looseObject({ listen: v.string(), peers: v.strings })),
  customers: v.exactOptional(v.strings),
  region: v.exactOptional(v.string()),
  attestation: v.exactOptional(v.string()),
};

/** Creates the error for a damaged settings file. `init` replaces such a file only if the error names no field. */
export function settingsDamaged(path: string, role: "validator" | "holder"): v.Refuse {
  return v.quoting(
    (problem, wrong) =>
      new SwarmkeepError(`${path} cannot be read: ${problem}`, {
        kind: "environment",
        code: "settings-damaged",
        advice: `Correct the file. Or remove it and run \`swarmkeep ${role} init\` on this folder again, which keeps the keys.`,
        details: { path, file: path, ...(wrong && { field: wrong.name }) },
      }),
  );
}
