/** Routes of a validator whose mesh has no anonymous credentials. */
import { ATTESTATION_PATH } from "../../core/paths.js";
import { refused } from "../../../base/statements/errors.js";
import type { CalledRoute } from "../../../committee/node/published.js";

/** Tells devices why a mesh without the option issues nothing. */
export const ROUTES_WITHOUT_CREDENTIALS: readonly CalledRoute[] = [
  {
    method: "GET",
    path: ATTESTATION_PATH.credentialPeriod,
    handle() {
      throw refused(
        "credentials-off",
        "this validator's mesh file has no contract for anonymous credentials",
        "Ask the founder to run `swarmkeep mesh anonymous-credentials`, and to give validators the new mesh file.",
      );
    },
  },
];
